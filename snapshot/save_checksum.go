package snapshot

import (
	"io"

	"github.com/cespare/xxhash/v2"

	"github.com/etcdha/etcdha/internal/fail"
)

// startChecksum returns the writer that has to get the snapshot, trailer included, as its SHA-256 is computed. The spool can change
// afterwards, so a checksum of the spool would prove nothing.
//
// The checksum only shows that a stored object decodes to the same bytes, which is far cheaper than a second SHA-256. It is never
// stored, and need not resist forgery: the object is compared with its own SHA-256 as well.
func (s *save) startChecksum() io.Writer {
	s.checksum = xxhash.New()
	if len(s.Catalogs) == 0 {
		return io.Discard
	}
	return s.checksum
}

// checksumCheck compares the plain snapshot that is written to it with the checksum of a save.
type checksumCheck struct {
	*xxhash.Digest
	want uint64
}

func (s *save) newChecksumCheck() checksumCheck {
	return checksumCheck{Digest: xxhash.New(), want: s.checksum.Sum64()}
}

func (c checksumCheck) check() error {
	if c.Sum64() != c.want {
		return fail.WithHint(fail.Verificationf("the decoded data differs from the snapshot that was taken"),
			"the data changed before it was uploaded: check the memory of this host, and the disk with its temporary files")
	}
	return nil
}

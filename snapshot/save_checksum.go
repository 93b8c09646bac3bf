package snapshot

import (
	"io"

	"github.com/cespare/xxhash/v2"

	"github.com/etcdha/etcdha/internal/fail"
)

// startChecksum starts a fast checksum of the snapshot and returns its writer. The caller must feed the snapshot, including the
// trailer, to this writer in the same pass that computes the SHA-256. A checksum that is computed later from the spool would
// prove nothing, because the spool could have changed.
//
// The checksum shows that a stored object decodes to the original bytes, at far less cost than a second SHA-256. It is
// never stored. It need not resist forgery, because the stored object is also verified by its own SHA-256.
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

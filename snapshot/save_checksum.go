package snapshot

import (
	"io"

	"github.com/cespare/xxhash/v2"

	"github.com/etcdha/etcdha/internal/fail"
)

// startChecksum starts a fast checksum of the snapshot. The caller must write the snapshot, including the trailer, to the
// returned writer while it computes the snapshot's SHA-256. Computing the checksum later from the spool file would prove
// nothing, because the file could have changed by then.
//
// The save uses the checksum to confirm that an uploaded object decodes to the original bytes. This costs far less than a
// second SHA-256. The checksum is never stored. It need not resist forgery, because the uploaded object is also verified by its
// own SHA-256.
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

const changedSpoolHint = "the data changed before it was uploaded: check the memory of this host, and the disk with its temporary files"

func (c checksumCheck) check() error {
	if c.Sum64() != c.want {
		return fail.WithHint(fail.Verificationf("the decoded data differs from the snapshot that was taken"), "%s", changedSpoolHint)
	}
	return nil
}

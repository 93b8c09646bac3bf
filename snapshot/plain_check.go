package snapshot

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"hash"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/storage/seal"
)

// plainCheck compares the plain snapshot that is written to it with the manifest and with
// the snapshot's own trailer.
type plainCheck struct {
	want    seal.Sum
	left    int64 // bytes of the db still to come
	db      hash.Hash
	trailer []byte
	extra   bool // there was extra data after the trailer
}

func newPlainCheck(want seal.Sum) *plainCheck {
	return &plainCheck{want: want, left: want.Size, db: sha256.New()}
}

func (p *plainCheck) Write(b []byte) (int, error) {
	n := min(int64(len(b)), p.left)
	_, _ = p.db.Write(b[:n]) // a hash never fails
	p.left -= n

	rest := b[n:]
	if len(p.trailer)+len(rest) > sha256.Size {
		p.extra = true
	} else {
		p.trailer = append(p.trailer, rest...)
	}
	return len(b), nil
}

func (p *plainCheck) check() error {
	switch {
	case p.left > 0:
		return fail.Verificationf("the unpacked snapshot is %d bytes too short", p.left)
	case p.extra || len(p.trailer) != sha256.Size:
		return fail.Verificationf("the unpacked snapshot does not end with its digest trailer")
	}

	digest := p.db.Sum(nil)
	if err := checkDigest(digest, p.want); err != nil {
		return err
	}
	if !bytes.Equal(p.trailer, digest) {
		return fail.Verificationf("SHA-256 of the db is %x, but the digest trailer says %x", digest, p.trailer)
	}
	return nil
}

// checkDigest compares the computed SHA-256 of a db with the value from the manifest.
func checkDigest(digest []byte, want seal.Sum) error {
	if got := hex.EncodeToString(digest); got != want.SHA256 {
		return fail.Verificationf("SHA-256 of the db is %s, but the manifest says %s", got, want.SHA256)
	}
	return nil
}

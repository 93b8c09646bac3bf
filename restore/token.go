package restore

import (
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"io"
)

// chooseToken derives a cluster token from everything that determines the restored data. digest is the SHA-256 of the db.
//
// Hosts that run the same restore get the same token, and so form one cluster. The members of the old cluster cannot join it,
// even if the user has given the old cluster's token.
func (p *plan) chooseToken(digest []byte) string {
	if p.KeepRevision && p.Token != "" && p.RestoreID == "" {
		return p.Token
	}

	h := sha256.New()
	// p.members is printed in sorted order, so the order on the command line does not matter.
	fmt.Fprintf(h, "etcdha cluster\x00%x\x00%d\x00%t\x00%s\x00%s", digest, p.BumpRevision, p.BumpRevision > 0, p.members, p.RestoreID)
	if p.Token != "" {
		fmt.Fprintf(h, "\x00token %q", p.Token)
	}
	if len(p.members) == 1 {
		fmt.Fprintf(h, "\x00at %d", p.Now().UnixNano())
	}
	if e := p.edited; e != nil {
		fmt.Fprintf(h, "\x00revision %d without %q", e.revision, e.leftOut)
	}
	return tokenOf(h.Sum(nil))
}

func tokenOf(b []byte) string { return "etcdha-" + hex.EncodeToString(b[:8]) }

// NewToken returns a random cluster token. If restoreID is set, NewToken instead derives the token from restoreID and
// digest.
//
// To get a derived token, prefer setting [Options.RestoreID]. The token then also depends on the members and on
// [Options.BumpRevision].
func NewToken(digest, restoreID string, random io.Reader) (string, error) {
	if restoreID != "" {
		sum := sha256.Sum256([]byte("etcdha restore\x00" + digest + "\x00" + restoreID))
		return tokenOf(sum[:]), nil
	}

	b := make([]byte, 8)
	if _, err := io.ReadFull(random, b); err != nil {
		return "", fmt.Errorf("read random bytes: %w", err)
	}
	return tokenOf(b), nil
}

// Digest returns the SHA-256 of the db in a snapshot file, for use with [NewToken]. It reads the digest
// from the trailer, which a restore verifies. If the file has no trailer, it computes the digest.
//
// Deprecated: Restore needs no digest to make a token.
func Digest(f io.ReaderAt, size int64) (string, error) {
	if size%512 == sha256.Size {
		trailer := make([]byte, sha256.Size)
		if _, err := f.ReadAt(trailer, size-sha256.Size); err != nil {
			return "", fmt.Errorf("read snapshot: %w", err)
		}
		return hex.EncodeToString(trailer), nil
	}

	h := sha256.New()
	if _, err := io.Copy(h, io.NewSectionReader(f, 0, size)); err != nil {
		return "", fmt.Errorf("read snapshot: %w", err)
	}
	return hex.EncodeToString(h.Sum(nil)), nil
}

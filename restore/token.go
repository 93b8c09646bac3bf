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

// NewToken returns a random cluster token.
func NewToken(random io.Reader) (string, error) {
	b := make([]byte, 8)
	if _, err := io.ReadFull(random, b); err != nil {
		return "", fmt.Errorf("read random bytes: %w", err)
	}
	return tokenOf(b), nil
}

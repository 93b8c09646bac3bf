package changelog

import (
	"bufio"
	"bytes"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/storage/seal"
)

// format is that of the store.
const format = 1

// maxBody is the largest body of a segment in bytes. A revision is never split, and this holds the deletion of ten million
// keys in one.
const maxBody = 1 << 30

// Header describes a segment. It is not encrypted.
type Header struct {
	Format   int    `json:"format"`
	Lineage  string `json:"lineage"`
	Number   int64  `json:"number"`             // from 1
	Previous string `json:"previous,omitempty"` // hash of the segment before it; "" if that could not be read

	First int64     `json:"first"` // revision
	Last  int64     `json:"last"`  // First-1 if the segment has only notes
	Since time.Time `json:"since"`
	Until time.Time `json:"until"`           // nothing that is known to be older is in a later segment
	Late  bool      `json:"late,omitempty"`  // the revisions may have been written seconds or more before they were received
	Check string    `json:"check,omitempty"` // [Check] of revision Last; "" if it is not in the log

	// Complete is a time before which the cluster wrote nothing that is after Last. Read it by [Header.CompleteAt].
	Complete time.Time     `json:"complete,omitzero"`
	Interval time.Duration `json:"interval,omitempty"` // of the capture; 0 for [DefaultInterval]

	Keys        string           `json:"keys,omitempty"` // changes with the recipients and the signing key; "" in earlier versions
	Compression seal.Compression `json:"compression"`
	Encrypted   bool             `json:"encrypted,omitempty"`
	Size        int64            `json:"size"`   // bytes of the plain body
	Stored      seal.Sum         `json:"stored"` // of the sealed body

	hash  string // SHA-256 of the first line, in hex
	lines []byte // as they are stored
}

// Next returns the position of the segment after h.
func (h Header) Next() Position { return Position{Number: h.Number + 1, Previous: h.hash} }

// CompleteAt returns the time before which the cluster wrote nothing that is in a later segment, or zero if that is not known.
func (h Header) CompleteAt() time.Time {
	if h.Keys == "" && !h.Late { // of an earlier version
		return h.Until
	}
	return h.Complete
}

// encode sets the two lines of the header: its JSON, and then the hash and the signature of that line.
func (h *Header) encode(signKey ed25519.PrivateKey) error {
	line, err := json.Marshal(h)
	if err != nil {
		return err
	}
	line = append(line, '\n')
	h.hash = fmt.Sprintf("%x", sha256.Sum256(line))
	proof := h.hash
	if signKey != nil {
		proof += fmt.Sprintf(" %x", ed25519.Sign(signKey, line))
	}
	h.lines = fmt.Appendf(line, "%s\n", proof)
	return nil
}

// readHeader returns io.EOF at the end of an object. Damage is [fail.ErrVerification]. It does not check the signature.
func (l *Log) readHeader(r *bufio.Reader) (*Header, error) {
	if _, err := r.Peek(1); err != nil {
		return nil, err
	}
	line, err := readLine(r)
	if err != nil {
		return nil, err
	}
	proof, err := readLine(r)
	if err != nil {
		return nil, err
	}
	h := &Header{hash: fmt.Sprintf("%x", sha256.Sum256(line)), lines: slices.Concat(line, proof)}
	hash, _, _ := bytes.Cut(proof[:len(proof)-1], []byte(" "))
	if string(hash) != h.hash {
		return nil, fail.Verificationf("a segment header does not match its SHA-256")
	}
	err = json.Unmarshal(line, h)
	switch {
	case h.Format > format:
		return nil, fail.WithHint(fmt.Errorf("unknown format %d", h.Format), "it was written by a newer version: upgrade etcdha")
	case err != nil:
		return nil, fail.Verificationf("cannot parse a segment header: %v", err)
	case h.Lineage != l.Lineage:
		return nil, fail.Verificationf("segment %d belongs to another lineage, %q", h.Number, h.Lineage)
	case h.First < 1 || h.Last < h.First-1 || h.Size < 1 || h.Size > maxBody || h.Stored.Size < 1 || h.Stored.Size > 2*maxBody:
		return nil, fail.Verificationf("segment %d has invalid revisions or sizes in its header", h.Number)
	}
	return h, nil
}

// readLine reads a line that fits into the buffer of r.
func readLine(r *bufio.Reader) ([]byte, error) {
	line, err := r.ReadSlice('\n')
	if err == io.EOF || errors.Is(err, bufio.ErrBufferFull) { //nolint:errorlint // a wrapped one is a failure of the store
		return nil, fail.Verificationf("a segment header is truncated or too long")
	}
	return bytes.Clone(line), err
}

func (l *Log) checkSignature(h *Header) error {
	if len(l.VerifyKeys) == 0 {
		return nil
	}
	line := h.lines[:bytes.IndexByte(h.lines, '\n')+1]
	_, signatureHex, _ := bytes.Cut(h.lines[len(line):len(h.lines)-1], []byte(" "))
	signature, _ := hex.DecodeString(string(signatureHex)) // an invalid one is verified by no key
	if !slices.ContainsFunc(l.VerifyKeys, func(key ed25519.PublicKey) bool { return ed25519.Verify(key, line, signature) }) {
		return fail.Verificationf("segment %d is not signed by any of the given keys", h.Number)
	}
	return nil
}

// checkStored compares the sum of a sealed body with the header.
func (h *Header) checkStored(is seal.Sum) error {
	if is == h.Stored {
		return nil
	}
	return fail.Verificationf("segment %d has %d bytes with SHA-256 %.16s…, but its header says %d bytes with %.16s…",
		h.Number, is.Size, is.SHA256, h.Stored.Size, h.Stored.SHA256)
}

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

// format is the version of the store format.
const format = 1

// maxBody is the maximum size of a segment's body in bytes. A revision is never split across segments, and this limit
// allows for a revision that deletes ten million keys.
const maxBody = 1 << 30

// Header describes a segment. It is not encrypted.
type Header struct {
	Format   int    `json:"format"`
	Lineage  string `json:"lineage"`
	Number   int64  `json:"number"`             // starts at 1
	Previous string `json:"previous,omitempty"` // hash of the previous segment; "" if it was unreadable

	First int64     `json:"first"` // first revision in the segment
	Last  int64     `json:"last"`  // last revision; First-1 if the segment has no records
	Since time.Time `json:"since"`

	// Until is the end of the period that the segment covers. As far as etcdha knows, all changes in later segments were
	// made at or after this time.
	Until time.Time `json:"until"`

	// Late is true if the revisions may have reached etcdha several seconds or more after etcd wrote them.
	Late bool `json:"late,omitempty"`

	// Check is the checksum of revision Last, as computed by [Check]. It is "" if that revision is not in the log.
	Check string `json:"check,omitempty"`

	// Complete is a time up to which the log is known to hold every change: etcd wrote all revisions after Last at or after
	// this time. Do not read the field directly; use [Header.CompleteAt].
	Complete time.Time `json:"complete,omitzero"`

	// Interval is how often the process that wrote this segment stores a new segment. 0 means [DefaultInterval].
	Interval time.Duration `json:"interval,omitempty"`

	// Keys is a fingerprint of the recipients and the signing key. Earlier versions of etcdha left it empty.
	Keys string `json:"keys,omitempty"`

	Compression seal.Compression `json:"compression"`
	Encrypted   bool             `json:"encrypted,omitempty"`
	Size        int64            `json:"size"`   // size of the plaintext body, in bytes
	Stored      seal.Sum         `json:"stored"` // size and SHA-256 of the sealed body

	hash  string // SHA-256 of the header's JSON line, in hex
	lines []byte // the two header lines, exactly as stored
}

// Next returns the position of the segment after h.
func (h Header) Next() Position { return Position{Number: h.Number + 1, Previous: h.hash} }

// CompleteAt returns a time up to which this segment and the earlier segments are known to hold every change. etcd wrote
// all changes in later segments at or after this time. CompleteAt returns zero if no such time is known.
func (h Header) CompleteAt() time.Time {
	// An empty Keys field identifies a header that an earlier version of etcdha wrote.
	if h.Keys == "" && !h.Late {
		return h.Until
	}
	return h.Complete
}

// encode sets h.lines and h.hash. The first line is the header as JSON. The second line holds the hash of the first
// line and, if signKey is set, its signature.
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

// readHeader reads and validates the next segment header, but does not check its signature. It returns io.EOF at the
// end of an object, and a [fail.ErrVerification] if the header is damaged.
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
	case !h.hasValidNumbers():
		return nil, fail.Verificationf("segment %d has invalid revisions or sizes in its header", h.Number)
	}

	return h, nil
}

func (h *Header) hasValidNumbers() bool {
	validRevisions := h.First >= 1 && h.Last >= h.First-1
	validSize := h.Size >= 1 && h.Size <= maxBody
	validStoredSize := h.Stored.Size >= 1 && h.Stored.Size <= 2*maxBody
	return validRevisions && validSize && validStoredSize
}

// readLine reads a line that fits into the buffer of r.
func readLine(r *bufio.Reader) ([]byte, error) {
	line, err := r.ReadSlice('\n')
	if err == io.EOF || errors.Is(err, bufio.ErrBufferFull) { //nolint:errorlint // a wrapped one is a failure of the store
		return nil, fail.Verificationf("a segment header is truncated or too long")
	}
	return bytes.Clone(line), err
}

// ErrUnsigned means that a segment lacks a required signature. It is a [fail.ErrVerification].
var ErrUnsigned = errors.New("is not signed by any of the given keys")

func (l *Log) checkSignature(h *Header) error {
	if len(l.VerifyKeys) == 0 {
		return nil
	}

	line := h.lines[:bytes.IndexByte(h.lines, '\n')+1]
	_, signatureHex, _ := bytes.Cut(h.lines[len(line):len(h.lines)-1], []byte(" "))
	signature, _ := hex.DecodeString(string(signatureHex)) // an invalid signature fails the verification below
	if !slices.ContainsFunc(l.VerifyKeys, func(key ed25519.PublicKey) bool { return ed25519.Verify(key, line, signature) }) {
		return fail.Verificationf("segment %d %w", h.Number, ErrUnsigned)
	}

	return nil
}

// checkStored compares the sum of a sealed body with the header.
func (h *Header) checkStored(got seal.Sum) error {
	if got == h.Stored {
		return nil
	}
	return fail.Verificationf("segment %d has %d bytes with SHA-256 %.16s…, but its header says %d bytes with %.16s…",
		h.Number, got.Size, got.SHA256, h.Stored.Size, h.Stored.SHA256)
}

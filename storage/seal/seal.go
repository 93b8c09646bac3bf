// Package seal compresses and encrypts objects, and opens them again. The steps
// are:
//
//   - zstd: frames of 1 MiB of plain bytes, each with a checksum, followed by a
//     seek table in a skippable frame. This is the seekable format
//     (contrib/seekable_format in the zstd repository);
//   - age: the binary format of https://age-encryption.org/v1.
//
// Both steps are optional. To prove that an object is complete, the caller compares
// the SHA-256 and the length of both the original and the stored bytes.
//
// Standard tools can open any object without this package. An end-to-end test runs
// this pipeline:
//
//	age -d -i KEY db.zst.age | zstd -d -o snapshot.db
package seal

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"hash"
)

// Compression names a compression algorithm in manifests and on the command line.
type Compression string

// The supported compression algorithms.
const (
	Zstd Compression = "zstd"
	None Compression = "none"
)

func (c Compression) isKnown() bool { return c == Zstd || c == None }

// maxLevel is the highest zstd compression level.
const maxLevel = 22

// Options configures how an object is compressed and encrypted.
type Options struct {
	Compression Compression // default Zstd

	// Level is the zstd level, from 1 to 22. The default is 1. The encoder distinguishes only four ranges: 1-2, 3-5,
	// 6-9 and 10-22. They need 10, 12, 17 and 39 MiB of memory, respectively.
	Level int

	Recipients *Recipients // nil disables encryption

	// AllowsPlain means that the user has chosen to store unencrypted data. It has no effect if Recipients is set.
	AllowsPlain bool
}

// NoRecipients is what a user gives in place of a public key to choose [Options.AllowsPlain].
const NoRecipients = "none"

// IsChosen reports whether the user has decided about encryption, either with recipients or against them.
func (o Options) IsChosen() bool { return o.Recipients != nil || o.AllowsPlain }

// Check validates the options. Any error that it returns is a usage error.
func (o Options) Check() error {
	if c := o.Format().Compression; !c.isKnown() {
		return fmt.Errorf("unknown compression %q: use %s or %s", c, Zstd, None)
	}
	if o.Level < 0 || o.Level > maxLevel {
		return fmt.Errorf("compression level %d must be between 1 and %d", o.Level, maxLevel)
	}
	if o.Recipients != nil && o.Recipients.Len() == 0 {
		return errors.New("encryption was requested, but no recipient was given")
	}
	return nil
}

// Format returns the format of objects that are sealed with these options.
func (o Options) Format() Format {
	f := Format{Compression: o.Compression, Encrypted: o.Recipients != nil}
	if f.Compression == "" {
		f.Compression = Zstd
	}
	return f
}

// Format describes how a stored object is compressed and encrypted. [Open] needs it to read the object.
type Format struct {
	Compression Compression
	Encrypted   bool
}

// Suffix returns the file name extension for the format: "", ".zst", ".age" or ".zst.age". Other tools recognize the
// format by this extension.
func (f Format) Suffix() string {
	suffix := ""
	if f.Compression == Zstd {
		suffix = ".zst"
	}
	if f.Encrypted {
		suffix += ".age"
	}
	return suffix
}

// Sum identifies content by its hash and size.
type Sum struct {
	SHA256 string `json:"sha256"` // lower-case hex
	Size   int64  `json:"size"`   // in bytes
}

// Meter computes the [Sum] of what is written to it.
type Meter struct {
	h hash.Hash
	n int64
}

// NewMeter returns an empty Meter.
func NewMeter() *Meter { return &Meter{h: sha256.New()} }

func (m *Meter) Write(p []byte) (int, error) {
	m.n += int64(len(p))
	return m.h.Write(p)
}

// Sum returns the sum of everything written so far.
func (m *Meter) Sum() Sum {
	return Sum{SHA256: hex.EncodeToString(m.h.Sum(nil)), Size: m.n}
}

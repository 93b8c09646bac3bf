// Package seal compresses and encrypts objects, and opens them again. The steps
// are:
//
//   - zstd: frames of 1 MiB of plain bytes, each with a checksum, followed by a
//     seek table in a skippable frame. This is the seekable format
//     (contrib/seekable_format in the zstd repository);
//   - age: the binary format of https://age-encryption.org/v1.
//
// Both are optional. The caller compares SHA-256 and length of the plain and of
// the stored bytes, which shows that an object is complete.
//
// Two commands open any object without this package. An end-to-end test runs
// them:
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

// Compression is the name of a compression in manifests and on the command line.
type Compression string

// The supported compressions.
const (
	Zstd Compression = "zstd"
	None Compression = "none"
)

func (c Compression) known() bool { return c == Zstd || c == None }

// maxLevel is the highest ordinary level of zstd.
const maxLevel = 22

// Options say how an object is sealed.
type Options struct {
	Compression Compression // default Zstd
	// Level is the zstd level, 1 to 22, default 1. The encoder has four steps:
	// levels 1 and 2, 3 to 5, 6 to 9, and 10 to 22. They need 10, 12, 17 and 39 MiB
	// of memory.
	Level      int
	Recipients *Recipients // nil: not encrypted
}

// Check returns an error for invalid options. Each one is wrong usage.
func (o Options) Check() error {
	if c := o.Format().Compression; !c.known() {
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

// Format is what [Open] needs to know about an object.
type Format struct {
	Compression Compression
	Encrypted   bool
}

// Suffix returns the suffix of the object's name, by which other tools know how
// to open it: "", ".zst", ".age" or ".zst.age".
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
	Size   int64  `json:"size"`   // bytes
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

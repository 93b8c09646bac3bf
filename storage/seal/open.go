package seal

import (
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"strings"
	"sync"

	"filippo.io/age"
	"github.com/klauspost/compress/zstd"
)

// Errors of [Opened.Read].
var (
	// ErrDamaged means that the stored bytes changed after they were sealed.
	ErrDamaged = errors.New("damaged")

	// ErrNoIdentity means that none of the given identities can decrypt an object. A damaged header can cause the same
	// error. To rule out damage, compare [Opened.Sum] with the expected sum.
	ErrNoIdentity = errors.New("no matching identity (private key) was given")
)

// maxWindow limits the memory for opening an object. Every zstd decoder should
// support a window of 8 MiB (RFC 8878, section 3.1.1.1.2).
const maxWindow = 8 << 20

// Opened reads the decrypted and decompressed content of a stored object.
type Opened struct {
	format     Format
	ids        *Identities
	meter      *Meter
	stored     *source
	compressed *source // compressed bytes, after decryption
	dec        *zstd.Decoder
	plain      io.Reader // nil until the first read
	err        error     // the error that ended reading, including io.EOF
}

// Open returns a reader that decrypts and decompresses a stored object. ids may be nil
// if the object is not encrypted. Open itself reads nothing. Read returns these errors:
//
//   - [ErrDamaged] for damage that zstd or age detects. If an object is neither
//     compressed nor encrypted, only a comparison of its sum detects damage;
//   - [ErrNoIdentity];
//   - errors from the underlying reader, unchanged, and passphrase errors, which name
//     the identity file. These errors do not mean that the object is damaged.
//
// After an error, discard all bytes read so far. Sum still works after an error.
func Open(stored io.Reader, f Format, ids *Identities) (*Opened, error) {
	if !f.Compression.isKnown() {
		return nil, fmt.Errorf("open stored object: unknown compression %q", f.Compression)
	}

	meter := NewMeter()
	return &Opened{format: f, ids: ids, meter: meter, stored: &source{r: io.TeeReader(stored, meter)}}, nil
}

func (o *Opened) Read(p []byte) (int, error) {
	if o.err != nil {
		return 0, o.err
	}

	if o.plain == nil {
		o.err = o.start()
		if o.err != nil {
			return 0, o.err
		}
	}

	n, err := o.plain.Read(p)
	if err != nil {
		o.err = o.explain(err)
	}
	return n, o.err
}

// start sets up decryption and decompression. For an encrypted object, it reads the age header.
func (o *Opened) start() error {
	o.compressed = o.stored
	if o.format.Encrypted {
		decrypted, err := o.ids.decrypt(o.stored)
		switch {
		case o.stored.err != nil:
			return o.stored.err
		case err != nil:
			return err
		}
		o.compressed = &source{r: decrypted}
	}

	if o.format.Compression == None {
		o.plain = o.compressed
		return nil
	}

	dec, err := newDecoder(o.compressed)
	if err != nil {
		return fmt.Errorf("open stored object: %w", err)
	}

	o.dec = dec
	o.plain = dec
	return nil
}

// decoders is a pool of zstd decoders. They are reused because a change log has many objects that are far smaller than
// a decoder's buffers.
var decoders sync.Pool

func newDecoder(r io.Reader) (*zstd.Decoder, error) {
	if dec, ok := decoders.Get().(*zstd.Decoder); ok {
		return dec, dec.Reset(r)
	}
	return zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow))
}

// explain returns the root cause of a read error, or io.EOF if the object ended properly. It checks the source first,
// then decryption, then decompression, because a later stage can mistake an earlier stage's error for the end of the
// data.
func (o *Opened) explain(err error) error {
	switch {
	case o.stored.err != nil:
		return o.stored.err
	case o.compressed.err != nil:
		return damagedError(o.compressed.err)
	case err != io.EOF: //nolint:errorlint // a wrapped one is a failure
		return damagedError(err)
	case o.format.Compression == Zstd && !o.compressed.endsInTable():
		// Whole frames can be missing, which zstd alone does not detect.
		return damagedError(io.ErrUnexpectedEOF)
	}
	return io.EOF
}

func damagedError(err error) error { return fmt.Errorf("stored object is %w: %w", ErrDamaged, err) }

// Sum reads the rest of the stored object, and returns the hash and size of the whole object as stored.
func (o *Opened) Sum() (Sum, error) {
	_, err := io.Copy(io.Discard, o.stored)
	return o.meter.Sum(), err
}

// Close frees the decoder. It does not close the underlying reader.
func (o *Opened) Close() {
	if o.dec != nil && o.dec.Reset(nil) == nil {
		decoders.Put(o.dec)
	}
	o.dec = nil
	o.err = cmp.Or(o.err, fs.ErrClosed)
}

// source is a reader that records its first error and the last bytes read.
type source struct {
	r    io.Reader
	err  error   // the first error other than io.EOF
	last [4]byte // the last bytes read
}

func (s *source) Read(p []byte) (int, error) {
	if s.err != nil {
		return 0, s.err
	}

	n, err := s.r.Read(p)

	got := p[max(0, n-len(s.last)):n]
	kept := copy(s.last[:], s.last[len(got):])
	copy(s.last[kept:], got)

	if err != nil && err != io.EOF {
		s.err = err
	}
	return n, err
}

// tableMagic is the number that ends a zstd seek table. The specification calls it Seekable_Magic_Number.
const tableMagic = 0x8F92EAB1

func (s *source) endsInTable() bool { return binary.LittleEndian.Uint32(s.last[:]) == tableMagic }

// Check returns [ErrNoIdentity] unless the identities can decrypt an object that is encrypted to the recipients r.
func (ids *Identities) Check(r *Recipients) error {
	sealed, err := age.EncryptReader(strings.NewReader(""), r.all...)
	if err == nil {
		_, err = ids.decrypt(sealed)
	}
	return err
}

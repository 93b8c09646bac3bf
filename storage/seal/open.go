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
	// ErrNoIdentity means that an object is encrypted, and that no given identity
	// opens it. A damaged header can cause the same error; [Opened.Sum] shows
	// the difference.
	ErrNoIdentity = errors.New("no matching identity (private key) was given")
)

// maxWindow limits the memory for opening an object. Every zstd decoder should
// support a window of 8 MiB (RFC 8878, section 3.1.1.1.2).
const maxWindow = 8 << 20

// Opened yields the plain bytes of a stored object.
type Opened struct {
	format Format
	ids    *Identities
	meter  *Meter
	stored *source
	packed *source // compressed bytes, after decryption
	dec    *zstd.Decoder
	plain  io.Reader // nil until the first read
	err    error     // how reading ended
}

// Open opens stored bytes. ids may be nil if they are not encrypted. Open reads
// nothing yet. Read returns these errors:
//
//   - [ErrDamaged] for damage that zstd or age detects. Objects that are neither
//     compressed nor encrypted need a comparison of their sums;
//   - [ErrNoIdentity];
//   - errors of stored, unchanged, and errors about a passphrase, with the name of
//     the identity file. These say nothing about the object.
//
// Discard the plain bytes that were read before an error. Sum works after any of
// them.
func Open(stored io.Reader, f Format, ids *Identities) (*Opened, error) {
	if !f.Compression.known() {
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
		if o.err = o.start(); o.err != nil {
			return 0, o.err
		}
	}
	n, err := o.plain.Read(p)
	if err != nil {
		o.err = o.explain(err)
	}
	return n, o.err
}

// start sets up decryption, which reads the header of age, and decompression.
func (o *Opened) start() error {
	o.packed = o.stored
	if o.format.Encrypted {
		decrypted, err := o.ids.decrypt(o.stored)
		switch {
		case o.stored.err != nil:
			return o.stored.err
		case err != nil:
			return err
		}
		o.packed = &source{r: decrypted}
	}
	if o.format.Compression == None {
		o.plain = o.packed
		return nil
	}
	dec, err := newDecoder(o.packed)
	if err != nil {
		return fmt.Errorf("open stored object: %w", err)
	}
	o.dec, o.plain = dec, dec
	return nil
}

// decoders are reused, because a log has many objects that are far smaller than the buffers of a decoder.
var decoders sync.Pool

func newDecoder(r io.Reader) (*zstd.Decoder, error) {
	if dec, ok := decoders.Get().(*zstd.Decoder); ok {
		return dec, dec.Reset(r)
	}
	return zstd.NewReader(r, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxWindow(maxWindow))
}

// explain returns the cause of an error or end of the plain bytes. It checks the
// outer layers first, because the inner ones treat some of their errors as the end.
func (o *Opened) explain(err error) error {
	switch {
	case o.stored.err != nil:
		return o.stored.err
	case o.packed.err != nil:
		return damaged(o.packed.err)
	case err != io.EOF: //nolint:errorlint // a wrapped one is a failure
		return damaged(err)
	case o.format.Compression == Zstd && !o.packed.endsInTable():
		// Whole frames can be missing, which zstd alone does not detect.
		return damaged(io.ErrUnexpectedEOF)
	}
	return io.EOF
}

func damaged(err error) error { return fmt.Errorf("stored object is %w: %w", ErrDamaged, err) }

// Sum reads the remaining stored bytes, and returns the hash and size of all of
// them.
func (o *Opened) Sum() (Sum, error) {
	_, err := io.Copy(io.Discard, o.stored)
	return o.meter.Sum(), err
}

// Close frees the decoder; it does not close the stored bytes.
func (o *Opened) Close() {
	if o.dec != nil && o.dec.Reset(nil) == nil {
		decoders.Put(o.dec)
	}
	o.dec, o.err = nil, cmp.Or(o.err, fs.ErrClosed)
}

// source remembers its error and the last bytes that it read.
type source struct {
	r    io.Reader
	err  error   // stays; nil at the end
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

// tableMagic ends a seek table: Seekable_Magic_Number.
const tableMagic = 0x8F92EAB1

func (s *source) endsInTable() bool { return binary.LittleEndian.Uint32(s.last[:]) == tableMagic }

// Check returns [ErrNoIdentity] unless the identities open what is encrypted to some recipients.
func (ids *Identities) Check(r *Recipients) error {
	sealed, err := age.EncryptReader(strings.NewReader(""), r.all...)
	if err == nil {
		_, err = ids.decrypt(sealed)
	}
	return err
}

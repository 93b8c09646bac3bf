package seal

import (
	"context"
	"fmt"
	"io"
	"sync"
	"sync/atomic"

	"filippo.io/age"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/progress"
)

// frameSize is the size of a zstd frame in plain bytes. To read any byte, the
// whole frame must be read. Larger frames hardly compress snapshots better.
const frameSize = 1 << 20

// Reader yields the sealed form of plain bytes. After io.EOF, Sum returns their
// hash and size. It implements storage.Sized.
type Reader struct {
	pipe    *io.PipeReader // compressed bytes, not yet encrypted
	out     io.Reader      // reads pipe
	closed  atomic.Bool
	stored  *Meter
	maxSize int64
}

// NewReader starts sealing plain. It computes MaxSize from maxPlain, the expected
// size of plain in bytes; if plain is larger, only MaxSize is wrong. Sealing ends
// when plain ends, when the Reader is closed, or at the next read after ctx is
// done. An error of plain is returned unchanged, and the bytes before it do not
// open as a complete object.
//
// With recipients, no plain byte ever leaves the Reader, even after an error.
func NewReader(ctx context.Context, plain io.Reader, maxPlain int64, o Options) (*Reader, error) {
	if err := o.Check(); err != nil {
		return nil, err
	}
	pr, pw := io.Pipe()
	r := &Reader{pipe: pr, out: pr, stored: NewMeter(), maxSize: maxSize(maxPlain, o)}
	var to io.WriteCloser = nopCloser{pw}
	if o.Format().Compression == Zstd {
		var err error
		if to, err = newCompressor(pw, o.Level); err != nil {
			return nil, err
		}
	}
	if o.Recipients != nil {
		// Encryption runs in the reading goroutine, at the same time as compression.
		var err error
		if r.out, err = age.EncryptReader(pr, o.Recipients.all...); err != nil {
			return nil, fmt.Errorf("encrypt: %w", err)
		}
	}
	go func() { pw.CloseWithError(compress(ctx, to, progress.Reader(ctx, plain, 0, nil))) }() // nil is io.EOF
	return r, nil
}

var frames = sync.Pool{New: func() any { return new([frameSize]byte) }}

// compress writes plain in frames, and closes to only if plain ends without an error.
func compress(ctx context.Context, to io.WriteCloser, plain io.Reader) (err error) {
	defer fail.Catch(&err)
	buffer := frames.Get().(*[frameSize]byte)
	defer frames.Put(buffer)
	frame := buffer[:]
	for {
		n, err := fill(plain, frame)
		ended := err == io.EOF //nolint:errorlint // a wrapped one is a failure
		if err != nil && !ended {
			return err
		}
		if n > 0 {
			if _, err := to.Write(frame[:n]); err != nil {
				return err
			}
		}
		if ended {
			break
		}
	}
	if err := ctx.Err(); err != nil {
		return err
	}
	return to.Close()
}

// fill is like [io.ReadFull], but returns r's own error. With io.ReadFull,
// io.ErrUnexpectedEOF can mean an error of r or its end.
func fill(r io.Reader, p []byte) (int, error) {
	n := 0
	for n < len(p) {
		m, err := r.Read(p[n:])
		n += m
		if err != nil {
			return n, err
		}
	}
	return n, nil
}

// nopCloser is the writer for frames that are not compressed.
type nopCloser struct{ io.Writer }

func (nopCloser) Close() error { return nil }

func (r *Reader) Read(p []byte) (int, error) {
	if r.closed.Load() {
		return 0, io.ErrClosedPipe // not the bytes that are already encrypted
	}
	n, err := r.out.Read(p)
	_, _ = r.stored.Write(p[:n]) // a hash never fails
	return n, err
}

// Close ends the sealing.
func (r *Reader) Close() error {
	r.closed.Store(true)
	return r.pipe.Close()
}

// Sum returns the hash and size of the stored bytes read so far.
func (r *Reader) Sum() Sum { return r.stored.Sum() }

// MaxSize returns an upper bound of the stored bytes.
func (r *Reader) MaxSize() int64 { return r.maxSize }

// The most bytes that sealing can add to incompressible content.
const (
	// A frame's header (14 bytes at most), the header of each of its blocks (3
	// bytes for 128 KiB, or for less where the encoder likes it better: it takes
	// 64), and its checksum (4): RFC 8878, section 3.1.1. And its entry in the
	// seek table, of 12 bytes.
	frameOverhead = 14 + 3*(frameSize/(32<<10)) + 4 + 12
	tableOverhead = 8 + 9 // header and footer of the seek table

	chunkSize     = 64 << 10 // of age's payload, and what it adds to each
	chunkOverhead = 16
	// The line of the version, of the header's MAC, and the payload's nonce.
	headerOverhead = 128
	// An ssh-rsa stanza of the largest key that there can be, of 16384 bits,
	// takes 2.8 KiB; a post-quantum one 1.6.
	maxStanza = 4 << 10
)

func maxSize(plain int64, o Options) int64 {
	size := plain
	if o.Format().Compression == Zstd {
		size += ceil(plain, frameSize)*frameOverhead + tableOverhead
	}
	if o.Recipients != nil {
		size += max(ceil(size, chunkSize), 1) * chunkOverhead // nothing is a chunk too
		size += headerOverhead + int64(o.Recipients.Len())*maxStanza
	}
	return size
}

func ceil(n, d int64) int64 { return (n + d - 1) / d }

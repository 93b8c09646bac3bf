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

// frameSize is the uncompressed size of a zstd frame in bytes. To read any byte, the whole frame must be read. Larger
// frames barely improve the compression of snapshots.
const frameSize = 1 << 20

// Reader seals a stream: it yields the compressed and encrypted bytes. After io.EOF, Sum returns their hash and size.
// Reader implements storage.Sized.
type Reader struct {
	pipe    *io.PipeReader // compressed bytes, not yet encrypted
	out     io.Reader      // the output of pipe, encrypted if there are recipients
	closed  atomic.Bool
	stored  *Meter
	maxSize int64
}

// NewReader returns a Reader that seals the content of plain. maxPlain is the expected size of the content in bytes,
// and is used only to compute MaxSize.
//
// Sealing stops at the end of the content, when the Reader is closed, or at the next read after ctx is done. A read
// error from plain is returned unchanged, and the partial output cannot be opened as a complete object.
//
// If there are recipients, the Reader never yields unencrypted bytes, even after an error.
func NewReader(ctx context.Context, plain io.Reader, maxPlain int64, o Options) (*Reader, error) {
	if err := o.Check(); err != nil {
		return nil, err
	}

	pr, pw := io.Pipe()
	r := &Reader{pipe: pr, out: pr, stored: NewMeter(), maxSize: maxSize(maxPlain, o)}

	var to io.WriteCloser = nopCloser{pw}
	if o.Format().Compression == Zstd {
		var err error
		to, err = newCompressor(pw, o.Level)
		if err != nil {
			return nil, err
		}
	}

	if o.Recipients != nil {
		// Encryption runs in the reading goroutine, at the same time as compression.
		var err error
		r.out, err = age.EncryptReader(pr, o.Recipients.all...)
		if err != nil {
			return nil, fmt.Errorf("encrypt: %w", err)
		}
	}

	go func() { pw.CloseWithError(compress(ctx, to, progress.Reader(ctx, plain, 0, nil))) }() // CloseWithError(nil) signals io.EOF
	return r, nil
}

var frames = sync.Pool{New: func() any { return new([frameSize]byte) }}

// compress copies plain to the writer, one frame per write. It closes the writer only if the whole input was read
// without an error.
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

// fill is like [io.ReadFull], but returns r's error unchanged. The io.ErrUnexpectedEOF from io.ReadFull would be
// ambiguous: r may have failed, or simply ended.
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
		return 0, io.ErrClosedPipe // do not return buffered ciphertext after Close
	}

	n, err := r.out.Read(p)
	_, _ = r.stored.Write(p[:n]) // a hash never fails
	return n, err
}

// Close stops compression and encryption. Later reads fail.
func (r *Reader) Close() error {
	r.closed.Store(true)
	return r.pipe.Close()
}

// Sum returns the hash and size of the stored bytes read so far.
func (r *Reader) Sum() Sum { return r.stored.Sum() }

// MaxSize returns an upper bound on the size of the sealed object in bytes.
func (r *Reader) MaxSize() int64 { return r.maxSize }

// Upper bounds on the number of bytes that compression and encryption add to incompressible content.
const (
	// frameOverhead is the overhead of one zstd frame (RFC 8878, section 3.1.1):
	//   - at most 14 bytes for the frame header;
	//   - 3 bytes for each block header. Blocks hold up to 128 KiB, but the encoder may choose 64 KiB;
	//   - 4 bytes for the checksum;
	//   - 12 bytes for the frame's entry in the seek table.
	frameOverhead = 14 + 3*(frameSize/(32<<10)) + 4 + 12
	tableOverhead = 8 + 9 // header and footer of the seek table

	chunkSize     = 64 << 10 // age encrypts its payload in chunks of this size
	chunkOverhead = 16       // bytes that age adds to each chunk

	// headerOverhead covers age's version line, header MAC and payload nonce.
	headerOverhead = 128

	// maxStanza bounds the size of one recipient's entry in the age header. The largest ssh-rsa key (16384 bits) needs
	// 2.8 KiB, and a post-quantum key needs 1.6 KiB.
	maxStanza = 4 << 10
)

func maxSize(plain int64, o Options) int64 {
	size := plain
	if o.Format().Compression == Zstd {
		size += ceil(plain, frameSize)*frameOverhead + tableOverhead
	}
	if o.Recipients != nil {
		size += max(ceil(size, chunkSize), 1) * chunkOverhead // even an empty payload has one chunk
		size += headerOverhead + int64(o.Recipients.Len())*maxStanza
	}
	return size
}

func ceil(n, d int64) int64 { return (n + d - 1) / d }

package seal

import (
	"io"
	"sync"

	seekable "github.com/SaveTheRbtz/zstd-seekable-format-go/pkg"
	"github.com/klauspost/compress/zstd"

	"github.com/etcdha/etcdha/internal/fail"
)

// compressor compresses each slice that is written to it as one zstd frame, and writes
// the seek table when it is closed. It works on several frames at a time, and writes them
// in their order.
type compressor struct {
	enc    *zstd.Encoder
	pool   *sync.Pool // Close returns the encoder to this pool
	table  *seekable.Writer
	frames []frame // ring buffer; frames[next] is the oldest frame
	next   int
}

type frame struct {
	plain, compressed []byte
	done              chan struct{} // closed when compression has finished; nil while the frame is unused
	err               error
}

// framesAtOnce returns how many frames are compressed concurrently. The highest levels get only one frame, because
// their encoder needs 40 MiB per frame.
func framesAtOnce(level zstd.EncoderLevel) int {
	if level == zstd.SpeedBestCompression {
		return 1
	}
	return 2
}

// encoders maps each compression level to a [sync.Pool] of zstd encoders. See [decoders] for why they are reused.
var encoders sync.Map

func newCompressor(w io.Writer, level int) (*compressor, error) {
	speed := zstd.EncoderLevelFromZstd(max(level, 1))
	pool, _ := encoders.LoadOrStore(speed, new(sync.Pool))
	c := &compressor{pool: pool.(*sync.Pool), frames: make([]frame, framesAtOnce(speed))}

	var err error
	c.enc, _ = c.pool.Get().(*zstd.Encoder)
	if c.enc == nil {
		c.enc, err = zstd.NewWriter(nil, zstd.WithEncoderLevel(speed),
			zstd.WithEncoderConcurrency(len(c.frames)), zstd.WithEncoderCRC(true), zstd.WithWindowSize(frameSize))
	}
	if err != nil {
		return nil, err
	}

	c.table, err = seekable.NewWriter(w, precompressed{c})
	return c, err
}

func (c *compressor) Write(p []byte) (int, error) {
	if err := c.writeOldest(); err != nil {
		return 0, err
	}

	f := &c.frames[c.next]
	f.plain = append(f.plain[:0], p...)
	f.done = make(chan struct{})
	go f.compress(c.enc)

	c.next = (c.next + 1) % len(c.frames)
	return len(p), nil
}

func (f *frame) compress(enc *zstd.Encoder) {
	defer close(f.done)
	defer fail.Catch(&f.err)
	f.compressed = enc.EncodeAll(f.plain, f.compressed[:0])
}

// writeOldest waits for the oldest pending frame, writes it, and marks its slot as unused.
func (c *compressor) writeOldest() error {
	f := &c.frames[c.next]
	if f.done == nil {
		return nil
	}

	<-f.done
	f.done = nil
	if f.err != nil {
		return f.err
	}

	_, err := c.table.Write(f.plain)
	return err
}

func (c *compressor) Close() error {
	for range c.frames {
		if err := c.writeOldest(); err != nil {
			return err
		}
		c.next = (c.next + 1) % len(c.frames)
	}

	c.pool.Put(c.enc)
	return c.table.Close()
}

// precompressed takes the place of a zstd encoder in the writer of the seekable zstd format. The compressor has already
// compressed each frame itself. So precompressed ignores its input, and returns the compressed bytes of the oldest frame
// that was not written yet.
type precompressed struct{ c *compressor }

func (p precompressed) EncodeAll(_, _ []byte) []byte { return p.c.frames[p.c.next].compressed }

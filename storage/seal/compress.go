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
	pool   *sync.Pool // gets enc back
	table  *seekable.Writer
	frames []frame // a ring, in which next is the oldest
	next   int
}

type frame struct {
	plain, packed []byte
	packing       chan struct{} // closed when packed or err is set; nil for an empty frame
	err           error
}

// framesAtOnce is 2, or 1 at the highest levels, whose encoder takes 40 MiB for each frame.
func framesAtOnce(level zstd.EncoderLevel) int {
	if level == zstd.SpeedBestCompression {
		return 1
	}
	return 2
}

// encoders has a pool for each level; see [decoders].
var encoders sync.Map

func newCompressor(w io.Writer, level int) (*compressor, error) {
	speed := zstd.EncoderLevelFromZstd(max(level, 1))
	pool, _ := encoders.LoadOrStore(speed, new(sync.Pool))
	c := &compressor{pool: pool.(*sync.Pool), frames: make([]frame, framesAtOnce(speed))}
	var err error
	if c.enc, _ = c.pool.Get().(*zstd.Encoder); c.enc == nil {
		c.enc, err = zstd.NewWriter(nil, zstd.WithEncoderLevel(speed),
			zstd.WithEncoderConcurrency(len(c.frames)), zstd.WithEncoderCRC(true), zstd.WithWindowSize(frameSize))
	}
	if err != nil {
		return nil, err
	}
	c.table, err = seekable.NewWriter(w, packed{c})
	return c, err
}

func (c *compressor) Write(p []byte) (int, error) {
	if err := c.writeOldest(); err != nil {
		return 0, err
	}
	f := &c.frames[c.next]
	f.plain = append(f.plain[:0], p...)
	f.packing = make(chan struct{})
	go f.pack(c.enc)
	c.next = (c.next + 1) % len(c.frames)
	return len(p), nil
}

func (f *frame) pack(enc *zstd.Encoder) {
	defer close(f.packing)
	defer fail.Catch(&f.err)
	f.packed = enc.EncodeAll(f.plain, f.packed[:0])
}

// writeOldest writes the oldest frame, if there is one, and leaves it empty.
func (c *compressor) writeOldest() error {
	f := &c.frames[c.next]
	if f.packing == nil {
		return nil
	}
	<-f.packing
	f.packing = nil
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

// packed gives the seekable writer the frame that was compressed before.
type packed struct{ c *compressor }

func (p packed) EncodeAll(_, _ []byte) []byte { return p.c.frames[p.c.next].packed }

package seal_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"testing"

	"filippo.io/age"
	seekable "github.com/SaveTheRbtz/zstd-seekable-format-go/pkg"
	"github.com/klauspost/compress/zstd"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/storage/seal"
)

// decoder returns a decoder with the memory limit that every decoder must support.
func decoder(t testing.TB) *zstd.Decoder {
	t.Helper()
	dec, err := zstd.NewReader(nil, zstd.WithDecoderMaxWindow(8<<20))
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(dec.Close)
	return dec
}

// Any zstd decoder can read a sealed object: it has frames of 1 MiB with a checksum each, and a window that
// every decoder must accept.
func TestStandardZstdDecoderReadsSeekableFormat(t *testing.T) {
	s := sealers(t)[".zst"]
	for name, plain := range plains {
		stored := s.sealed(t, plain)
		is, err := decoder(t).DecodeAll(stored, nil)
		if err != nil || !bytes.Equal(is, plain) {
			t.Errorf("%s: decoded %d bytes, %v; want the %d original bytes", name, len(is), err, len(plain))
		}
		table := seekTable(t, stored)
		expect.Equal(t, name+": frames in the seek table", table.NumFrames(), int64(len(plain)+1<<20-1)>>20)
		expect.Equal(t, name+": size in the seek table", table.Size(), uint64(len(plain)))
		expect.Equal(t, name+": the seek table has checksums", table.HasChecksums(), true)
		for i := range table.NumFrames() {
			frame, _ := table.EntryByID(i)
			var header zstd.Header
			if err := header.Decode(stored[frame.CompressedOffset:]); err != nil {
				t.Fatal(err)
			}
			what := fmt.Sprintf("%s, frame %d", name, i)
			expect.Equal(t, what+": has a checksum", header.HasCheckSum, true)
			expect.Equal(t, what+": is skippable", header.Skippable, false)
			expect.Equal(t, what+": dictionary", header.DictionaryID, 0)
			if header.WindowSize > 8<<20 {
				t.Errorf("%s: got a window of %d bytes, want at most 8 MiB", what, header.WindowSize)
			}
		}
	}
	if n, all := len(s.sealed(t, plains["zeros"])), len(plains["zeros"]); n > all/1000 {
		t.Errorf("%d zeros need %d bytes", all, n)
	}
}

// counted counts the bytes that ReadAt returns.
type counted struct {
	r io.ReaderAt
	n int64
}

func (c *counted) ReadAt(p []byte, off int64) (int, error) {
	n, err := c.r.ReadAt(p, off)
	c.n += int64(n)
	return n, err
}

// Any byte of an object can be read without the bytes before it, encrypted or not.
// So other tools can read a single page of a stored db.
func TestRandomAccess(t *testing.T) {
	plain := plains["a mixture"]
	forEachFormat(t, func(t *testing.T, s sealer) {
		stored := s.sealed(t, plain)
		object := &counted{r: bytes.NewReader(stored)}
		packed, size := io.ReaderAt(object), int64(len(stored))
		if s.identity != nil {
			var err error
			if packed, size, err = age.DecryptReaderAt(object, size, s.identity); err != nil {
				t.Fatal(err)
			}
		}
		db := packed
		if s.options.Format().Suffix() != "" && s.options.Compression != "none" {
			r, err := seekable.NewReader(io.NewSectionReader(packed, 0, size), decoder(t))
			if err != nil {
				t.Fatal(err)
			}
			defer r.Close()
			db = r
		}
		at := rand.New(rand.NewPCG(1, 2))
		for range 50 {
			off, page := at.Int64N(int64(len(plain)-4096)), make([]byte, 4096)
			object.n = 0
			if n, err := db.ReadAt(page, off); err != nil || !bytes.Equal(page, plain[off:off+4096]) {
				t.Fatalf("4096 bytes at %d: %d, %v", off, n, err)
			}
			if limit := int64(2<<20 + 4*64<<10); object.n > limit {
				t.Errorf("4096 bytes at %d need %d of %d stored bytes", off, object.n, len(stored))
			}
		}
	})
}

// What was read is the same from any offset on, and needs the frames that have it alone. Changed bytes are noticed there.
func TestReadAt(t *testing.T) {
	plain := plains["a mixture"]
	forEachFormat(t, func(t *testing.T, s sealer) {
		stored := s.sealed(t, plain)
		object, format := &counted{r: bytes.NewReader(stored)}, s.options.Format()
		r, err := seal.OpenAt(object, int64(len(stored)), int64(len(plain)), format, s.ids)
		if format.Compression == seal.None {
			if !errors.Is(err, errors.ErrUnsupported) {
				t.Errorf("not compressed: %v", err)
			}
			return
		}
		if err != nil {
			t.Fatal(err)
		}
		defer r.Close()
		for _, off := range []int64{0, 1<<20 - 5, 3<<20 + 7, int64(len(plain)) - 10} {
			got := make([]byte, 10)
			n, err := r.ReadAt(got, off)
			if err != nil {
				t.Errorf("read at %d: %v", off, err)
			}
			expect.Equal(t, fmt.Sprintf("bytes at %d", off), got[:n], plain[off:off+10])
		}
		from, to := r.Stored(3)
		changed := bytes.Clone(stored)
		object.r = bytes.NewReader(changed)
		object.n = 0
		if _, err := r.ReadAt(make([]byte, 10), 3<<20); err != nil || object.n > to-from {
			t.Errorf("frame 3 is said to be in bytes %d to %d; %d were read, %v", from, to, object.n, err)
		}
		if _, err := r.ReadAt(make([]byte, 10), 0); err != nil { // leaves frame 3
			t.Error(err)
		}
		changed[(from+to)/2] ^= 1
		if _, err := r.ReadAt(make([]byte, 10), 3<<20); !errors.Is(err, seal.ErrDamaged) {
			t.Errorf("a changed byte in frame 3: %v", err)
		}
		if _, err := seal.OpenAt(object, int64(len(stored)), int64(len(plain))+1<<20, format, s.ids); !errors.Is(err, seal.ErrDamaged) {
			t.Errorf("with another size: %v", err)
		}
	})
}

package seal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	seekable "github.com/SaveTheRbtz/zstd-seekable-format-go/pkg"
	"github.com/klauspost/compress/zstd"
)

// FrameSize is the uncompressed size of a frame in bytes. Reading any byte of an object requires decoding its whole frame.
const FrameSize = frameSize

// ReaderAt provides random access to the content of a sealed object. It decodes whole frames and verifies each frame's
// checksum. If the object is encrypted, age also authenticates the frames. The sum of the whole object is not verified.
// A ReaderAt is not safe for concurrent use.
type ReaderAt struct {
	frames *seekable.Reader
	table  seekable.SeekTable
	dec    *zstd.Decoder

	payload   int64 // offset in the stored object at which the compressed data starts
	encrypted bool
}

// OpenAt opens a stored object for random access, and reads its header and seek table. size is the stored size in
// bytes, and plain is the original size. OpenAt returns the same errors as [Open], and [errors.ErrUnsupported] for an
// uncompressed object.
func OpenAt(stored io.ReaderAt, size, plain int64, f Format, ids *Identities) (*ReaderAt, error) {
	if f.Compression != Zstd {
		return nil, fmt.Errorf("cannot read part of an uncompressed object: %w", errors.ErrUnsupported)
	}

	r := &ReaderAt{encrypted: f.Encrypted}
	compressed := stored
	compressedSize := size
	if f.Encrypted {
		var err error
		compressed, compressedSize, err = ids.decryptAt(stored, size)
		if err != nil {
			return nil, err
		}
		r.payload = size - compressedSize - max(ceil(compressedSize, chunkSize), 1)*chunkOverhead
	}

	var err error
	r.dec, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxWindow))
	if err != nil {
		return nil, fmt.Errorf("open stored object: %w", err)
	}

	if err = r.readTable(io.NewSectionReader(compressed, 0, compressedSize), plain); err != nil {
		r.dec.Close()
		return nil, damagedError(err)
	}
	return r, nil
}

// readTable reads the seek table and validates the number and sizes of its frames. A corrupt table could otherwise
// cause large allocations.
func (r *ReaderAt) readTable(compressed *io.SectionReader, plain int64) error {
	var footer [9]byte // number of frames, flags, magic number
	if n, err := compressed.ReadAt(footer[:], compressed.Size()-int64(len(footer))); n < len(footer) {
		return err
	}
	if frames := int64(binary.LittleEndian.Uint32(footer[:])); frames != ceil(plain, frameSize) {
		return fmt.Errorf("the seek table lists %d frames, which is the wrong number for %d bytes", frames, plain)
	}

	var err error
	r.frames, err = seekable.NewReader(compressed, r.dec)
	if err != nil {
		return err
	}
	r.table, err = r.frames.SeekTable()
	if err != nil {
		return err
	}

	for i := range r.table.NumFrames() {
		frame, _ := r.table.EntryByID(i)
		if int64(frame.DecompressedOffset) != i*frameSize || int64(frame.DecompressedSize) != min(frameSize, plain-i*frameSize) ||
			frame.CompressedSize > frameSize+frameOverhead {
			return fmt.Errorf("compressed block %d has changed since it was stored", i)
		}
	}
	return nil
}

// ReadAt implements [io.ReaderAt].
func (r *ReaderAt) ReadAt(p []byte, offset int64) (int, error) {
	n, err := r.frames.ReadAt(p, offset)
	if err != nil && err != io.EOF { //nolint:errorlint // a wrapped one is a failure
		err = damagedError(err)
	}
	return n, err
}

// Stored returns the byte range of the stored object that contains the given frame.
func (r *ReaderAt) Stored(frame int64) (from, to int64) {
	entry, _ := r.table.EntryByID(frame)
	from = int64(entry.CompressedOffset)
	to = int64(entry.CompressedOffset) + int64(entry.CompressedSize)
	if r.encrypted { // extend the range to whole encryption chunks
		from = from / chunkSize * (chunkSize + chunkOverhead)
		to = ceil(to, chunkSize) * (chunkSize + chunkOverhead)
	}
	return r.payload + from, r.payload + to
}

// Close frees the decoder. It does not close the underlying reader.
func (r *ReaderAt) Close() error {
	defer r.dec.Close()
	return r.frames.Close()
}

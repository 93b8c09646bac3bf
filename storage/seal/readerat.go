package seal

import (
	"encoding/binary"
	"errors"
	"fmt"
	"io"

	seekable "github.com/SaveTheRbtz/zstd-seekable-format-go/pkg"
	"github.com/klauspost/compress/zstd"
)

// FrameSize is the part of an object, in plain bytes, that has to be opened to read any byte of it.
const FrameSize = frameSize

// ReaderAt reads the plain bytes of a stored object from any offset on. It opens whole frames, and checks the checksum of
// each; those of an encrypted object are authenticated by age. Nothing compares the whole object with its sum. Only one
// goroutine can use it at a time.
type ReaderAt struct {
	frames *seekable.Reader
	table  seekable.SeekTable
	dec    *zstd.Decoder

	payload   int64 // offset of the packed bytes in the stored ones
	encrypted bool
}

// OpenAt opens a stored object of size bytes, which has plain bytes when it is open. It reads the header and the seek table.
// The errors are those of [Open], and [errors.ErrUnsupported] for an object that is not compressed.
func OpenAt(stored io.ReaderAt, size, plain int64, f Format, ids *Identities) (*ReaderAt, error) {
	if f.Compression != Zstd {
		return nil, fmt.Errorf("cannot read part of an uncompressed object: %w", errors.ErrUnsupported)
	}
	r := &ReaderAt{encrypted: f.Encrypted}
	packed, packedSize := stored, size
	if f.Encrypted {
		var err error
		if packed, packedSize, err = ids.decryptAt(stored, size); err != nil {
			return nil, err
		}
		r.payload = size - packedSize - max(ceil(packedSize, chunkSize), 1)*chunkOverhead
	}
	var err error
	if r.dec, err = zstd.NewReader(nil, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(maxWindow)); err != nil {
		return nil, fmt.Errorf("open stored object: %w", err)
	}
	if err = r.readTable(io.NewSectionReader(packed, 0, packedSize), plain); err != nil {
		r.dec.Close()
		return nil, damaged(err)
	}
	return r, nil
}

// readTable checks that the table has the frames of a sealed object, so that no claim in it can take much memory.
func (r *ReaderAt) readTable(packed *io.SectionReader, plain int64) error {
	var footer [9]byte // number of frames, flags, magic number
	if n, err := packed.ReadAt(footer[:], packed.Size()-int64(len(footer))); n < len(footer) {
		return err
	}
	if frames := int64(binary.LittleEndian.Uint32(footer[:])); frames != ceil(plain, frameSize) {
		return fmt.Errorf("the seek table lists %d frames, which is the wrong number for %d bytes", frames, plain)
	}
	var err error
	if r.frames, err = seekable.NewReader(packed, r.dec); err != nil {
		return err
	}
	if r.table, err = r.frames.SeekTable(); err != nil {
		return err
	}
	for i := range r.table.NumFrames() {
		frame, _ := r.table.EntryByID(i)
		if int64(frame.DecompressedOffset) != i*frameSize || int64(frame.DecompressedSize) != min(frameSize, plain-i*frameSize) || frame.CompressedSize > frameSize+frameOverhead {
			return fmt.Errorf("compressed block %d has changed since it was stored", i)
		}
	}
	return nil
}

// ReadAt implements [io.ReaderAt].
func (r *ReaderAt) ReadAt(p []byte, offset int64) (int, error) {
	n, err := r.frames.ReadAt(p, offset)
	if err != nil && err != io.EOF { //nolint:errorlint // a wrapped one is a failure
		err = damaged(err)
	}
	return n, err
}

// Stored returns between which offsets the stored bytes are that contain a frame.
func (r *ReaderAt) Stored(frame int64) (from, to int64) {
	entry, _ := r.table.EntryByID(frame)
	from, to = int64(entry.CompressedOffset), int64(entry.CompressedOffset)+int64(entry.CompressedSize)
	if r.encrypted { // in whole chunks
		from, to = from/chunkSize*(chunkSize+chunkOverhead), ceil(to, chunkSize)*(chunkSize+chunkOverhead)
	}
	return r.payload + from, r.payload + to
}

// Close frees the decoder; it does not close the stored bytes.
func (r *ReaderAt) Close() error {
	defer r.dec.Close()
	return r.frames.Close()
}

// Package dbcopy copies whole dbs from file to file, and computes the SHA-256 of a copy while it grows.
//
// Within one file system, Linux copies without this process reading the bytes. XFS and Btrfs then share the blocks
// between both files (a reflink), which takes almost no time and no space. The digest is always that of the copy, as
// it is read back: nothing relies on the copy being equal to its source.
package dbcopy

import (
	"context"
	"errors"
	"io"
	"os"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/progress"
)

const (
	// pieceSize is how much the kernel copies at a time. A reflink locks its source, so that a member that writes to it waits
	// for one piece at most.
	pieceSize = 4 << 20
	// bufferSize fits into the cache of a processor.
	bufferSize = 256 << 10
)

// Copy writes the bytes of src from off up to end to dst. The kernel copies them if src is a [syscall.Conn], such as an
// [os.File], and dst is a [File] or an [os.File] in the same file system. report gets the offset that was reached, and end;
// it may be nil. If src is shorter, the error is [io.ErrUnexpectedEOF].
func Copy(ctx context.Context, dst io.Writer, src io.ReaderAt, off, end int64, report progress.Report) error {
	var buffer []byte // nil as long as the kernel copies
	for off < end {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}
		var n int64
		if buffer == nil {
			if n = copyPiece(dst, src, off, min(pieceSize, end-off)); n == 0 {
				buffer = make([]byte, bufferSize)
			}
		} else {
			n = min(bufferSize, end-off)
			if err := copyThrough(buffer[:n], dst, src, off); err != nil {
				return err
			}
		}
		if off += n; report != nil {
			report(off, end)
		}
	}
	return nil
}

// copyPiece lets the kernel copy up to n bytes, and returns how many it has copied. It has no error: after 0, Copy reads and
// writes, and that reports which file has failed.
func copyPiece(dst io.Writer, src io.ReaderAt, off, n int64) int64 {
	switch dst := dst.(type) {
	case *os.File:
		return copyFileRange(dst, src, off, n)
	case *File:
		if dst.Meter.Allow(n) != nil {
			return 0
		}
		n = copyFileRange(dst.f, src, off, min(n, dst.Missing()))
		dst.grow(n)
		return n
	}
	return 0
}

func copyThrough(buffer []byte, dst io.Writer, src io.ReaderAt, off int64) error {
	if n, err := src.ReadAt(buffer, off); n < len(buffer) {
		if errors.Is(err, io.EOF) {
			return io.ErrUnexpectedEOF
		}
		return err
	}
	_, err := dst.Write(buffer)
	return err
}

// Duplicate copies the file from to the new file to, which it leaves incomplete after an error.
func Duplicate(ctx context.Context, to, from string) (err error) {
	src, err := os.Open(from)
	if err != nil {
		return err
	}
	defer src.Close()
	fi, err := src.Stat()
	if err != nil {
		return err
	}
	dst, err := os.OpenFile(to, os.O_WRONLY|os.O_CREATE|os.O_EXCL, atomicfile.Mode)
	if err != nil {
		return err
	}
	return errors.Join(Copy(ctx, dst, src, 0, fi.Size(), nil), dst.Close())
}

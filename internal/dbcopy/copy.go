// Package dbcopy copies etcd db files, and computes the SHA-256 of a copy while the copy is being written.
//
// Within one file system, the Linux kernel copies the bytes without passing them through this process. XFS and Btrfs then
// share the blocks between both files (a reflink), which takes almost no time or space. The digest is always computed by
// reading the copy back, so it does not depend on the copy being equal to the source.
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
	// pieceSize is the number of bytes that the kernel copies in one call. A reflink locks the source file, so this size
	// limits how long a running member must wait to write to its db.
	pieceSize = 4 << 20

	// bufferSize is the size of the copy buffer, chosen to fit into the CPU cache.
	bufferSize = 256 << 10
)

// Copy writes the byte range [off, end) of src to dst. If src is too short, the error is [io.ErrUnexpectedEOF]. The report
// function may be nil. It receives the current offset and the end offset.
//
// The kernel does the copying if src is a [syscall.Conn], such as an [os.File], and dst is a [File] or an [os.File] in the
// same file system.
func Copy(ctx context.Context, dst io.Writer, src io.ReaderAt, off, end int64, report progress.Report) error {
	var buffer []byte // allocated only if the kernel cannot copy
	for off < end {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}

		var n int64
		if buffer == nil {
			n = copyPiece(dst, src, off, min(pieceSize, end-off))
			if n == 0 {
				buffer = make([]byte, bufferSize)
			}
		} else {
			n = min(bufferSize, end-off)
			if err := copyThrough(buffer[:n], dst, src, off); err != nil {
				return err
			}
		}

		off += n
		if report != nil {
			report(off, end)
		}
	}
	return nil
}

// copyPiece asks the kernel to copy up to n bytes, and returns the number of bytes copied. On failure it returns 0. Copy
// then falls back to ordinary reads and writes, whose errors name the file that failed.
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

// Duplicate copies a file to a new path, which must not exist. After an error, an incomplete copy may remain.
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

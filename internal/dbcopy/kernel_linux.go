package dbcopy

import (
	"io"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// copyFileRange appends up to n bytes from an offset in src to dst, and returns the number of bytes copied. It uses
// copy_file_range(2), which tries a reflink first.
//
// [os.File.ReadFrom] is unsuitable for two reasons. It moves the file offset of the source, which other readers share. It
// also copies between file systems in steps of only 32 KiB.
func copyFileRange(dst *os.File, src io.ReaderAt, off, n int64) (copied int64) {
	file, ok := src.(syscall.Conn)
	if !ok {
		return 0
	}
	raw, err := file.SyscallConn()
	if err != nil {
		return 0
	}

	_ = raw.Control(func(fd uintptr) { // fails if the file is closed
		if n, err := unix.CopyFileRange(int(fd), &off, int(dst.Fd()), nil, int(n), 0); err == nil {
			copied = int64(n)
		}
	})
	return copied
}

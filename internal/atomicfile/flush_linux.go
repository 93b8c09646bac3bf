package atomicfile

import (
	"errors"
	"os"

	"golang.org/x/sys/unix"
)

// StartFlush asks the kernel to start writing a range of a file to the disk, and does not wait. It returns no error,
// because the final fsync reports failed writes.
func StartFlush(f *os.File, off, n int64) {
	_ = unix.SyncFileRange(int(f.Fd()), off, n, unix.SYNC_FILE_RANGE_WRITE)
}

// FlushPaced calls [StartFlush] for a range, and then waits until the preceding range of the same size is on the disk. The
// caller must handle the error, because the final fsync does not report the same error again.
func FlushPaced(f *os.File, off, n int64) error {
	StartFlush(f, off, n)
	if off < n {
		return nil
	}

	err := unix.SyncFileRange(int(f.Fd()), off-n, n, unix.SYNC_FILE_RANGE_WAIT_BEFORE)
	if errors.Is(err, errors.ErrUnsupported) {
		return nil
	}
	return os.NewSyscallError("sync_file_range", err)
}

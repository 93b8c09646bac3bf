// Package filelock takes locks with flock(2), as bbolt does for an open db.
package filelock

import (
	"os"

	"golang.org/x/sys/unix"
)

// Open opens a file or directory and locks it exclusively. The lock is released when the file is closed or the process
// ends. If another process holds a lock, the error is [unix.EWOULDBLOCK].
func Open(name string, flag int) (*os.File, error) { return open(name, flag, unix.LOCK_EX) }

// Share opens a file for reading and takes a shared lock. The shared lock prevents exclusive locks until the file is closed.
func Share(name string) (*os.File, error) { return open(name, os.O_RDONLY, unix.LOCK_SH) }

func open(name string, flag, lock int) (*os.File, error) {
	f, err := os.OpenFile(name, flag, 0o600)
	if err != nil {
		return nil, err
	}
	if err := unix.Flock(int(f.Fd()), lock|unix.LOCK_NB); err != nil {
		_ = f.Close()
		return nil, err
	}
	return f, nil
}

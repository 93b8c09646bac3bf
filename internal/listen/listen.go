// Package listen serves the health endpoints and metrics of a process, over TLS or on a Unix socket that only the owner
// can connect to.
package listen

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"

	"github.com/etcdha/etcdha/internal/fail"
)

// UnixScheme distinguishes the path of a socket from an address host:port.
const UnixScheme = "unix://"

// Open opens a TLS listener at HOST:PORT, or a Unix socket at unix:///PATH that only the owner can use. The TLS
// configuration callback runs for each connection, so that rotated certificates take effect immediately.
func Open(address string, config func() (*tls.Config, error)) (net.Listener, error) {
	if path, ok := strings.CutPrefix(address, UnixScheme); ok {
		return Unix(path)
	}

	l, err := net.Listen("tcp", address)
	if op, ok := errors.AsType[*net.OpError](err); ok { // the message of an OpError would repeat the address
		err = op.Err
	}
	if err != nil {
		return nil, err
	}

	return tls.NewListener(l, &tls.Config{
		MinVersion: tls.VersionTLS12,
		GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) {
			c, err := config()
			if err == nil {
				c.MinVersion = tls.VersionTLS12
				c.NextProtos = []string{"http/1.1"}
			}
			return c, err
		},
	}), nil
}

// maxPath is the length in bytes of the longest Unix socket path that all systems support. The limit is 104 bytes on the
// BSDs and 108 on Linux, including the terminating zero.
const maxPath = 103

// A socket is first created in a temporary directory next to its final path. These constants describe the temporary path.
// os.MkdirTemp appends at most ten digits to the prefix.
const (
	tempDirPrefix  = ".etcdha-"
	tempSocketName = "s"
	tempDirDigits  = 10
)

// CheckPath returns a [fail.ErrUsage] if the path, or the temporary path that [Unix] uses, is too long for a socket.
func CheckPath(path string) error {
	tempPath := filepath.Join(filepath.Dir(path), tempDirPrefix+strings.Repeat("0", tempDirDigits), tempSocketName)
	if len(path) > maxPath || len(tempPath) > maxPath {
		maxDirLength := maxPath - (len(tempPath) - len(filepath.Dir(path)))
		return fail.WithHint(fail.Usagef("%s is too long for a socket path", path),
			"use a directory path of at most %d bytes and a short file name, as in %s/run/etcdha/daemon.sock", maxDirLength, UnixScheme)
	}
	return nil
}

// Unix opens a Unix socket that no other user can connect to. The socket stays in a private directory until its
// permissions are set. Closing the listener removes the socket.
//
// A stale socket from a dead process is replaced. If the path is a socket in use or another kind of file, the error is a
// [fail.ErrUsage].
func Unix(path string) (net.Listener, error) {
	if err := CheckPath(path); err != nil {
		return nil, err
	}
	if err := checkUnused(path); err != nil {
		return nil, err
	}

	dir, err := os.MkdirTemp(filepath.Dir(path), tempDirPrefix)
	if err != nil {
		return nil, err
	}
	defer func() { _ = os.RemoveAll(dir) }() // the directory is empty by then

	tempPath := filepath.Join(dir, tempSocketName)
	l, err := net.Listen("unix", tempPath)
	if err != nil {
		return nil, err
	}

	s := &socket{Listener: l, path: path}
	err = os.Chmod(tempPath, 0o600)
	if err == nil {
		s.info, err = os.Lstat(tempPath)
	}
	if err == nil {
		err = os.Rename(tempPath, path) // replaces the socket of a dead process
	}
	if err != nil {
		return nil, errors.Join(err, l.Close())
	}
	return s, nil
}

// socket is a listener that removes its socket file on Close. Package net cannot remove the file, because it knows only
// the temporary path.
type socket struct {
	net.Listener
	path string
	info fs.FileInfo
}

// Close implements [net.Listener]. It does not remove a file that replaced the socket.
func (s *socket) Close() error {
	if current, err := os.Lstat(s.path); err == nil && os.SameFile(current, s.info) {
		_ = os.Remove(s.path)
	}
	return s.Listener.Close()
}

// checkUnused returns an error unless the path does not exist or is a stale socket.
func checkUnused(path string) error {
	info, err := os.Lstat(path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
		return nil
	case err != nil:
		return err
	case info.Mode().Type() != fs.ModeSocket:
		return fail.WithHint(fail.Usagef("%s exists and is not a socket", path), "choose another path, or move the file")
	}

	c, err := net.Dial("unix", path)
	switch {
	case errors.Is(err, syscall.ECONNREFUSED), errors.Is(err, fs.ErrNotExist):
		return nil // the process that created the socket is gone
	case err != nil: // for example, the backlog is full or another user owns the socket
		return fail.WithHint(fail.As(fail.ErrUsage, fmt.Errorf("existing socket: %w", err)),
			"stop the process that uses it, or choose another path")
	}
	_ = c.Close()
	return fail.WithHint(fail.Usagef("another process is already listening on %s", path), "stop that process, or choose another path")
}

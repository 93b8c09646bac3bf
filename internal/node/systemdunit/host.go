// Package systemdunit reads a service, timer or mount as systemd does, from its unit, drop-ins and environment files.
// It needs no running systemd, and never writes a file. Specifiers and variables that are known only at run time are
// left unexpanded, and [Service.WhyUnknown] explains why.
//
// The tests of package etcdservers compare the results with systemd-analyze.
package systemdunit

import (
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path"
)

// MaxSize is the size in bytes of the largest file that is read.
const MaxSize = 1 << 20

// Host gives access to the unit files of a host.
type Host struct {
	FS   fs.FS  // the host's root file system
	Name string // host name for the specifier %H, or "" if unknown

	// Changed maps absolute paths to contents that override the file system. An entry can replace a file or add a drop-in.
	Changed map[string]string
}

// File holds the absolute path and the contents of a file.
type File struct{ Path, Text string }

// Error describes why a file cannot be used.
type Error struct {
	Path   string
	Line   int    // 0 if the error is not about a specific line
	Reason string // for example, "is not a regular file"
	Hint   string // may be empty
}

func (e *Error) Error() string {
	if e.Line > 0 {
		return fmt.Sprintf("%s:%d: %s", e.Path, e.Line, e.Reason)
	}
	return e.Path + ": " + e.Reason
}

// ErrMasked means that a unit is empty, or a link to /dev/null.
var ErrMasked = errors.New("masked")

// Read reads a file by its absolute path. The error is an [*Error], or comes from the file system.
func (h Host) Read(name string) (File, error) {
	if text, ok := h.Changed[name]; ok {
		return File{name, text}, nil
	}
	data, err := readFile(h.FS, name)
	return File{name, string(data)}, err
}

// readFile reads the file at an absolute path. It accepts only regular files, because reading a device or a pipe might
// never end. A symlink to /dev/null, which systemd uses to mask a unit, reads as empty.
func readFile(fsys fs.FS, name string) ([]byte, error) {
	if !path.IsAbs(name) {
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrInvalid}
	}
	if target, err := fs.ReadLink(fsys, fsName(name)); err == nil && target == os.DevNull || name == os.DevNull {
		return nil, nil
	}

	refuse := func(reason string) error {
		return &Error{Path: name, Reason: reason}
	}
	info, err := fs.Stat(fsys, fsName(name))
	if err == nil && !info.Mode().IsRegular() {
		return nil, refuse("is not a regular file")
	}

	var file fs.File
	if err == nil {
		file, err = fsys.Open(fsName(name))
	}
	if err != nil {
		return nil, withAbsolutePath(name, err)
	}
	defer file.Close()

	data, err := io.ReadAll(io.LimitReader(file, MaxSize+1))
	if len(data) > MaxSize {
		return nil, refuse("is too large for a manifest, a unit or an environment file")
	}
	return data, withAbsolutePath(name, err)
}

// withAbsolutePath replaces the path in an [fs.PathError] with name. Errors from an [fs.FS] lack the leading slash.
func withAbsolutePath(name string, err error) error {
	if of, ok := errors.AsType[*fs.PathError](err); ok {
		return &fs.PathError{Op: of.Op, Path: name, Err: of.Err}
	}
	return err
}

// Package systemdunit reads a service, timer or mount as systemd does: its unit, drop-ins and environment files. It needs no running
// systemd, and never writes a file. A value that only the running host knows stays in the text, and [Service.WhyUnknown] has the reason.
//
// The tests of package etcdservers compare it with systemd-analyze.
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

// Host has the files of a host.
type Host struct {
	FS      fs.FS             // its root
	Name    string            // replaces %H; "": not known
	Changed map[string]string // texts that replace files or add drop-ins, by absolute path
}

// File is a text and the absolute path of its file.
type File struct{ Path, Text string }

// Error is why a file cannot be used.
type Error struct {
	Path   string
	Line   int    // 0 if it is not about one line
	Reason string // "is not a regular file"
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

// readFile reads a regular file by its absolute path: a device or a pipe might never end. A link to /dev/null counts
// as empty, because systemd masks units so.
func readFile(fsys fs.FS, name string) ([]byte, error) {
	if !path.IsAbs(name) {
		return nil, &fs.PathError{Op: "open", Path: name, Err: fs.ErrInvalid}
	}
	if target, err := fs.ReadLink(fsys, inside(name)); err == nil && target == os.DevNull || name == os.DevNull {
		return nil, nil
	}
	refuse := func(reason string) error {
		return &Error{Path: name, Reason: reason}
	}
	info, err := fs.Stat(fsys, inside(name))
	if err == nil && !info.Mode().IsRegular() {
		return nil, refuse("is not a regular file")
	}
	var file fs.File
	if err == nil {
		file, err = fsys.Open(inside(name))
	}
	if err != nil {
		return nil, absolute(name, err)
	}
	defer file.Close()
	data, err := io.ReadAll(io.LimitReader(file, MaxSize+1))
	if len(data) > MaxSize {
		return nil, refuse("is too large for a manifest, a unit or an environment file")
	}
	return data, absolute(name, err)
}

// absolute replaces the path in an error of a file system, which has no leading slash.
func absolute(name string, err error) error {
	if of, ok := errors.AsType[*fs.PathError](err); ok {
		return &fs.PathError{Op: of.Op, Path: name, Err: of.Err}
	}
	return err
}

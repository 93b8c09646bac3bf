package apiserver

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io/fs"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/textfile"
)

const (
	// keptCopies is how many copies of a file are kept.
	keptCopies = 10

	// copyTimeLayout is the layout of the UTC timestamp in a copy's file name. The names sort chronologically.
	copyTimeLayout = "20060102T150405.000000000Z"

	// maxEscapedPath is the maximum length of the escaped path in a copy's file name. The path and the timestamp
	// together must fit into 255 bytes.
	maxEscapedPath = 200
)

// copies manages the saved copies of one file. The directory may also hold copies of other files.
type copies struct{ dir, file string }

// checkOutside returns an error if the copies directory is, or is inside, one of kubelet's manifest directories.
func (c copies) checkOutside(manifests ...string) error {
	if c.dir == "" {
		return nil
	}

	dir, err := resolvePath(c.dir)
	if errors.Is(err, fs.ErrPermission) {
		return c.accessError(err)
	}
	if err != nil {
		return fmt.Errorf("cannot resolve the directory in which etcdha saves the apiserver's files before editing them: %w", err)
	}

	for _, m := range manifests {
		m, err := resolvePath(m)
		if err != nil {
			return err
		}
		if rel, err := filepath.Rel(m, dir); err == nil && rel != ".." && !strings.HasPrefix(rel, "../") {
			return fail.Unsafef(
				"cannot keep copies of the edited file in %s: that path is in the manifest directory, so kubelet would run them as static pods", c.dir)
		}
	}
	return nil
}

// accessError wraps an error about an unusable copies directory and adds a hint.
func (c copies) accessError(err error) error {
	err = fmt.Errorf("cannot use %s for copies of the apiserver's file: %w", c.dir, err)
	return fail.WithHint(err, "run as the owner of that directory, or choose another one with --copies")
}

// resolvePath makes a path absolute and resolves its symbolic links. The trailing elements need not exist yet.
func resolvePath(path string) (string, error) {
	path, err := filepath.Abs(path)
	if err != nil {
		return "", err
	}

	real, err := filepath.EvalSymlinks(path)
	if !errors.Is(err, fs.ErrNotExist) || path == "/" {
		return real, err
	}

	parent, err := resolvePath(filepath.Dir(path))
	return filepath.Join(parent, filepath.Base(path)), err
}

// prefix returns the common prefix of the copies' names, which is the original file's escaped path. An overlong path is
// shortened and gets a checksum.
func (c copies) prefix() string {
	name := url.PathEscape(c.file)
	if len(name) > maxEscapedPath {
		name = sum([]byte(c.file))[:16] + "-" + name[len(name)-maxEscapedPath+17:]
	}
	return name + "."
}

// pathOf returns the path of a file in the copies directory.
func (c copies) pathOf(name string) string { return filepath.Join(c.dir, name) }

// save stores data as a new copy and returns the copy's name. If the newest copy is identical, save returns that name instead.
func (c copies) save(data []byte, now time.Time) (name string, err error) {
	if err := os.MkdirAll(c.dir, 0o700); err != nil {
		return "", fmt.Errorf("keep a copy: %w", err)
	}

	names, err := c.list()
	if err != nil {
		return "", err
	}
	if len(names) > 0 {
		if newest, err := c.read(names[0]); err == nil && bytes.Equal(newest, data) {
			return names[0], nil
		}
	}

	// Find an unused name that sorts after all existing copies.
	for at := now.UTC(); ; at = at.Add(1) {
		name = c.prefix() + at.Format(copyTimeLayout)
		if len(names) > 0 && name <= names[0] { // the clock went back
			at, err = time.Parse(copyTimeLayout, strings.TrimPrefix(names[0], c.prefix()))
			if err != nil {
				return "", err
			}
			continue
		}

		err := atomicfile.WriteFile(c.pathOf(name), data, atomicfile.Options{NoClobber: true})
		switch {
		case err == nil:
			return name, nil
		case !errors.Is(err, fs.ErrExist):
			return "", fmt.Errorf("keep a copy: %w", err)
		}
	}
}

// list returns the names of the copies, newest first.
func (c copies) list() ([]string, error) {
	entries, err := os.ReadDir(c.dir)
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, fmt.Errorf("list copies: %w", err)
	}

	var names []string
	for _, e := range entries {
		at, ok := strings.CutPrefix(e.Name(), c.prefix())
		if _, err := time.Parse(copyTimeLayout, at); ok && err == nil {
			names = append(names, e.Name())
		}
	}

	slices.Sort(names)
	slices.Reverse(names)
	return names, nil
}

func (c copies) read(name string) ([]byte, error) {
	data, err := textfile.Read(c.pathOf(name))
	if err != nil {
		return nil, fmt.Errorf("read copy: %w", err)
	}
	return data, nil
}

// prune removes the oldest copies.
func (c copies) prune() error {
	names, err := c.list()
	if err != nil || len(names) <= keptCopies {
		return err
	}

	var errs []error
	for _, name := range names[keptCopies:] {
		errs = append(errs, c.remove(c.pathOf(name)))
	}
	return errors.Join(errs...)
}

// remove durably deletes a file in the copies directory, if the file exists.
func (c copies) remove(path string) error {
	err := os.Remove(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	}
	if err != nil {
		return err
	}
	return atomicfile.SyncDir(c.dir)
}

// sum returns the SHA-256 of data in hexadecimal.
func sum(data []byte) string {
	s := sha256.Sum256(data)
	return hex.EncodeToString(s[:])
}

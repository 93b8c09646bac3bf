package file

import (
	"errors"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/storage"
)

// FAT and many network file systems have no hard links. A rename that replaces nothing does the same. The
// test itself finds out whether this system supports it.
func TestFileSystemWithoutLinks(t *testing.T) {
	for _, answer := range []error{syscall.EPERM, syscall.EOPNOTSUPP, syscall.ENOSYS} {
		s, _ := failing(t, 0, nil)
		s.link = func(_ *os.Root, from, to string) error {
			return &os.LinkError{Op: "linkat", Old: from, New: to, Err: answer}
		}
		if err := s.Put(t.Context(), "cluster/object", strings.NewReader("content")); err != nil {
			t.Errorf("put with %q: %v", answer, err)
		}
		holds(t, s, "cluster/object", "content")
		if err := s.Put(t.Context(), "cluster/object", strings.NewReader("other")); !errors.Is(err, storage.ErrExist) {
			t.Errorf("put of another: %v; want %v", err, storage.ErrExist)
		}
		put := func(name string) error { return s.Put(t.Context(), name, strings.NewReader("first")) }
		if err := s.Put(t.Context(), "object", overtaken(put)); !errors.Is(err, storage.ErrExist) {
			t.Errorf("put after a concurrent put: %v; want %v", err, storage.ErrExist)
		}
		holds(t, s, "object", "first")
		if left := entries(t, s); len(left) != 2 {
			t.Errorf("the store has %q, want the cluster and the object", left)
		}
	}
}

// If the file system supports neither, Put fails and does not use a weaker method.
func TestFileSystemWithoutExclusiveNames(t *testing.T) {
	s, _ := failing(t, 0, nil)
	s.link = func(dir *os.Root, from, to string) error {
		if err := dir.Remove(from); err != nil { // so that the rename that follows fails too
			return err
		}
		return &os.LinkError{Op: "linkat", Old: from, New: to, Err: syscall.EPERM}
	}

	err := s.Put(t.Context(), "cluster/object", strings.NewReader("content"))
	if !errors.Is(err, storage.ErrUnavailable) {
		t.Errorf("put: %v; want %v", err, storage.ErrUnavailable)
	}

	for _, answer := range []error{syscall.EPERM, syscall.EINVAL, syscall.ENOSYS, syscall.EOPNOTSUPP} {
		err := commitError(answer)
		expect.ErrorIs(t, err, storage.ErrUnavailable)
		expect.ErrorIs(t, err, answer)
		if hint := fail.Hint(err).Text; !strings.Contains(hint, "another") {
			t.Errorf("%v: got the hint %q, want one to use another file system", err, hint)
		}
	}

	if left := entries(t, s); !slices.Equal(left, nil) {
		t.Errorf("files left: %q", left)
	}
}

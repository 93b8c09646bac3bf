package file

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/storage"
)

// failing returns a store whose nth sync fails, or none if nth is 0, and its count of syncs.
func failing(t *testing.T, nth int, fault error) (*Store, *int) {
	t.Helper()
	opened, err := Open(t.Context(), &url.URL{Scheme: "file", Path: t.TempDir()}, false)
	if err != nil {
		t.Fatal(err)
	}
	s := opened.(*Store)
	syncs := new(int)
	s.sync = func(f *os.File) error {
		if *syncs++; *syncs == nth {
			return &os.PathError{Op: "sync", Path: f.Name(), Err: fault}
		}
		return f.Sync()
	}
	return s, syncs
}

// If any sync fails, the Put fails and leaves no object, because the object could disappear in a crash. The
// next Put succeeds.
func TestVisibleObjectsAreDurable(t *testing.T) {
	const key = "cluster/life/object"
	s, syncs := failing(t, 0, nil)
	if err := s.Put(t.Context(), key, strings.NewReader("content")); err != nil {
		t.Fatal(err)
	}
	if *syncs != 4 { // the root, cluster, the file, its directory
		t.Fatalf("a put has made %d syncs, want 4", *syncs)
	}

	for nth := range *syncs {
		for _, fault := range []error{syscall.EIO, syscall.ENOSPC} {
			s, _ := failing(t, nth+1, fault)
			err := s.Put(t.Context(), key, strings.NewReader("content"))

			what := fmt.Sprintf("sync %d fails with %v", nth+1, fault)
			if !errors.Is(err, fault) || !errors.Is(err, storage.ErrUnavailable) {
				t.Errorf("%s: got the error %v, want that fault and %v", what, err, storage.ErrUnavailable)
			}
			expect.Equal(t, what+": has a hint", !fail.Hint(err).IsZero(), errors.Is(fault, syscall.ENOSPC))
			if left := entries(t, s); len(left) > 0 {
				t.Errorf("sync %d fails: files left: %q", nth+1, left)
			}

			if err := s.Put(t.Context(), key, strings.NewReader("content")); err != nil {
				t.Errorf("the next put: %v", err)
			}
			holds(t, s, key, "content")
		}
	}
}

// The hint names the cause if the file system does not support fsync.
func TestUnsupportedSync(t *testing.T) {
	for _, fault := range []error{syscall.EINVAL, syscall.ENOTSUP, syscall.ENOSYS} {
		for nth := range 4 {
			s, _ := failing(t, nth+1, fault)
			err := s.Put(t.Context(), "cluster/life/object", strings.NewReader("content"))
			if !errors.Is(err, storage.ErrUnavailable) || !strings.Contains(fail.Hint(err).Text, "does not support fsync") {
				t.Errorf("sync %d is refused: %v, hint %q", nth+1, err, fail.Hint(err))
			}
		}
	}
}

// lasting is a reader of an object that other objects depend on.
type lasting struct{ io.Reader }

func (lasting) Lasting() {}

// The last sync hangs until the context is done, and then fails. A lasting object stays, because others may have seen
// it. Any other object is removed.
func TestLastingObjectIsKeptAfterAnUncertainPut(t *testing.T) {
	for _, lasts := range []bool{true, false} {
		s, syncs := failing(t, 0, nil)
		ctx, cancel := context.WithCancel(t.Context())
		s.sync = func(f *os.File) error {
			if *syncs++; *syncs == 4 { // see above
				cancel()
				return syscall.EIO
			}
			return f.Sync()
		}
		var r io.Reader = strings.NewReader("content")
		if lasts {
			r = lasting{r}
		}
		if err := s.Put(ctx, "cluster/life/object", r); !errors.Is(err, syscall.EIO) {
			t.Errorf("lasting: %t: %v", lasts, err)
		}
		if left := entries(t, s); (len(left) > 0) != lasts {
			t.Errorf("lasting: %t: files left: %q", lasts, left)
		}
	}
}

// endsLate is a context that is done after the first check.
type endsLate struct {
	context.Context
	asked bool
}

func (c *endsLate) Err() error {
	if c.asked {
		return context.Canceled
	}
	c.asked = true
	return nil
}

// The mount hangs during a Delete until the context is done. Then nothing may be removed.
func TestCancelledDeleteRemovesNothing(t *testing.T) {
	const key = "cluster/life/object"
	s, _ := failing(t, 0, nil)
	if err := s.Put(t.Context(), key, strings.NewReader("content")); err != nil {
		t.Fatal(err)
	}
	if err := s.Delete(&endsLate{Context: t.Context()}, key); !errors.Is(err, context.Canceled) {
		t.Errorf("delete: %v", err)
	}
	holds(t, s, key, "content")

	const temp = ".AAAAAAAAAAAAAAAAAAAAAAAAAA" + tempSuffix
	if err := s.root.WriteFile(temp, nil, fileMode); err != nil {
		t.Fatal(err)
	}
	left, err := s.Leftovers(t.Context(), time.Now().Add(time.Hour))
	if err != nil || len(left) != 1 {
		t.Fatalf("leftovers: %v, %v", left, err)
	}
	if err := left[0].Remove(&endsLate{Context: t.Context()}); !errors.Is(err, context.Canceled) {
		t.Errorf("remove: %v", err)
	}
	if _, err := s.root.Lstat(temp); err != nil {
		t.Error(err)
	}
}

// If the sync of a Delete fails, the object may come back after a crash. The next
// Delete syncs although it finds nothing.
func TestDeleteSyncsForAMissingObject(t *testing.T) {
	s, syncs := failing(t, 0, nil)
	for _, key := range []string{"cluster/object", "cluster/other"} {
		if err := s.Put(t.Context(), key, strings.NewReader("content")); err != nil {
			t.Fatal(err)
		}
	}
	sync := s.sync
	s.sync = func(*os.File) error { return syscall.EIO }
	if err := s.Delete(t.Context(), "cluster/object"); !errors.Is(err, syscall.EIO) || !errors.Is(err, storage.ErrUnavailable) {
		t.Errorf("delete: %v; want %v", err, syscall.EIO)
	}
	s.sync = sync
	before := *syncs
	if err := s.Delete(t.Context(), "cluster/object"); err != nil || *syncs != before+1 {
		t.Errorf("the next delete: %v with %d syncs; want 1", err, *syncs-before)
	}
}

// The response of a network file system was lost. The client repeats the call, which
// fails because the first one succeeded.
func TestRepeatedLink(t *testing.T) {
	for _, answer := range []error{syscall.EEXIST, syscall.EIO, syscall.ESTALE} {
		s, _ := failing(t, 0, nil)
		s.link = func(dir *os.Root, from, to string) error {
			if err := dir.Link(from, to); err != nil {
				return err
			}
			return &os.LinkError{Op: "linkat", Old: from, New: to, Err: answer}
		}
		if err := s.Put(t.Context(), "cluster/object", strings.NewReader("content")); err != nil {
			t.Errorf("put of the linked object after %q: %v", answer, err)
		}
		holds(t, s, "cluster/object", "content")
		if err := s.Put(t.Context(), "cluster/object", strings.NewReader("other")); !errors.Is(err, storage.ErrExist) {
			t.Errorf("put of another: %v; want %v", err, storage.ErrExist)
		}
		holds(t, s, "cluster/object", "content")
	}
}

// Put returns the error of the link, even if no object was there before.
func TestFailingLink(t *testing.T) {
	for _, c := range []struct{ answer, want error }{{syscall.EIO, storage.ErrUnavailable}, {syscall.EACCES, storage.ErrUnavailable}} {
		s, _ := failing(t, 0, nil)
		s.link = func(_ *os.Root, from, to string) error {
			return &os.LinkError{Op: "linkat", Old: from, New: to, Err: c.answer}
		}
		if err := s.Put(t.Context(), "cluster/object", strings.NewReader("content")); !errors.Is(err, c.want) || !errors.Is(err, c.answer) {
			t.Errorf("put: %v; want %v", err, c.answer)
		}
		if left := entries(t, s); len(left) > 0 {
			t.Errorf("files left: %q", left)
		}
	}
}

// overtaken is a reader that calls the function, which creates a competing file.
type overtaken func(name string) error

func (make overtaken) Read([]byte) (int, error) {
	if err := make("object"); err != nil {
		return 0, err
	}
	return 0, io.EOF
}

// A directory that appears during a Put is not an existing object.
func TestDirectoryTakesTheNameDuringAPut(t *testing.T) {
	s, _ := failing(t, 0, nil)
	err := s.Put(t.Context(), "object", overtaken(func(name string) error { return s.root.Mkdir(name, dirMode) }))
	expect.ErrorIs(t, err, syscall.EISDIR)
	expect.ErrorIs(t, err, storage.ErrUnavailable)
	expect.Equal(t, "matches ErrExist", errors.Is(err, storage.ErrExist), false)
	if left := entries(t, s); !slices.Equal(left, []string{"object"}) {
		t.Errorf("files left: %q, want only the directory", left)
	}
}

func entries(t *testing.T, s *Store) (names []string) {
	t.Helper()
	dir, err := s.root.Open(".")
	if err != nil {
		t.Fatal(err)
	}
	defer dir.Close()
	if names, err = dir.Readdirnames(-1); err != nil {
		t.Fatal(err)
	}
	return names
}

func holds(t *testing.T, s *Store, key, want string) {
	t.Helper()
	is := func() string {
		r, err := s.Open(t.Context(), key)
		if err != nil {
			return fmt.Sprint(err)
		}
		defer r.Close()
		data, err := io.ReadAll(r)
		return string(data) + fmt.Sprint(err)
	}()
	if is != want+"<nil>" {
		t.Errorf("%s holds %q, want %q", key, is, want)
	}
}

// An object may take the name of an empty directory before that is removed.
func TestRemovingDirectoriesKeepsObjects(t *testing.T) {
	s, _ := failing(t, 0, nil)
	if err := s.Put(t.Context(), "cluster/life", strings.NewReader("content")); err != nil {
		t.Fatal(err)
	}
	s.removeEmpty("cluster/life")
	holds(t, s, "cluster/life", "content")
}

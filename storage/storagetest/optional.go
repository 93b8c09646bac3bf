package storagetest

import (
	"bytes"
	"context"
	"errors"
	"io"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/storage"
)

// optionalChecks test the optional interfaces. Only a store's own tests can kill a
// Put or lock an object.
var optionalChecks = []check{
	{"a part of an object can be read", rangesOfAnObject},
	{"an object is not locked by default", notLocked},
	{"a Put that returned leaves nothing to sweep", nothingLeftOver},
	{"objects are dated by the clock of the store", datedByItsClock},
	{"a directory is listed without what is below it", oneLevel},
	{"entries of a log are created once, and deleted together", entriesOfALog},
}

func rangesOfAnObject(t testing.TB, s storage.Store) {
	ranger, ok := s.(storage.Ranger)
	if !ok {
		return
	}

	const size = 2*part + 5
	put(t, s, aKey, content(1, size))
	all, _ := io.ReadAll(content(1, size)) // it never fails

	for _, at := range []struct{ offset, length int64 }{{0, size}, {0, 1}, {size - 1, 1}, {part - 3, 7}, {part, part + 5}} {
		got := make([]byte, at.length)
		if err := ranger.ReadRange(t.Context(), aKey, got, at.offset); err != nil || !bytes.Equal(got, all[at.offset:at.offset+at.length]) {
			t.Errorf("%d bytes from %d on are wrong: %v", at.length, at.offset, err)
		}
	}

	for _, offset := range []int64{size - 1, size, 2 * size} {
		if err := ranger.ReadRange(t.Context(), aKey, make([]byte, 2), offset); err == nil {
			t.Errorf("2 bytes from %d on: no error, and the object has %d", offset, size)
		}
	}
	if err := ranger.ReadRange(t.Context(), "missing", make([]byte, 2), 0); !errors.Is(err, storage.ErrNotExist) {
		t.Errorf("a part of a missing object: %v; want %v", err, storage.ErrNotExist)
	}

	cancelled, cancel := context.WithCancel(t.Context())
	cancel()
	if err := ranger.ReadRange(cancelled, aKey, make([]byte, 2), 0); !errors.Is(err, context.Canceled) {
		t.Errorf("cancelled: %v", err)
	}
	remove(t, s, aKey)
}

func notLocked(t testing.TB, s storage.Store) {
	locker, ok := s.(storage.Locker)
	if !ok {
		return
	}
	put(t, s, aKey, strings.NewReader("content"))
	if lock, err := locker.Lock(t.Context(), aKey); lock != "" || err != nil {
		t.Errorf("lock of %s: %q, %v; want none", aKey, lock, err)
	}
	remove(t, s, aKey)
}

func nothingLeftOver(t testing.TB, s storage.Store) {
	sweeper, ok := s.(storage.Sweeper)
	if !ok {
		return
	}

	nothing := func(when string) {
		t.Helper()
		left, err := sweeper.Leftovers(t.Context(), time.Now().Add(skew))
		if err != nil {
			t.Errorf("leftovers %s: %v", when, err)
		}
		for _, l := range left {
			t.Errorf("%s %s is left, of %v", when, l.Name, l.Since)
		}
	}

	nothing("in a fresh store")
	put(t, s, aKey, content(1, 2*part))
	nothing("after a put")

	if err := s.Put(t.Context(), aKey, content(2, 2*part)); !errors.Is(err, storage.ErrExist) {
		t.Errorf("second put: %v; want %v", err, storage.ErrExist)
	}
	nothing("after a refused put")

	for _, n := range []int64{0, 1, 2*part + 1} {
		if err := s.Put(t.Context(), "other/"+aKey, failing(n)); !errors.Is(err, errReader) {
			t.Errorf("put from a reader that fails: %v; want %v", err, errReader)
		}
		nothing("after a failed put")
	}

	remove(t, s, aKey)
	nothing("after a delete")
}

// datedByItsClock allows a difference of one second, because a clock or date may
// have whole seconds only.
func datedByItsClock(t testing.TB, s storage.Store) {
	clock, ok := s.(storage.Clock)
	if !ok {
		return
	}

	tell := func() time.Time {
		t.Helper()
		now, err := clock.Now(t.Context())
		if err != nil {
			t.Fatalf("now: %v", err)
		}
		return now
	}

	before := tell()
	if listed := list(t, s, ""); len(listed) > 0 {
		t.Errorf("Now leaves %v", listed)
	}

	put(t, s, aKey, strings.NewReader("content"))
	after := tell()
	for o, err := range s.List(t.Context(), "") {
		if err != nil {
			t.Fatalf("list: %v", err)
		}
		if o.Modified.Before(before.Add(-time.Second)) || o.Modified.After(after.Add(time.Second)) {
			t.Errorf("what was put between %v and %v is dated %v", before, after, o.Modified)
		}
	}
}

func oneLevel(t testing.TB, s storage.Store) {
	for _, key := range []string{"a/b-c/d", "a/b/c/d", "a/b/e", "a/c", "ab/c"} {
		put(t, s, key, content(1, 1))
	}
	for dir, want := range map[string][]string{"": {"a/", "ab/"}, "a/": {"a/b-c/", "a/b/", "a/c"}, "none/": nil} {
		var got []string
		for name, err := range storage.ListDir(t.Context(), s, dir) {
			if err != nil {
				t.Fatalf("list %q: %v", dir, err)
			}
			got = append(got, name)
		}
		if !slices.Equal(got, want) {
			t.Errorf("%q has %q, want %q", dir, got, want)
		}
	}
}

type appended struct{ io.Reader }

func (appended) Appended() {}

func entriesOfALog(t testing.TB, s storage.Store) {
	keys := []string{"log/1", "log/2", "log/3"}
	for _, key := range keys {
		put(t, s, key, appended{content(1, 100)})
		if err := s.Put(t.Context(), key, appended{content(2, 100)}); !errors.Is(err, storage.ErrExist) {
			t.Errorf("second put of %s: %v", key, err)
		}
		holds(t, s, key, content(1, 100))
	}
	if err := storage.DeleteAll(t.Context(), s, append(keys[1:], "log/missing")); err != nil {
		t.Fatalf("delete: %v", err)
	}
	if left := list(t, s, ""); len(left) != 1 {
		t.Errorf("%v are left, want %s", left, keys[0])
	}
}

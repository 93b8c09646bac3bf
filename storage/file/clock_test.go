package file

import (
	"context"
	"errors"
	"os"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/storage"
)

// Now returns the time of the file system and leaves no file behind.
func TestNowIsTheTimeOfTheFileSystem(t *testing.T) {
	s, _ := failing(t, 0, nil)
	var clock storage.Clock = s
	before := time.Now().Add(-time.Second)
	now, err := clock.Now(t.Context())
	expect.NoError(t, err)
	if after := time.Now().Add(time.Second); now.Before(before) || now.After(after) {
		t.Errorf("got the time %v, want one between %v and %v", now, before, after)
	}
	if left := entries(t, s); len(left) > 0 {
		t.Errorf("files left: %q", left)
	}
}

// A killed call of Now leaves its file where the prune of every cluster looks for
// leftovers.
func TestNowWritesBelowTheProbePrefix(t *testing.T) {
	s, _ := failing(t, 0, nil)
	sync, seen := s.sync, []storage.Leftover{}
	s.sync = func(f *os.File) error {
		var err error
		seen, err = s.Leftovers(t.Context(), time.Now().Add(time.Minute))
		return errors.Join(err, sync(f))
	}
	if _, err := s.Now(t.Context()); err != nil {
		t.Fatal(err)
	}
	if len(seen) != 1 || !strings.HasPrefix(seen[0].Name, storage.ProbePrefix) {
		t.Errorf("files during the call: %v", seen)
	}
}

// Now writes a file to the store, so that it fails on a full disk.
func TestNowOnAFullDisk(t *testing.T) {
	s, _ := failing(t, 1, syscall.ENOSPC)
	now, err := s.Now(t.Context())
	expect.ErrorIs(t, err, storage.ErrUnavailable)
	expect.ErrorIs(t, err, syscall.ENOSPC)
	expect.Equal(t, "has a hint", !fail.Hint(err).IsZero(), true)
	expect.Equal(t, "time", now, time.Time{})
	if left := entries(t, s); len(left) > 0 {
		t.Errorf("files left: %q", left)
	}

	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if now, err := s.Now(ended); !errors.Is(err, context.Canceled) || !now.IsZero() {
		t.Errorf("cancelled context: %v, %v", now, err)
	}

	if err := os.RemoveAll(s.root.Name()); err != nil {
		t.Fatal(err)
	}
	if now, err := s.Now(t.Context()); !errors.Is(err, storage.ErrUnavailable) || !now.IsZero() {
		t.Errorf("removed directory: %v, %v", now, err)
	}
}

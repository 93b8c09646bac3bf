package probe_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/file"
	"github.com/etcdha/etcdha/storage/probe"
	"github.com/etcdha/etcdha/storage/storagetest"
)

var errDown = errors.New("store is down")

func openDir(t *testing.T) storage.Store {
	t.Helper()
	s, err := file.Open(t.Context(), &url.URL{Path: filepath.Join(t.TempDir(), "store")}, true)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// run returns the results by name: "ok" or the problem, and whether the check was requested.
func run(t *testing.T, s storage.Store) (map[string]string, error) {
	t.Helper()
	found := make(map[string]string)
	now := time.Unix(0, 0)
	err := probe.Run(t.Context(), s, probe.Options{
		Now:    func() time.Time { now = now.Add(time.Millisecond); return now },
		Random: bytes.NewReader(make([]byte, 8)),
		Found: func(f storage.Finding) {
			found[f.Name] = "ok"
			if f.Err != nil {
				found[f.Name] = f.Err.Error()
				if !f.Asked {
					found[f.Name] = "not asked for: " + found[f.Name]
				}
			}
		},
	})
	return found, err
}

func TestWorkingStore(t *testing.T) {
	s := openDir(t)
	found, err := run(t, s)
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"round trip", "create race", "listing", "throughput", "removal"} {
		if found[name] != "ok" {
			t.Errorf("%s: %q", name, found[name])
		}
	}
	for o, err := range s.List(t.Context(), "") {
		t.Errorf("%s was not removed, error %v", o.Key, err)
	}
}

// Each check detects the fault that it is for.
func TestStoresThatReportFalseSuccess(t *testing.T) {
	tests := []struct {
		name  string
		op    storagetest.Op
		nth   int // 0 for each call
		fault storagetest.Fault
		check string
		text  string
	}{
		{"other bytes come back", storagetest.Open, 1, storagetest.Flip(3), "round trip", "different content"},
		{"nothing is kept", storagetest.Put, 1, storagetest.Lie(), "round trip", "no such object"},
		{"each writer wins", storagetest.Put, 0, storagetest.Overwrite(), "create race", "two writers created the same object"},
		{"no writer wins", storagetest.Put, 0, storagetest.Fail(storage.ErrExist), "create race", "and all of them failed"},
		{"writers are refused", storagetest.Put, 0, storagetest.Fail(errDown), "create race", "store is down"},
		{"a listing lags behind", storagetest.List, 2, storagetest.Truncate(0), "listing", "is not listed"},
		{"a large object is cut", storagetest.Open, 9, storagetest.Truncate(1 << 20), "throughput", "different content"},
		{"what is removed stays", storagetest.Delete, 1, storagetest.Lie(), "removal", "can still be opened"},
	}
	for _, test := range rounds.Of(tests, tests[2:4]) { // with -short, only faults of concurrent writers
		t.Run(test.name, func(t *testing.T) {
			s := storagetest.NewFaulty(openDir(t))
			s.On(test.op, test.nth, test.fault)
			found, err := run(t, s)
			if err != nil {
				t.Fatal(err)
			}
			if !strings.Contains(found[test.check], test.text) {
				t.Errorf("%s: %q; want %q", test.check, found[test.check], test.text)
			}
		})
	}
}

func TestUnresponsiveStoreEndsTheCheck(t *testing.T) {
	for _, op := range []storagetest.Op{storagetest.List, storagetest.Put} {
		s := storagetest.NewFaulty(openDir(t))
		s.On(op, 1, storagetest.Fail(storage.ErrUnavailable))
		found, err := run(t, s)
		if !errors.Is(err, storage.ErrUnavailable) || len(found) > 0 {
			t.Errorf("%s: %v, found %v", op, err, found)
		}
	}
}

// A store that stops responding during a removal is an error. It does not count as a store that refuses
// removals.
func TestStoreFailsDuringTheRemoval(t *testing.T) {
	s := storagetest.NewFaulty(openDir(t))
	s.On(storagetest.Delete, 0, storagetest.Fail(storage.ErrUnavailable))
	s.On(storagetest.Open, 7, storagetest.Fail(storage.ErrUnavailable)) // after five round trips and a race
	found, err := run(t, s)
	if result, ended := found["removal"]; ended {
		t.Errorf("got the result %q for the removal, want none", result)
	}
	expect.ErrorIs(t, err, storage.ErrUnavailable)
	if !strings.HasPrefix(fmt.Sprint(err), "removal: ") {
		t.Errorf(`got the error %v, want one that begins with "removal: "`, err)
	}
}

// A role that can only save may have no right to delete. All other checks run, and the remaining objects are
// not an error.
func TestCredentialsWithoutTheRightToDelete(t *testing.T) {
	s := storagetest.NewFaulty(openDir(t))
	s.On(storagetest.Delete, 0, storagetest.Fail(storage.ErrUnavailable))
	found, err := run(t, s)
	if err != nil {
		t.Errorf("the check ends with %v", err)
	}
	if want := "not asked for: these credentials cannot delete"; !strings.HasPrefix(found["removal"], want) {
		t.Errorf("removal: %q; want %q", found["removal"], want)
	}
	for _, name := range []string{"round trip", "create race", "listing", "throughput"} {
		if found[name] != "ok" {
			t.Errorf("%s: %q", name, found[name])
		}
	}
	if n := s.Count(storagetest.Delete); n != 1 {
		t.Errorf("%d deletes were tried, want one", n)
	}
}

// A locked object that cannot be removed is not a failure. The probe puts no large object, because it would
// stay. The store's own checks are included.
func TestStoreThatLocksObjects(t *testing.T) {
	s := storagetest.NewFaulty(openDir(t))
	s.On(storagetest.Delete, 0, storagetest.Fail(storage.ErrLocked))
	found, err := run(t, locked{s})
	expect.NoError(t, err)
	expect.Equal(t, "removal", found["removal"], "ok")
	expect.Equal(t, "object lock", found["object lock"], "ok")
	want := "not asked for: skipped, because objects are locked (until 2030), so 32 MiB of test data would stay in the store"
	if found["throughput"] != want {
		t.Errorf("throughput: %q; want %q", found["throughput"], want)
	}
	for o, err := range s.List(t.Context(), "") {
		if err != nil || o.Size > 100 {
			t.Errorf("%s of %d bytes stays, error %v", o.Key, o.Size, err)
		}
	}
}

// A store that supports locks, but does not use them, is tested with a large object.
func TestStoreThatLocksNoObjects(t *testing.T) {
	found, err := run(t, unlocked{openDir(t)})
	if err != nil || found["throughput"] != "ok" {
		t.Errorf("throughput: %q, error %v", found["throughput"], err)
	}
}

// Without conditional puts, a race ends differently each time. The probe reports neither a success nor a failure.
func TestStoreWithoutConditionalPuts(t *testing.T) {
	found, err := run(t, unconditional{openDir(t)})
	if want := "not asked for: skipped, because this check needs"; err != nil || !strings.HasPrefix(found["create race"], want) {
		t.Errorf("create race: %q, error %v; want %q", found["create race"], err, want)
	}
}

type unconditional struct{ storage.Store }

func (unconditional) Probe(context.Context, string) []storage.Finding {
	return []storage.Finding{{Name: "conditional put", Err: errors.New("the server ignores the condition")}}
}

type locked struct{ storage.Store }

func (locked) Probe(context.Context, string) []storage.Finding {
	return []storage.Finding{{Name: "object lock", Asked: true}}
}

func (locked) Lock(context.Context, string) (string, error) { return "until 2030", nil }

type unlocked struct{ storage.Store }

func (unlocked) Lock(context.Context, string) (string, error) { return "", nil }

// slowLink is a store whose uploads advance a clock.
type slowLink struct {
	storage.Store
	bytesPerSecond int64
	elapsed        atomic.Int64 // in nanoseconds
}

func (s *slowLink) Put(ctx context.Context, key string, r io.Reader) error {
	data, err := io.ReadAll(r)
	if err != nil {
		return err
	}

	s.elapsed.Add(int64(len(data)) * int64(time.Second) / s.bytesPerSecond)
	return s.Store.Put(ctx, key, bytes.NewReader(data))
}

func TestTheSpeedOfASlowStoreIsMeasuredInTime(t *testing.T) {
	for bytesPerSecond, want := range map[int64]string{100 << 10: "100 KiB/s up", 256 << 10: "256 KiB/s up", 2 << 20: "2 MiB/s up"} {
		store := &slowLink{Store: openDir(t), bytesPerSecond: bytesPerSecond}

		details := make(map[string]string)
		err := probe.Run(t.Context(), store, probe.Options{
			Now:    func() time.Time { return time.Unix(0, store.elapsed.Load()) },
			Random: bytes.NewReader(make([]byte, 8)),
			Found:  func(f storage.Finding) { details[f.Name] = f.Detail },
		})
		if err != nil {
			t.Fatal(err)
		}

		if !strings.HasPrefix(details["throughput"], want) {
			t.Errorf("throughput is %q, want %q", details["throughput"], want)
		}
		if took := time.Duration(store.elapsed.Load()); took > 25*time.Second {
			t.Errorf("at %s, the test takes %s, want at most 25s", want, took)
		}
	}
}

func TestIndependentRequestsShareTheirRoundTrips(t *testing.T) {
	const most = 21 // one request after the other would need 46

	synctest.Test(t, func(t *testing.T) {
		began := time.Now()
		_, err := run(t, storagetest.Far{Store: openDir(t)})
		expect.NoError(t, err)

		if trips := time.Since(began) / storagetest.RoundTrip; trips > most {
			t.Errorf("waited for %d round trips, want at most %d", trips, most)
		}
	})
}

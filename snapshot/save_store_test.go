package snapshot_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/dbtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
)

// A store can fail at any point of a save. It then lists no backup, and FILE is still kept, because it was
// verified.
func TestFailedStoreListsNothing(t *testing.T) {
	tests := []struct {
		name  string
		fault func(storage.Store) *faulty
		kind  error // nil if the error has no kind
		text  string
		keeps int // objects in the store, none of which is listed
	}{
		{"has an object of that name", func(inner storage.Store) *faulty {
			return &faulty{put: func(ctx context.Context, key string, r io.Reader) error {
				must.Do(inner.Put(ctx, key, strings.NewReader("of somebody else")))
				return inner.Put(ctx, key, r)
			}}
		}, storage.ErrExist, "put prod/c1-", 1},
		{"breaks down in the middle of the manifest", func(inner storage.Store) *faulty {
			return &faulty{put: func(ctx context.Context, key string, r io.Reader) error {
				if isManifest(key) {
					r = breaksAfter(r, 100, errDown)
				}
				return inner.Put(ctx, key, r)
			}}
		}, errDown, "commit backup 20261120T235211Z-r8-", 1},
		{"returns other bytes than it keeps", func(inner storage.Store) *faulty {
			return &faulty{open: func(ctx context.Context, key string) (io.ReadCloser, error) {
				data := must.Get(io.ReadAll(must.Get(inner.Open(ctx, key))))
				return io.NopCloser(bytes.NewReader(flipped(data, len(data)-1))), nil
			}}
		}, fail.ErrVerification, "read back: backup ", 1},
		{"breaks down while it is read back", func(inner storage.Store) *faulty {
			return &faulty{open: func(ctx context.Context, key string) (io.ReadCloser, error) {
				return io.NopCloser(breaksAfter(must.Get(inner.Open(ctx, key)), 100, errDown)), nil
			}}
		}, errDown, "read back: fetch backup ", 1},
	}
	for _, test := range tests {
		for _, destination := range []string{"store", "file and store"} {
			t.Run(test.name+" for "+destination, func(t *testing.T) {
				e := newKubernetes(t)
				s := newSaving(t, newSource(t, e), destination)
				s.through(test.fault(s.catalog.Store))
				saved, err := s.save()
				if err == nil || !strings.Contains(err.Error(), test.text) {
					t.Errorf("error %v does not say %q", err, test.text)
				}
				if test.kind != nil && !errors.Is(err, test.kind) {
					t.Errorf("error %v; want kind %v", err, test.kind)
				}
				if kind := kindOf(err); kind != nil && !errors.Is(test.kind, kind) {
					t.Errorf("error %v; should not have kind %v", err, kind)
				}
				if destination == "store" {
					if saved != nil {
						t.Errorf("saved %+v", saved)
					}
					s.wantUntouched()
				} else {
					wantFileAlone(s, saved, e)
				}
				s.wantNothingListed()
				if files := filesIn(s.storage); len(files) != test.keeps {
					t.Errorf("the store keeps %q", files)
				}
			})
		}
	}
}

// wantFileAlone asserts that FILE was kept and the store has no backup.
func wantFileAlone(s *saving, saved *snapshot.Saved, e *etcd) {
	s.Helper()
	if saved == nil || !saved.File {
		s.Fatalf("got %+v, want FILE to be saved", saved)
	}
	if stored := saved.Stores[0]; stored.Backup != nil || stored.Err == nil {
		s.Fatalf("got %+v from the store, want an error and no backup", stored)
	}
	if got := must.Get(os.ReadFile(s.file())); !bytes.Equal(got, e.Snapshot()) {
		s.Errorf("FILE has %d bytes, want %d", len(got), len(e.Snapshot()))
	}
	s.wantNoTraces()
}

// hangs returns a store whose Put reads nothing and blocks until its context ends.
func hangs(hanging chan<- struct{}) *faulty {
	return &faulty{put: func(ctx context.Context, _ string, _ io.Reader) error {
		close(hanging)
		<-ctx.Done()
		return context.Cause(ctx)
	}}
}

func TestBadStreamIsReportedWhileTheStoreHangs(t *testing.T) {
	e := newKubernetes(t)
	member := newSource(t, e)
	member.snapshot = sends(flipped(e.Snapshot(), 5000))
	s := newSaving(t, member, "file and store")
	s.through(hangs(make(chan struct{})))
	err := s.mustFail("SHA-256 of the stream is ")
	if !errors.Is(err, fail.ErrVerification) {
		t.Errorf("error %v", err)
	}
	s.wantUntouched()
	s.wantEmptyStore()
}

// The member's stream never waits for the store: all of it is spooled before the store reads its first byte.
func TestSlowStoreDoesNotDelayTheStream(t *testing.T) {
	e := newKubernetes(t)
	sent := make(chan struct{})
	member := newSource(t, e)
	member.snapshot = then(e.Snapshot(), func(snapshotStream) error {
		close(sent)
		return nil
	})
	s := newSaving(t, member, "store")
	inner := s.catalog.Store
	s.through(&faulty{put: func(ctx context.Context, key string, r io.Reader) error {
		<-sent
		return inner.Put(ctx, key, r)
	}})
	s.mustSave()
	if backups, _ := list(t, s.catalog); len(backups) != 1 {
		t.Errorf("%d backups", len(backups))
	}
}

// A save, successful or not, does not change existing backups.
func TestSaveKeepsOlderBackups(t *testing.T) {
	e := newKubernetes(t)
	member := newSource(t, e)
	s := newSaving(t, member, "store")
	first := s.mustSave().Stores[0].Backup
	before := map[string][]byte{"db.zst": s.objectOf(first, "db.zst"), "manifest.json": s.objectOf(first, "manifest.json")}

	second := s.mustSave().Stores[0].Backup
	member.snapshot = sends(dbtest.Unseal(e.Snapshot()))
	if err := s.mustFail("cut off"); !errors.Is(err, fail.ErrVerification) {
		t.Errorf("error %v", err)
	}

	for name, want := range before {
		if !bytes.Equal(s.objectOf(first, name), want) {
			t.Errorf("%s of the first backup has changed", name)
		}
	}
	backups, _ := list(t, s.catalog)
	expect.Equal(t, "backups", ids(backups), []string{first.ID, second.ID})
	if got, want := len(filesIn(filepath.Join(s.storage, "prod", first.Cluster.Lineage))), 4; got != want {
		t.Errorf("the lineage has %d objects, want %d", got, want)
	}
}

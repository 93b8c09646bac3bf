package snapshot_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
)

// named is a store with its own name.
type named struct {
	storage.Store
	name string
}

func (n named) String() string { return "memory:" + n.name }

// several is a save into several stores at once. Their names are 0, 1 and so on.
type several struct {
	*saving
	etcd   *etcd
	member *fakeMember
	stores []*memory
}

func newSeveral(t testing.TB, stores int, destination string) *several {
	e := newKubernetes(t)
	member := newSource(t, e)
	s := &several{saving: newSaving(t, member, destination), etcd: e, member: member}
	s.options.Catalogs = nil
	for i := range stores {
		s.stores = append(s.stores, newMemory())
		s.options.Catalogs = append(s.options.Catalogs, &snapshot.Catalog{Cluster: "prod"})
		s.through(i, &faulty{})
	}
	return s
}

// through makes the save use store i with faults.
func (s *several) through(i int, f *faulty) {
	f.Store = s.stores[i]
	s.options.Catalogs[i].Store = named{f, fmt.Sprint(i)}
}

// listed returns the backups that store i lists.
func (s *several) listed(i int) []*snapshot.Backup {
	s.Helper()
	backups, problems := list(s, &snapshot.Catalog{Store: s.stores[i], Cluster: "prod"})
	if len(problems) != 0 {
		s.Errorf("store %d: problems %v", i, problems)
	}
	return backups
}

// wantKept checks that all stores except broken have the complete backup with the same id, and that FILE was
// written if it was requested.
func (s *several) wantKept(saved *snapshot.Saved, broken int) {
	s.Helper()
	if saved == nil || len(saved.Stores) != len(s.stores) {
		s.Fatalf("saved %+v", saved)
	}

	for i, stored := range saved.Stores {
		backups := s.listed(i)
		if i == broken {
			if stored.Backup != nil || stored.Err == nil {
				s.Errorf("broken store %d: got %+v, want an error and no backup", i, stored)
			}
			expect.Equal(s, fmt.Sprintf("backups in broken store %d", i), ids(backups), nil)
			continue
		}

		if stored.Err != nil || stored.Backup == nil {
			s.Errorf("store %d: got %+v, want a backup and no error", i, stored)
			continue
		}
		expect.Equal(s, fmt.Sprintf("backups in store %d", i), ids(backups), []string{stored.Backup.ID})
		if stored.Catalog != s.options.Catalogs[i] {
			s.Errorf("result %d has the catalog %+v, want catalog %d of the options", i, stored.Catalog, i)
		}

		wantChecks(s, snapshot.Checks{stored.Check}, "stored bytes match")
		wantWhole(s, s.stores[i], older{stored.Backup.ID: s.etcd.Snapshot()})
		other := saved.Stores[(broken+1)%len(s.stores)].Backup
		if other == nil {
			s.Fatal("the store after the broken one has no backup")
		}
		expect.Equal(s, fmt.Sprintf("ID in store %d", i), stored.Backup.ID, other.ID)
		expect.Equal(s, fmt.Sprintf("lineage in store %d", i), stored.Backup.Cluster.Lineage, other.Cluster.Lineage)
	}

	if saved.File != (s.options.File != "") {
		s.Errorf("FILE is kept: %t", saved.File)
	}
	if saved.File && !bytes.Equal(must.Get(os.ReadFile(s.file())), s.etcd.Snapshot()) {
		s.Error("FILE differs from the stream")
	}
	if n := s.member.snapshots.Load(); n != 1 {
		s.Errorf("%d streams were opened, want one", n)
	}
	s.wantNoTraces()
}

// withAndWithoutFile runs a test with two and with three stores, with and without FILE.
func withAndWithoutFile(t *testing.T, test func(t *testing.T, stores int, destination string)) {
	for _, stores := range []int{2, 3} {
		for _, destination := range []string{"stores", "file and stores"} {
			t.Run(fmt.Sprintf("%d, %s", stores, destination), func(t *testing.T) { test(t, stores, destination) })
		}
	}
}

func TestSlowStoreDoesNotDelayOthers(t *testing.T) {
	s := newSeveral(t, 2, "file and stores")
	done := make(chan struct{})
	slow, quick := s.stores[0], s.stores[1]
	s.through(0, &faulty{put: func(ctx context.Context, key string, r io.Reader) error {
		<-done
		return slow.Put(ctx, key, r)
	}})
	s.through(1, &faulty{put: func(ctx context.Context, key string, r io.Reader) error {
		if isManifest(key) {
			defer close(done)
		}
		return quick.Put(ctx, key, r)
	}})
	s.wantKept(s.mustSave(), -1)
}

// A store that knows a lineage of the cluster continues it, even if the stores know different ones. The other
// stores get the lineage of the first.
func TestLineageInSeveralStores(t *testing.T) {
	a, b := "c1-aaaaaaaa", "c1-bbbbbbbb"
	for _, test := range []struct {
		name  string
		known []string // for each store, "" for none
		want  []string // "" for a new lineage, which all stores share
	}{
		{"nobody knows it", []string{"", "", ""}, []string{"", "", ""}},
		{"the first one knows it", []string{a, "", ""}, []string{a, a, a}},
		{"the last one knows it", []string{"", "", b}, []string{b, b, b}},
		{"two know different ones", []string{"", a, b}, []string{a, a, b}},
	} {
		t.Run(test.name, func(t *testing.T) {
			s := newSeveral(t, 3, "stores")
			for i, lineage := range test.known {
				if lineage != "" {
					s.stores[i].commit(inLineage(lineage, "20260101T000000Z", raftTerm, raftIndex-1))
				}
			}
			saved := s.mustSave()
			for i, stored := range saved.Stores {
				got, want := stored.Backup.Cluster.Lineage, test.want[i]
				if want == "" {
					want = saved.Stores[0].Backup.Cluster.Lineage
				}
				if got != want || stored.Backup.ID != saved.Stores[0].Backup.ID {
					t.Errorf("store %d: %s/%s, want lineage %s", i, got, stored.Backup.ID, want)
				}
			}
		})
	}
}

func TestBadStreamIsNotStored(t *testing.T) {
	s := newSeveral(t, 3, "file and stores")
	s.member.snapshot = sends(flipped(s.etcd.Snapshot(), 5000))
	err := s.mustFail("SHA-256 of the stream is ")
	if !errors.Is(err, fail.ErrVerification) {
		t.Errorf("error %v", err)
	}
	for i, store := range s.stores {
		if len(store.keys()) != 0 {
			t.Errorf("store %d holds %q", i, store.keys())
		}
	}
	s.wantUntouched()
}

// A store without backups of the cluster gets the lineage that the caller passes. A store that already knows
// a lineage keeps it.
func TestKnownLineage(t *testing.T) {
	s := newSeveral(t, 1, "stores")
	s.options.Lineage = "c1-12345678"
	first := s.mustSave().Stores[0].Backup
	s.options.Lineage = "c1-87654321"
	second := s.mustSave().Stores[0].Backup
	if first.Cluster.Lineage != "c1-12345678" || second.Cluster.Lineage != "c1-12345678" {
		t.Errorf("lineages %s and %s", first.Cluster.Lineage, second.Cluster.Lineage)
	}
}

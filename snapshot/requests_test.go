package snapshot_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"iter"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
)

// metered is a store that counts requests and listed objects. A listing costs a
// request for each 1,000 objects in a bucket, and a system call for each in a directory.
type metered struct {
	storage.Store
	opened, requests, listed atomic.Int64
}

func (m *metered) Open(ctx context.Context, key string) (io.ReadCloser, error) {
	m.opened.Add(1)
	m.requests.Add(1)
	return m.Store.Open(ctx, key)
}

func (m *metered) Delete(ctx context.Context, key string) error {
	m.requests.Add(1)
	return m.Store.Delete(ctx, key)
}

func (m *metered) List(ctx context.Context, prefix string) iter.Seq2[storage.Object, error] {
	m.requests.Add(1)
	return func(yield func(storage.Object, error) bool) {
		for o, err := range m.Store.List(ctx, prefix) {
			m.listed.Add(1)
			if !yield(o, err) {
				return
			}
		}
	}
}

// hourly returns a store with n backups, one an hour up to today.
func hourly(n int) *metered {
	store := newMemory()
	for i := range n {
		store.commitWhole(manifestAt(today.Add(-time.Duration(i) * time.Hour).Format(idTime)))
	}
	return &metered{Store: store}
}

// Resolving a backup reads a few manifests, however many there are.
func TestResolveReadsFewManifests(t *testing.T) {
	store := hourly(500)
	c := &snapshot.Catalog{Store: store, Cluster: "prod"}
	oldest := today.Add(-499 * time.Hour)
	for _, ref := range []string{
		snapshot.Latest, oldest.Format(idTime) + "-r8-beef", oldest.Format(idTime), "@" + oldest.Add(time.Minute).Format(time.RFC3339),
	} {
		store.requests.Store(0)
		if _, err := c.Resolve(t.Context(), ref, nil); err != nil || store.requests.Load() != 2 {
			t.Errorf("%s: %d requests, want a listing and a manifest; error %v", ref, store.requests.Load(), err)
		}
	}

	// With a second lineage: the newest manifest of each.
	older := inLineage("c1-bbbbbbbb", "20250101T000000Z", 1, 1)
	must.Do(store.Put(t.Context(), keyOf(older, "manifest.json"), bytes.NewReader(record(older))))
	store.requests.Store(0)
	if _, err := c.Resolve(t.Context(), snapshot.Latest, answers(clusterID, raftTerm, raftIndex)); err != nil || store.requests.Load() != 3 {
		t.Errorf("several lineages: %d requests, error %v", store.requests.Load(), err)
	}
}

// A save reads the newest manifest of its cluster and its own.
func TestASaveReadsFewManifests(t *testing.T) {
	opened := func(n int) int64 {
		store := hourly(n)
		s := newSaving(t, newSource(t, newKubernetes(t)), "store")
		s.options.Catalogs = []*snapshot.Catalog{{Store: store, Cluster: "prod"}}
		if b := s.mustSave().Stores[0].Backup; b.Cluster.Lineage != life {
			t.Errorf("lineage %s", b.Cluster.Lineage)
		}
		return store.opened.Load()
	}
	if few, many := opened(1), opened(300); few != many {
		t.Errorf("%d objects are read beside 1 backup, %d beside 300", few, many)
	}
}

// A list reads several manifests at the same time, because a remote store is slow.
func TestListReadsSeveralManifestsAtOnce(t *testing.T) {
	var together sync.WaitGroup
	together.Add(4)
	store := january()
	c := &snapshot.Catalog{Cluster: "prod", Store: &faulty{Store: store, open: func(ctx context.Context, key string) (io.ReadCloser, error) {
		together.Done()
		together.Wait() // forever, if they are read one after the other
		return store.Open(ctx, key)
	}}}
	if backups, _ := list(t, c); len(backups) != 4 {
		t.Errorf("%q", ids(backups))
	}
}

// A save that cannot read the newest manifest continues the lineage that the older ones show, or fails.
func TestStoreFailureDoesNotStartANewLineage(t *testing.T) {
	for backups, passes := range map[int]bool{1: false, 3: true} {
		store := hourly(backups)
		s := newSaving(t, newSource(t, newKubernetes(t)), "store")
		s.options.Catalogs = []*snapshot.Catalog{
			{Cluster: "prod", Store: &faulty{Store: store, open: func(ctx context.Context, key string) (io.ReadCloser, error) {
				if strings.Contains(key, today.Format(idTime)+"-r8-beef") {
					return nil, storage.ErrUnavailable
				}
				return store.Open(ctx, key)
			}}},
		}
		saved, err := s.save()
		if (err == nil) != passes {
			t.Fatalf("beside %d backups: got the error %v, want success: %t", backups, err, passes)
		}
		if passes {
			expect.Equal(t, fmt.Sprintf("lineage beside %d backups", backups), saved.Stores[0].Backup.Cluster.Lineage, life)
		}
	}
}

// dirsMetered also lists directories, as the real stores do.
type dirsMetered struct{ *metered }

func (d dirsMetered) ListDir(ctx context.Context, dir string) iter.Seq2[string, error] {
	d.requests.Add(1)
	return storage.ListDir(ctx, d.Store, dir)
}

func TestLineagesElsewhereListsNoObjects(t *testing.T) {
	const others = 50
	store := hourly(3)
	for i := range others {
		m := manifestAt("20260101T000000Z")
		m.Cluster.Name, m.Cluster.Lineage = fmt.Sprint("cluster", i), fmt.Sprintf("c%d-aaaaaaaa", i)
		store.Store.(*memory).commit(m)
	}
	c := &snapshot.Catalog{Store: dirsMetered{store}, Cluster: "prod"}
	found := must.Get(c.LineagesElsewhere(t.Context(), "c1"))
	expect.Equal(t, "lineages", fmt.Sprint(found), "map[cluster1:[c1-aaaaaaaa]]")
	expect.Equal(t, "requests", store.requests.Load(), 1+others)
	expect.Equal(t, "objects listed", store.listed.Load(), 0)
}

package snapshot_test

import (
	"fmt"
	"path"
	"slices"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot"
)

// The cost of a prune grows in proportion to the number of backups.
func TestPruneCostIsLinear(t *testing.T) {
	cost := func(n int) int64 {
		store := hourly(n)
		c := &snapshot.Catalog{Store: store, Cluster: "prod"}
		p := plan(t, c)
		store.requests.Store(0)
		store.listed.Store(0)
		carryOut(t, p)
		if left, _ := list(t, c); len(left) != 1 {
			t.Errorf("%d of %d backups are left", len(left), n)
		}
		return store.requests.Load() + store.listed.Load()
	}
	if few, many := cost(100), cost(200); many > 3*few {
		t.Errorf("%d requests and listed objects for 100 backups, %d for 200", few, many)
	}
}

// Another prune with another policy removes backups that this plan keeps. Each day still keeps its last
// backup.
func TestTwoPrunesLeaveABackupOfEachDay(t *testing.T) {
	store := newMemory()
	for day := 1; day <= 25; day++ {
		for _, hour := range []int{1, 2} {
			store.commitWhole(manifestAt(fmt.Sprintf("202601%02dT%02d0000Z", day, hour)))
		}
	}

	c := &snapshot.Catalog{Store: store, Cluster: "prod"}
	daily := lastOne
	daily.Daily = 25
	p := must.Get(c.PlanPrune(t.Context(), daily, today))

	var removed []string
	err := p.ApplyAll(t.Context(), snapshot.ApplyOptions{Done: func(name string, err error) {
		if err == nil {
			removed = append(removed, name)
		}
		if len(removed) == 3 { // the removals of the 6th have not begun
			must.Do(store.Delete(t.Context(), keyOf(manifestAt("20260106T020000Z"), "manifest.json")))
		}
	}})

	expect.ErrorIs(t, err, snapshot.ErrChanged)
	if len(removed) < 3 || len(removed) == 25 {
		t.Errorf("removed %q, want at least 3 backups but not all 25", removed)
	}
	if !slices.ContainsFunc(store.keys(), func(key string) bool {
		return path.Base(path.Dir(key)) == "20260106T010000Z-r8-beef" && isManifest(key)
	}) {
		t.Errorf("the 6th has no backup any more: %q", store.keys())
	}
}

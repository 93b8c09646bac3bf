package snapshot_test

import (
	"context"
	"errors"
	"fmt"
	"path"
	"reflect"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/retention"
	"github.com/etcdha/etcdha/storage"
)

// lastOne keeps as little as possible.
var lastOne = retention.Policy{Last: 1, Location: time.UTC}

// today is the time of the plans.
var today = must.Get(time.Parse(idTime, "20260201T000000Z"))

// commitWhole writes manifests with their objects.
func (m *memory) commitWhole(manifests ...*snapshot.Manifest) {
	m.commit(manifests...)
	for _, manifest := range manifests {
		m.objects[keyOf(manifest, "db.zst")] = []byte("data of " + manifest.ID)
	}
}

// january has backups of one lineage, from the 1st to the 4th of January.
func january() *memory {
	store := newMemory()
	for day := range 4 {
		store.commitWhole(manifestAt(fmt.Sprintf("2026010%dT000000Z", day+1)))
	}
	return store
}

func plan(t testing.TB, c *snapshot.Catalog) *snapshot.PrunePlan {
	t.Helper()
	p, err := c.PlanPrune(t.Context(), lastOne, today)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// days returns the days of the backups that a plan keeps or removes.
func days(p *snapshot.PrunePlan, kept bool) string {
	var days []string
	for _, d := range p.Decisions {
		if d.Keep == kept {
			days = append(days, d.Backup.ID[6:8])
		}
	}
	return strings.Join(days, " ")
}

func carryOut(t testing.TB, p *snapshot.PrunePlan) {
	t.Helper()
	if err := p.ApplyAll(t.Context(), snapshot.ApplyOptions{}); err != nil {
		t.Error(err)
	}
}

// MayAct is called right before each removal. After an error, nothing more is removed.
func TestPruneStopsWhenMayActFails(t *testing.T) {
	store := january()
	c := &snapshot.Catalog{Store: store, Cluster: "prod"}
	p := plan(t, c)

	passive, asked := errors.New("another one may be active"), 0
	removed, told := 0, 0
	err := p.ApplyAll(t.Context(), snapshot.ApplyOptions{
		MayAct: func() error {
			if asked++; asked > 1 {
				return passive
			}
			return nil
		},
		Done: func(_ string, err error) {
			if told++; err == nil {
				removed++
			}
		},
	})

	expect.ErrorIs(t, err, passive)
	expect.Equal(t, "calls of MayAct", asked, 2)
	expect.Equal(t, "removals that succeeded", removed, 1)
	expect.Equal(t, "removals that were reported", told, 3)
	if left, _ := list(t, c); len(left) != 3 {
		t.Errorf("%d backups are left", len(left))
	}
}

// An upload that the credentials may not abort is neither a failure, nor is it reported as removed.
func TestPruneSkipsAnUploadThatItMayNotAbort(t *testing.T) {
	p := plan(t, &snapshot.Catalog{Store: january(), Cluster: "prod"})
	p.Leftovers = []storage.Leftover{{Name: "upload", Remove: func(context.Context) error { return storage.ErrOptionalRight }}}

	var done []string
	err := p.ApplyAll(t.Context(), snapshot.ApplyOptions{Done: func(name string, _ error) { done = append(done, name) }})
	if err != nil || len(done) != 3 {
		t.Errorf("removed %q: %v", done, err)
	}
}

func TestPruneRemovesWhatThePlanSays(t *testing.T) {
	store := january()
	c := &snapshot.Catalog{Store: store, Cluster: "prod"}

	p := plan(t, c)
	expect.Equal(t, "lineage", p.Lineage, life)
	expect.Equal(t, "days kept", days(p, true), "04")
	expect.Equal(t, "days removed", days(p, false), "03 02 01")
	expect.Equal(t, "other lineages", p.Others, nil)
	expect.Equal(t, "problems", p.Problems, nil)
	expect.Equal(t, "leftovers", p.Leftovers, nil)

	carryOut(t, p)
	newest := manifestAt("20260104T000000Z")
	if want := []string{keyOf(newest, "db.zst"), keyOf(newest, "manifest.json")}; !slices.Equal(store.keys(), want) {
		t.Errorf("left are %q, want %q", store.keys(), want)
	}

	again := plan(t, c)
	if len(again.Remove()) != 0 {
		t.Errorf("a second plan removes %s", days(again, false))
	}
}

// A plan is for one lineage of the cluster. The others are not changed, including their leftovers.
func TestPlanHasOneLineage(t *testing.T) {
	store := january()
	old, future, survivor := "c1-00000000", "c1-ffffffff", "c1-eeeeeeee"
	store.commitWhole(inLineage(old, "20251201T000000Z", 1, 1), inLineage(old, "20251202T000000Z", 1, 2),
		inLineage(old, "20251203T000000Z", 1, 3), inLineage(future, "20270101T000000Z", 1, 1), inLineage(future, "20270102T000000Z", 1, 1))
	emergency := inLineage(survivor, "20260105T000000Z", 1, 1)
	emergency.Kind = snapshot.KindEmergency
	store.commitWhole(emergency)
	store.objects["prod/"+old+"/snapshots/20251204T000000Z-r8-beef/db.zst"] = []byte("never finished")
	before := len(store.objects)

	c := &snapshot.Catalog{Store: store, Cluster: "prod"}
	p := plan(t, c)
	want := []snapshot.OtherLineage{
		{Lineage: old, Backups: 3, Newest: must.Get(time.Parse(idTime, "20251203T000000Z"))},
		{Lineage: survivor, Backups: 1, Newest: emergency.Started},
		{Lineage: future, Backups: 2, Newest: must.Get(time.Parse(idTime, "20270102T000000Z"))},
	}
	expect.Equal(t, "lineage", p.Lineage, life)
	expect.Equal(t, "days removed", days(p, false), "03 02 01")
	expect.Equal(t, "leftovers", p.Leftovers, nil)
	if !reflect.DeepEqual(p.Others, want) {
		t.Errorf("other lineages (-want +got):\n%s", cmp.Diff(want, p.Others))
	}
	carryOut(t, p)
	if len(store.objects) != before-6 {
		t.Errorf("%d objects of %d are left", len(store.objects), before)
	}

	c.Lineage = old // selected by name
	p = plan(t, c)
	expect.Equal(t, "selected lineage", p.Lineage, old)
	expect.Equal(t, "days removed from the selected lineage", days(p, false), "02 01")
	expect.Equal(t, "number of other lineages", len(p.Others), 3)
	expect.Equal(t, "number of leftovers", len(p.Leftovers), 1)
	carryOut(t, p)
	if len(store.objects) != before-6-5 {
		t.Errorf("%d objects of %d are left", len(store.objects), before)
	}
}

func TestAnEmptyStoreHasAnEmptyPlan(t *testing.T) {
	p := plan(t, &snapshot.Catalog{Store: newMemory(), Cluster: "prod"})
	if p.Lineage != "" || len(p.Decisions)+len(p.Others)+len(p.Problems)+len(p.Leftovers) != 0 {
		t.Errorf("plan %+v", p)
	}
}

// If the newest lineage cannot be read, an older one is not treated as the current one. Otherwise, all of its
// backups could be pruned.
func TestUnreadableLineageIsAnError(t *testing.T) {
	store := january()
	newer := inLineage("c1-bbbbbbbb", "20260110T000000Z", 1, 1)
	store.objects[keyOf(newer, "manifest.json")] = sumAdded(`{"format":2`)
	c := &snapshot.Catalog{Store: store, Cluster: "prod"}

	_, err := c.PlanPrune(t.Context(), lastOne, today)
	if !errors.Is(err, snapshot.ErrNewerFormat) || !strings.Contains(err.Error(), "backup "+newer.ID+" of c1-bbbbbbbb cannot be read") {
		t.Errorf("error %v", err)
	}

	c.Lineage = life
	if p := plan(t, c); days(p, false) != "03 02 01" || len(p.Problems) != 1 {
		t.Errorf("the selected lineage: %+v", p)
	}

	c.Lineage = ""
	for name, id := range map[string]string{
		"an older one":            "20251231T000000Z-r8-beef",
		"one dated in the future": "20270101T000000Z-r8-beef",
		"no id":                   "notes",
	} {
		store := january()
		store.objects["prod/c1-bbbbbbbb/snapshots/"+id+"/manifest.json"] = nil
		c.Store = store
		if p := plan(t, c); p.Lineage != life || len(p.Problems) != 1 {
			t.Errorf("%s: plan %+v", name, p)
		}
	}
}

// Unreadable backups are reported, and stay with all their objects.
func TestUnreadableBackupsStay(t *testing.T) {
	second := manifestAt("20260102T000000Z")
	for name, damage := range map[string]func(*memory){
		"manifest":     func(m *memory) { m.objects[keyOf(second, "manifest.json")] = []byte("{") },
		"report":       func(m *memory) { m.objects[keyOf(second, "reports/20260103T000000Z-rehearsal.json")] = []byte("{") },
		"verification": func(m *memory) { m.objects[keyOf(second, "reports/20260103T000000Z-verification.json")] = nil },
		"report of tomorrow": func(m *memory) {
			m.objects[keyOf(second, "reports/20260103T000000Z-verification.json")] = sumAdded(`{"format":2`)
		},
	} {
		t.Run(name, func(t *testing.T) {
			store := january()
			damage(store)
			c := &snapshot.Catalog{Store: store, Cluster: "prod"}
			p := plan(t, c)
			if len(p.Problems) != 1 {
				t.Fatalf("got %d problems, want 1: %+v", len(p.Problems), p.Problems)
			}
			if got := p.Problems[0]; got.ID != second.ID || got.Lineage != life {
				t.Fatalf("got a problem with %s/%s, want %s/%s", got.Lineage, got.ID, life, second.ID)
			}
			if removed, kept := days(p, false), days(p, true); removed != "03 01" || kept != "04" {
				t.Fatalf("the plan removes the days %q and keeps %q, want 03 01 and 04", removed, kept)
			}
			carryOut(t, p)
			if store.objects[keyOf(second, "db.zst")] == nil || len(store.objects) < 4 {
				t.Errorf("left are %q", store.keys())
			}
		})
	}
}

func TestTheManifestIsDeletedFirst(t *testing.T) {
	store := inMemory(t, newVault(t, true).store)
	c := &snapshot.Catalog{Store: store, Cluster: "prod"}
	backups, _ := list(t, c)
	must.Do(c.Release(t.Context(), backups[0], snapshot.Hold{Time: start}))

	var deleted []string
	c.Store = &faulty{Store: store, del: func(ctx context.Context, key string) error {
		deleted = append(deleted, path.Base(key))
		return store.Delete(ctx, key)
	}}

	p := must.Get(c.PlanPrune(t.Context(), lastOne, later(10)))
	carryOut(t, p)

	expect.Equal(t, "number of backups to remove", len(p.Remove()), 1)
	if len(deleted) < 2 {
		t.Fatalf("deleted %q, want at least two objects", deleted)
	}
	expect.Equal(t, "first objects deleted", deleted[:2], []string{"manifest.json", "db.zst.age"})
	if left := len(store.keys()); left != 6 {
		t.Errorf("left are %q", store.keys())
	}
}

// Two prunes can apply the same plan at the same time, without errors.
func TestTwoPrunersAtOnce(t *testing.T) {
	store, all := takeBackups(t, 6).copied(t)
	c := &snapshot.Catalog{Store: store, Cluster: "prod"}
	p := must.Get(c.PlanPrune(t.Context(), lastOne, later(30)))
	var pruners sync.WaitGroup
	for range 2 {
		pruners.Go(func() { carryOut(t, p) })
	}
	pruners.Wait()
	wantWhole(t, store, all, p.Decisions[0].Backup.ID)
	if backups, problems := list(t, c); len(backups) != 1 || len(problems) != 0 {
		t.Errorf("%q are left, problems %v", ids(backups), problems)
	}
	for o, err := range store.List(t.Context(), "") {
		if err != nil || !strings.Contains(o.Key, p.Decisions[0].Backup.ID) {
			t.Errorf("left is %s, %v", o.Key, err)
		}
	}
}

func TestAPlanOfAStoreThatFails(t *testing.T) {
	store := january()
	for name, f := range map[string]*faulty{
		"to list": {Store: store, list: errDown},
		"to open": brokenAt(store, "manifest.json", fmt.Errorf("%w: %w", storage.ErrUnavailable, errDown)),
	} {
		if p, err := (&snapshot.Catalog{Store: f, Cluster: "prod"}).PlanPrune(t.Context(), lastOne, today); !errors.Is(err, errDown) || p != nil {
			t.Errorf("%s: %+v, error %v", name, p, err)
		}
	}

	c := &snapshot.Catalog{Store: store, Cluster: "prod"}
	p := plan(t, c)
	c.Store = &faulty{Store: store, list: errDown}
	if err := apply(t.Context(), p, p.Remove()[0]); !errors.Is(err, errDown) || errors.Is(err, fail.ErrVerification) {
		t.Errorf("remove: %v", err)
	}
	if len(store.objects) != 8 {
		t.Errorf("left are %q", store.keys())
	}
}

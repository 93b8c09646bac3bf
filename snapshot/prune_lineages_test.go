package snapshot_test

import (
	"bytes"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/snapshot/retention"
	"github.com/etcdha/etcdha/storage/seal"
)

// restored is the store of a cluster with backups of 1 to 4 January and a change log, which was then restored. The new lineage has
// a verified backup of 20 January.
type restored struct {
	*memory
	catalog   *snapshot.Catalog
	policy    retention.Policy
	successor *snapshot.Manifest
	backups   []*snapshot.Backup
}

func newRestored(t *testing.T) *restored {
	r := &restored{memory: january(), policy: lastOne, successor: manifestAt("20260120T000000Z")}
	r.catalog = &snapshot.Catalog{Store: r.memory, Cluster: "prod"}
	r.successor.Cluster.Lineage, r.policy.Lineages = "c1-bbbbbbbb", 14*24*time.Hour
	r.commitWhole(r.successor)
	r.backups, _ = list(t, r.catalog)
	must.Do(r.catalog.AddReport(t.Context(), r.backups[4], proven))
	r.capture(t, r.backups[3].Finished)
	return r
}

func (r *restored) capture(t *testing.T, at time.Time) {
	log := &changelog.Log{Store: r.memory, Cluster: "prod", Lineage: life}
	s := &changelog.Segment{Header: changelog.Header{First: 9, Last: 8, Since: at, Until: at}}
	must.Do(log.Append(t.Context(), must.Get(log.Index(t.Context())).End, s, seal.Options{}, nil))
}

// left returns what the earlier lineage has: "log", and the days of its backups.
func (r *restored) left() string {
	var names []string
	for _, key := range r.keys() {
		if id, ok := strings.CutPrefix(key, "prod/"+life+"/snapshots/"); ok {
			names = append(names, id[6:8])
		} else if strings.HasPrefix(key, "prod/"+life+"/log/") {
			names = append(names, "log")
		}
	}
	return strings.Join(slices.Compact(names), " ")
}

const wholeLineage = "log 01 02 03 04"

func TestEarlierLineagesExpire(t *testing.T) {
	for name, c := range map[string]struct {
		change func(*restored)
		left   string
	}{
		"expired":              {func(*restored) {}, ""},
		"no rule":              {func(r *restored) { r.policy.Lineages = 0 }, wholeLineage},
		"before allBefore":     {func(r *restored) { r.policy.AllBefore = r.backups[1].Started }, wholeLineage},
		"after allBefore":      {func(r *restored) { r.policy.AllBefore = r.backups[0].Started }, ""},
		"no other rule":        {func(r *restored) { r.policy.Last = 0 }, wholeLineage},
		"old only from today":  {func(r *restored) { r.policy.Lineages = 20 * 24 * time.Hour }, wholeLineage},
		"a lineage is named":   {func(r *restored) { r.catalog.Lineage = r.successor.Cluster.Lineage }, wholeLineage},
		"recent changes":       {func(r *restored) { r.capture(t, r.successor.Started) }, wholeLineage},
		"unproven successor":   {func(r *restored) { delete(r.objects, r.key(t, "20261120T235211Z-verification.json")) }, wholeLineage},
		"suspicious successor": {func(r *restored) { r.successor.Suspicious = "empty"; r.commit(r.successor) }, wholeLineage},
		"unreadable manifest":  {func(r *restored) { r.objects[keyOf(r.backups[3].Manifest, "manifest.json")] = nil }, wholeLineage},
		"damaged changes":      {func(r *restored) { r.objects[r.key(t, "000000000001")] = nil }, wholeLineage},
		"held": {func(r *restored) {
			must.Do(r.catalog.Hold(t.Context(), r.backups[1], snapshot.Hold{Time: start}, bytes.NewReader([]byte{1, 2})))
		}, "log 02"},
	} {
		r := newRestored(t)
		c.change(r)
		carryOut(t, must.Get(r.catalog.PlanPrune(t.Context(), r.policy, today)))
		if r.left() != c.left || r.objects[keyOf(r.successor, "db.zst")] == nil {
			t.Errorf("%s: %q is left, want %q: %q", name, r.left(), c.left, r.keys())
		}
	}
}

func TestNoLineageExpiresAfterItsSuccessorIsGone(t *testing.T) {
	r := newRestored(t)
	p := must.Get(r.catalog.PlanPrune(t.Context(), r.policy, today))
	delete(r.objects, keyOf(r.successor, "manifest.json"))
	if err := p.ApplyAll(t.Context(), snapshot.ApplyOptions{}); !errors.Is(err, snapshot.ErrChanged) || r.left() != wholeLineage {
		t.Errorf("%q is left: %v", r.left(), err)
	}
}

func TestALateHoldKeepsTheChanges(t *testing.T) {
	r := newRestored(t)
	p := must.Get(r.catalog.PlanPrune(t.Context(), r.policy, today))
	must.Do(r.catalog.Hold(t.Context(), r.backups[1], snapshot.Hold{Time: start}, bytes.NewReader([]byte{1, 2})))
	if err := p.ApplyAll(t.Context(), snapshot.ApplyOptions{}); !errors.Is(err, snapshot.ErrChanged) || r.left() != wholeLineage {
		t.Errorf("%q is left: %v", r.left(), err)
	}
}

func TestInterruptedExpiryIsContinued(t *testing.T) {
	for steps := range 5 {
		r, ended, asked := newRestored(t), errors.New("the term has ended"), 0
		err := must.Get(r.catalog.PlanPrune(t.Context(), r.policy, today)).ApplyAll(t.Context(), snapshot.ApplyOptions{MayAct: func() error {
			if asked++; asked > steps {
				return ended
			}
			return nil
		}})
		carryOut(t, must.Get(r.catalog.PlanPrune(t.Context(), r.policy, today)))
		if !errors.Is(err, ended) || r.left() != "" {
			t.Errorf("after %d steps and another prune, %q is left: %v", steps, r.left(), err)
		}
	}
}

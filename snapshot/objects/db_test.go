package objects_test

import (
	"bytes"
	"fmt"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"

	"github.com/etcdha/etcdha/internal/testing/dbtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/snapshot/objects"
)

// open returns the db of a snapshot.
func open(t testing.TB, m *dbtest.DB) *dbfile.File {
	snapshot := m.Snapshot()
	db, err := dbfile.Open(bytes.NewReader(snapshot), int64(len(snapshot)))
	expect.NoError(t, err)
	return db
}

// At every revision that a snapshot has, the counts are those of the keys that etcd had then.
func TestCountAtEveryRevision(t *testing.T) {
	m := dbtest.New(t)
	rng := rand.New(rand.NewPCG(18, 1))
	live := map[string]bool{}
	want := map[int64]map[string]int{}
	record := func() {
		counts := map[string]int{}
		for key := range live {
			if strings.HasPrefix(key, "pods/") || strings.HasPrefix(key, "services/specs/") {
				counts[strings.Replace(key[:strings.LastIndex(key, "/")], "services/specs", "services", 1)]++
			}
		}
		want[m.KV.Rev()] = counts
	}

	compacted := int64(1)
	for i := range 400 {
		key := fmt.Sprintf("%s/ns%d/%d", []string{"pods", "services/specs", "ranges/a"}[rng.IntN(3)], rng.IntN(2), rng.IntN(9))
		if rng.IntN(3) == 0 {
			m.Delete("/registry/" + key)
			delete(live, key)
		} else {
			m.Put("/registry/"+key, "")
			live[key] = true
		}
		record()
		if i == 200 {
			m.Compact(m.KV.Rev())
			compacted = m.KV.Rev()
		}
	}

	db := open(t, m)
	for revision := compacted; revision <= m.KV.Rev(); revision++ {
		counts, err := objects.Count(t.Context(), db, "/registry", revision)
		expect.NoError(t, err)
		got := map[string]int{}
		for id, n := range counts {
			got[id.Resource+"/"+id.Namespace] = n
		}
		if fmt.Sprint(got) != fmt.Sprint(want[revision]) {
			t.Fatalf("revision %d: %v, want %v", revision, got, want[revision])
		}
	}

	newest, err := objects.Count(t.Context(), db, "/registry", 0)
	expect.NoError(t, err)
	if len(newest) != len(want[m.KV.Rev()]) {
		t.Errorf("the newest revision has %v", newest)
	}

	for _, revision := range []int64{-1, compacted - 1, m.KV.Rev() + 1} {
		if _, err := objects.Count(t.Context(), db, "/registry", revision); err == nil {
			t.Errorf("revision %d can be counted", revision)
		}
	}
}

func leaseAt(t testing.TB, at time.Time) string {
	l := coordinationv1.Lease{Spec: coordinationv1.LeaseSpec{RenewTime: &metav1.MicroTime{Time: at}}}
	raw, err := l.Marshal()
	expect.NoError(t, err)
	value, err := (&runtime.Unknown{TypeMeta: runtime.TypeMeta{APIVersion: "coordination.k8s.io/v1", Kind: "Lease"}, Raw: raw}).Marshal()
	expect.NoError(t, err)
	return "k8s\x00" + string(value)
}

// Two nodes renew their leases every ten seconds. The clock of a third one is an hour ahead, and an application has a lease
// with a time of long ago.
func TestTimesComeFromLeases(t *testing.T) {
	m := dbtest.New(t)
	start := time.Date(2026, 11, 20, 2, 0, 0, 0, time.UTC)
	written := map[int64]time.Time{}
	m.Put("/registry/leases/shop/leader", leaseAt(t, start.AddDate(-1, 0, 0)))
	for second := range 120 {
		now := start.Add(time.Duration(second) * time.Second)
		written[m.Put("/registry/configmaps/shop/settings", now.String())] = now
		switch second % 10 {
		case 0:
			m.Put("/registry/leases/kube-node-lease/a", leaseAt(t, now))
		case 3:
			m.Put("/registry/leases/kube-node-lease/b", leaseAt(t, now))
		case 5:
			m.Put("/registry/leases/kube-node-lease/wrong", leaseAt(t, now.Add(time.Hour)))
		case 7:
			m.Put("/registry/leases/shop/leader", leaseAt(t, start.AddDate(-1, 0, 0)))
		}
	}

	timeline, err := objects.ReadTimeline(t.Context(), open(t, m), nil)
	expect.NoError(t, err)
	for revision, at := range written {
		if at.Sub(start) > 110*time.Second {
			continue // after the last lease but one, the wrong clock cannot be recognized
		}
		from, to := timeline.Time(revision)
		if at != start && from.After(at) {
			t.Errorf("revision %d: the period begins at %s, want %s or earlier", revision, from, at)
		}
		if to.Before(at) {
			t.Errorf("revision %d: the period ends at %s, want %s or later", revision, to, at)
		}
		if !from.IsZero() && to.Sub(from) > 7*time.Second {
			t.Errorf("revision %d: the period lasts %s, want at most 7s", revision, to.Sub(from))
		}

		known, ok := timeline.Revision(at)
		if !ok && at != start {
			t.Errorf("at %s: no revision is known, want about %d", at, revision)
		}
		if known > revision+1 {
			t.Errorf("at %s: got revision %d, want at most %d", at, known, revision+1)
		}
		if ok && revision-known > 12 {
			t.Errorf("at %s: got revision %d, want at least %d", at, known, revision-12)
		}
	}

	if revision, ok := timeline.Revision(start.Add(-time.Second)); ok {
		t.Errorf("revision %d is older than the history", revision)
	}
	if _, err := objects.ReadTimeline(t.Context(), open(t, dbtest.New(t)), nil); err == nil {
		t.Error("a db without leases has times")
	}
}

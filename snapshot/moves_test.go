package snapshot_test

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/seal"
)

func atAddress(m *snapshot.Manifest, address rune) *snapshot.Manifest {
	if address != '?' {
		m.Origin = &snapshot.Origin{Since: m.Started, ClientURLs: map[string][]string{"1": {fmt.Sprintf("https://%c:2379", address)}}}
	}
	return m
}

// moving returns a store with a backup for each letter, from the 1st of January on. The letter is its address; ? is not known.
func moving(addresses string, change func(day int, m *snapshot.Manifest)) *memory {
	store := newMemory()
	for i, address := range addresses {
		m := atAddress(manifestAt(fmt.Sprintf("202601%02dT000000Z", i+1)), address)
		if change != nil {
			change(i+1, m)
		}
		store.commitWhole(m)
	}
	return store
}

func inJanuary(day int) time.Time { return time.Date(2026, 1, day, 0, 0, 0, 0, time.UTC) }

func TestAMoveNamesTheAddressThatChanged(t *testing.T) {
	with := func(urls ...string) *snapshot.Manifest {
		m := manifestAt("20260101T000000Z")
		m.Origin = &snapshot.Origin{ClientURLs: map[string][]string{m.Member.ID: urls[:1], "other": urls[1:]}}
		return m
	}
	for end, later := range map[string]*snapshot.Manifest{
		" at a": with("c", "b"), " at a, with a member at b": with("a", "c"), " at a, with fewer addresses": with("a", "b", "c"),
	} {
		if got := with("a", "b").WriterBefore(later); !strings.HasSuffix(got, end) {
			t.Errorf("%q does not end with %q", got, end)
		}
	}
}

func TestTheSuspiciousBackupsOfBothMachinesAreNamed(t *testing.T) {
	catalog := &snapshot.Catalog{Cluster: "prod", Store: moving("aab", func(day int, m *snapshot.Manifest) {
		if day > 1 {
			m.Suspicious, m.Cluster.Lineage = "empty", fmt.Sprintf("%s-%08d", m.Cluster.ID, day)
		}
	})}
	trusted := must1(catalog.Find(t.Context(), snapshot.Search{Ref: snapshot.Latest, AnyLineage: true})).Backup
	named := catalog.BeforeMoves(t.Context(), must1(catalog.Index(t.Context())), trusted)
	if trusted.Started.Day() != 1 || len(named) != 2 {
		t.Errorf("beside %s, %d backups are named", trusted.ID, len(named))
	}
}

func TestTheLastBackupBeforeAMoveStays(t *testing.T) {
	suspicious := func(day int, m *snapshot.Manifest) {
		if day == 2 {
			m.Suspicious = "empty"
		}
	}
	for _, c := range []struct {
		addresses string
		change    func(int, *snapshot.Manifest)
		day       int
		kept      string
	}{
		{"aaaa", nil, 10, "04"},
		{"aabbcc", nil, 10, "06 04 02"},
		{"aabbaa", nil, 10, "06 04 02"},
		{"aa?a", nil, 10, "04"},
		{"aa?bb", nil, 10, "05 02"},
		{"aabbcc", nil, 32, "06 04 02"},
		{"aabbcc", nil, 33, "06 04"},
		{"aabb", suspicious, 10, "04 02 01"},
	} {
		catalog := &snapshot.Catalog{Store: moving(c.addresses, c.change), Cluster: "prod"}
		p := must1(catalog.PlanPrune(t.Context(), lastOne, inJanuary(c.day)))
		if got := days(p, true); got != c.kept {
			t.Errorf("%s on day %d: %s stay, want %s", c.addresses, c.day, got, c.kept)
		}
		carryOut(t, p)
		if again := must1(catalog.PlanPrune(t.Context(), lastOne, inJanuary(c.day))); len(again.Remove()) > 0 {
			t.Errorf("%s on day %d: a second prune removes %s", c.addresses, c.day, days(again, false))
		}
	}
}

func TestChangesAfterTheLastBackupBeforeAMoveStay(t *testing.T) {
	store := moving("abbb", func(day int, m *snapshot.Manifest) { m.Revision = int64(10 * day) })
	log := &changelog.Log{Store: store, Cluster: "prod", Lineage: life}
	for day := 1; day <= 4; day++ {
		h := changelog.Header{First: int64(10*day + 1), Last: int64(10 * day), Since: inJanuary(day), Until: inJanuary(day)}
		must(log.Append(t.Context(), must1(log.Index(t.Context())).End, &changelog.Segment{Header: h}, seal.Options{}, nil))
	}
	catalog, policy := &snapshot.Catalog{Store: store, Cluster: "prod"}, lastOne
	policy.Last = 2
	if p := must1(catalog.PlanPrune(t.Context(), policy, inJanuary(10))); p.Changes != nil {
		t.Errorf("%s goes", p.Changes.Name)
	}
	if p := must1(catalog.PlanPrune(t.Context(), policy, inJanuary(40))); p.Changes == nil {
		t.Error("all changes stay after a month")
	}
}

func TestAnExpiredLineageKeepsItsLastBackupAfterAMove(t *testing.T) {
	r := newRestored(t)
	for _, b := range r.backups[:4] {
		r.commit(atAddress(b.Manifest, 'a'))
	}
	r.commit(atAddress(r.successor, 'b'))
	p := must1(r.catalog.PlanPrune(t.Context(), r.policy, inJanuary(21)))
	carryOut(t, p)
	if r.left() != "log 04" || !strings.Contains(p.Others[0].Reason, "addresses changed") {
		t.Errorf("%q is left: %+v", r.left(), p.Others)
	}
	if carryOut(t, must1(r.catalog.PlanPrune(t.Context(), r.policy, inJanuary(40)))); r.left() != "" {
		t.Errorf("%q is left after a month", r.left())
	}
}

// The cluster was restored on a host whose clock is behind, so its lineage looks like the earlier one.
func TestALineageWithASlowClockDoesNotExpire(t *testing.T) {
	r := newRestored(t)
	newest := r.backups[3].Manifest
	newest.Origin = &snapshot.Origin{Ahead: map[string]time.Time{r.successor.Cluster.Lineage: r.successor.Started}}
	r.commit(newest)
	if carryOut(t, must1(r.catalog.PlanPrune(t.Context(), r.policy, today))); r.left() != wholeLineage {
		t.Errorf("%q is left", r.left())
	}
}

func TestTheHighestRevisionStays(t *testing.T) {
	store := moving("aaaa", func(day int, m *snapshot.Manifest) { m.Revision = []int64{30, 40, 10, 20}[day-1] })
	if got := days(plan(t, &snapshot.Catalog{Store: store, Cluster: "prod"}), true); got != "04 02" {
		t.Errorf("%s stay", got)
	}
}

func TestAFailedBackupReplacesNoOther(t *testing.T) {
	for kept, store := range map[string]*memory{
		"04 02 01": moving("aaaa", func(day int, m *snapshot.Manifest) { m.Revision = []int64{30, 40, 10, 20}[day-1] }),
		"05 02 01": moving("aabbb", nil),
	} {
		catalog := &snapshot.Catalog{Store: store, Cluster: "prod"}
		backups, _ := list(t, catalog)
		failed := proven
		failed.Checks = snapshot.Checks{{Name: snapshot.RungDigest, Verdict: snapshot.Mismatch}}
		must(catalog.AddReport(t.Context(), backups[1], failed))
		if got := days(must1(catalog.PlanPrune(t.Context(), lastOne, inJanuary(10))), true); got != kept {
			t.Errorf("%s stay, want %s", got, kept)
		}
	}
}

// The copy saved first, so only an older backup shows that the younger lineage is the original.
func TestASilentOriginalIsAwaitedIfTheStoreFails(t *testing.T) {
	store := moving("abbbbbbbbbbb", func(_ int, m *snapshot.Manifest) { m.Origin.Since = inJanuary(1) })
	original := atAddress(manifestAt("20260103T120000Z"), 'a')
	original.Cluster.Lineage, original.Origin.Replaces = "c1-bbbbbbbb", life
	store.commitWhole(original)
	for _, s := range []storage.Store{store, silentBelow{store, "prod/" + life + "/snapshots/20260101"}} {
		_, err := (&snapshot.Catalog{Store: s, Cluster: "prod"}).Resolve(t.Context(), snapshot.Latest, nil)
		if _, asks := errors.AsType[*snapshot.LineagesError](err); !asks {
			t.Errorf("latest does not ask in a %T: %v", s, err)
		}
	}
}

func TestAMoveIsFoundInAStoreThatNobodyPrunes(t *testing.T) {
	const backups, moved = 8000, 1234
	store, want := newMemory(), ""
	var newest *snapshot.Manifest
	for i := range backups {
		address := 'a'
		if i > moved {
			address = 'b'
		}
		newest = atAddress(manifestAt(inJanuary(1).Add(time.Duration(i)*5*time.Minute).Format(idTime)), address)
		store.commit(newest)
		if i == moved {
			want = newest.ID
		}
	}
	counted := &metered{Store: store}
	c := &snapshot.Catalog{Store: counted, Cluster: "prod"}
	last := c.BeforeMoves(t.Context(), must1(c.Index(t.Context())), &snapshot.Backup{Manifest: newest})
	if len(last) != 1 || last[0].ID != want || counted.opened.Load() > 200 {
		t.Errorf("found %v in %d manifests, want %s", last, counted.opened.Load(), want)
	}
}

package snapshot_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/must"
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

// withMembers sets the members of a backup from a list such as "1=a 2=b,localhost".
func withMembers(m *snapshot.Manifest, members string) *snapshot.Manifest {
	m.Origin = &snapshot.Origin{Since: m.Started, ClientURLs: make(map[string][]string)}
	for member := range strings.FieldsSeq(members) {
		id, hosts, _ := strings.Cut(member, "=")
		for host := range strings.SplitSeq(hosts, ",") {
			m.Origin.ClientURLs[id] = append(m.Origin.ClientURLs[id], "https://"+host)
		}
	}
	return m
}

// storeOfMembers returns a store with a backup for each list of members, from the 1st of January on.
func storeOfMembers(members ...string) *memory {
	return moving(strings.Repeat("?", len(members)), func(day int, m *snapshot.Manifest) {
		withMembers(m, members[day-1]).Origin.Since = inJanuary(1)
	})
}

// namedDays returns the days of the backups that a restore of latest names because of a move.
func namedDays(t *testing.T, c *snapshot.Catalog) string {
	latest := must.Get(c.Find(t.Context(), snapshot.Search{Ref: snapshot.Latest, AnyLineage: true})).Backup

	var named []string
	for _, b := range c.BeforeMoves(t.Context(), must.Get(c.Index(t.Context())), latest) {
		named = append(named, b.Started.Format("02"))
	}
	return strings.Join(named, " ")
}

func TestWhatCountsAsAMove(t *testing.T) {
	for name, c := range map[string]struct {
		before, after string
		isMove        bool
	}{
		"an added member":              {"1=a", "1=a 2=b", false},
		"a replaced member":            {"1=a 2=b", "1=a 3=c", false},
		"new ids":                      {"1=a", "2=b", false},
		"one new address of two":       {"1=a 2=b", "1=a 2=c", false},
		"one new network of two":       {"1=a,b", "1=a,c", false},
		"unknown addresses":            {"", "1=a", false},
		"only loopback":                {"1=127.0.0.1", "1=127.0.0.1 2=127.0.0.1", false},
		"an address beside loopback":   {"1=localhost", "1=localhost,a", false},
		"a new name at one IP address": {"1=192.0.2.1,a", "1=192.0.2.1,b", false},
		"an IP address beside a name":  {"1=a", "1=a,192.0.2.1", false},
		"a copy that keeps its name":   {"1=192.0.2.1,a", "1=192.0.2.9,a", true},
		"a copy":                       {"1=a 2=b", "1=c 2=d", true},
		"a copy of one member":         {"1=a 2=b", "1=c", true},
		"a copy with a new member":     {"1=a", "1=b 2=a", true},
		"a copy that keeps loopback":   {"1=a,[::1] 2=localhost", "1=b,[::1] 2=localhost", true},
		"a copy on another port here":  {"1=localhost:1", "1=localhost:2", true},
	} {
		before, after := withMembers(new(snapshot.Manifest), c.before), withMembers(new(snapshot.Manifest), c.after)
		if before.HasOtherAddresses(after) != c.isMove || after.HasOtherAddresses(before) != c.isMove {
			t.Errorf("%s: want a move: %t", name, c.isMove)
		}
	}
}

func TestChangesOfMembersNeitherMakeNorHideAMove(t *testing.T) {
	for name, c := range map[string]struct {
		members     []string
		kept, named string
	}{
		"replaced one by one":   {[]string{"1=a 2=b", "1=a 2=b 3=c", "2=b 3=c", "3=c 4=d"}, "04", ""},
		"replaced at once":      {[]string{"1=a", "2=b"}, "02", ""},
		"moved, then grown":     {[]string{"1=a", "1=b", "1=b 2=c"}, "03 01", "01"},
		"moved, then replaced":  {[]string{"1=a", "1=b", "1=b 2=c", "2=c", "2=c"}, "05 03 01", "01"},
		"two members that move": {[]string{"1=a", "1=b", "2=c", "2=d"}, "04 03 02 01", "03 01"},
	} {
		catalog := &snapshot.Catalog{Store: storeOfMembers(c.members...), Cluster: "prod"}
		for day := 10; day <= 11; day++ {
			p := must.Get(catalog.PlanPrune(t.Context(), lastOne, inJanuary(day)))
			carryOut(t, p)

			if kept, named := days(p, true), namedDays(t, catalog); kept != c.kept || named != c.named {
				t.Errorf("%s, on day %d: %q stay and %q are named, want %q and %q", name, day, kept, named, c.kept, c.named)
			}
		}
	}
}

// On the second day, a member saves from an empty disk.
func TestTheBackupOfAWipedMemberIsNotOffered(t *testing.T) {
	for last, want := range map[string]string{"1=a 2=b": "", "1=c 2=d": "01"} {
		store := moving("???", func(day int, m *snapshot.Manifest) {
			withMembers(m, []string{"1=a 2=b", "1=a", last}[day-1]).KubeSystem = day != 2
			m.Events = new(int64)
			if day == 2 {
				m.Suspicious, m.Cluster.Lineage = "empty", "c1-bbbbbbbb"
			}
		})

		if got := namedDays(t, &snapshot.Catalog{Store: store, Cluster: "prod"}); got != want {
			t.Errorf("with %s in the end, %q are named, want %q", last, got, want)
		}
	}
}

// The copy saved first. Then the original gained a member, and the copy replaced its only one.
func TestASilentOriginalIsAwaitedAfterChangesOfMembers(t *testing.T) {
	store := storeOfMembers(append([]string{"1=a", "1=b"}, slices.Repeat([]string{"3=d"}, 10)...)...)
	original := withMembers(manifestAt("20260103T120000Z"), "1=a 2=c")
	original.Cluster.Lineage, original.Origin.Replaces = "c1-bbbbbbbb", life
	store.commitWhole(original)

	_, err := (&snapshot.Catalog{Store: store, Cluster: "prod"}).Resolve(t.Context(), snapshot.Latest, nil)
	if !strings.Contains(fail.Hint(err).Text, "snapshot accept") {
		t.Errorf("latest should ask, and name snapshot accept: %v", err)
	}
}

func TestTheSuspiciousBackupsOfBothMachinesAreNamed(t *testing.T) {
	catalog := &snapshot.Catalog{Cluster: "prod", Store: moving("aab", func(day int, m *snapshot.Manifest) {
		if day > 1 {
			m.Suspicious, m.Cluster.Lineage = "empty", fmt.Sprintf("%s-%08d", m.Cluster.ID, day)
		}
	})}
	trusted := must.Get(catalog.Find(t.Context(), snapshot.Search{Ref: snapshot.Latest, AnyLineage: true})).Backup
	named := catalog.BeforeMoves(t.Context(), must.Get(catalog.Index(t.Context())), trusted)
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
		p := must.Get(catalog.PlanPrune(t.Context(), lastOne, inJanuary(c.day)))
		if got := days(p, true); got != c.kept {
			t.Errorf("%s on day %d: %s stay, want %s", c.addresses, c.day, got, c.kept)
		}
		carryOut(t, p)
		if again := must.Get(catalog.PlanPrune(t.Context(), lastOne, inJanuary(c.day))); len(again.Remove()) > 0 {
			t.Errorf("%s on day %d: a second prune removes %s", c.addresses, c.day, days(again, false))
		}
	}
}

func TestTheLastBackupBeforeAMoveHoldsNoChanges(t *testing.T) {
	store := moving("abbb", func(day int, m *snapshot.Manifest) { m.Revision = int64(10 * day) })
	log := &changelog.Log{Store: store, Cluster: "prod", Lineage: life}
	for day := 1; day <= 4; day++ {
		h := changelog.Header{First: int64(10*day + 1), Last: int64(10 * day), Since: inJanuary(day), Until: inJanuary(day)}
		must.Do(log.Append(t.Context(), must.Get(log.Index(t.Context())).End, &changelog.Segment{Header: h}, seal.Options{}, nil))
	}
	catalog, policy := &snapshot.Catalog{Store: store, Cluster: "prod"}, lastOne
	policy.SetMoments(0)
	for _, policy.Last = range []int{1, 2} {
		got := must.Get(catalog.PlanPrune(t.Context(), policy, inJanuary(10))).Changes
		afterAMonth := must.Get(catalog.PlanPrune(t.Context(), policy, inJanuary(40))).Changes
		if got == nil || got.Name != afterAMonth.Name {
			t.Errorf("with the last %d, %v goes, want %s", policy.Last, got, afterAMonth.Name)
		}
	}
}

func TestAnExpiredLineageKeepsItsLastBackupAfterAMove(t *testing.T) {
	r := newRestored(t)
	for _, b := range r.backups[:4] {
		r.commit(atAddress(b.Manifest, 'a'))
	}
	r.commit(atAddress(r.successor, 'b'))
	p := must.Get(r.catalog.PlanPrune(t.Context(), r.policy, inJanuary(21)))
	carryOut(t, p)
	if r.left() != "04" || !strings.Contains(p.Others[0].Reason, "addresses changed") {
		t.Errorf("%q is left: %+v", r.left(), p.Others)
	}
	if carryOut(t, must.Get(r.catalog.PlanPrune(t.Context(), r.policy, inJanuary(40)))); r.left() != "" {
		t.Errorf("%q is left after a month", r.left())
	}
}

// The cluster was restored on a host whose clock is behind, so its lineage looks like the earlier one.
func TestALineageWithASlowClockDoesNotExpire(t *testing.T) {
	r := newRestored(t)
	newest := r.backups[3].Manifest
	newest.Origin = &snapshot.Origin{Ahead: map[string]time.Time{r.successor.Cluster.Lineage: r.successor.Started}}
	r.commit(newest)
	if carryOut(t, must.Get(r.catalog.PlanPrune(t.Context(), r.policy, today))); r.left() != wholeLineage {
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
		must.Do(catalog.AddReport(t.Context(), backups[1], failed))
		if got := days(must.Get(catalog.PlanPrune(t.Context(), lastOne, inJanuary(10))), true); got != kept {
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
	last := c.BeforeMoves(t.Context(), must.Get(c.Index(t.Context())), &snapshot.Backup{Manifest: newest})

	if len(last) != 1 || last[0].ID != want {
		t.Errorf("found %v, want only %s", last, want)
	}
	if opened := counted.opened.Load(); opened > 200 {
		t.Errorf("opened %d manifests, want at most 200", opened)
	}
}

package snapshot_test

import (
	"bytes"
	"errors"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// A new backup has 4 keys of Kubernetes, revision 8 and raft index 1000. It is compared with the one before.
func TestSuspiciousBackups(t *testing.T) {
	const founded, continued = 5000, 500 // raft index before
	kubernetes := dbfile.Values{Protobuf: 400}
	tests := []struct {
		name       string
		index      uint64
		revision   int64
		keys       int64
		events     *int64
		values     dbfile.Values
		suspicious bool
	}{
		{"founded on an empty disk", founded, 48213, 31204, new(int64(0)), kubernetes, true},
		{"the same, with backups of an earlier version", founded, 48213, 31204, nil, kubernetes, true},
		{"restored, with a bumped revision", founded, 7, 4, new(int64(0)), kubernetes, false},
		{"restored for Kubernetes, to before most objects were made", founded, 8 - 500_000_000, 300, new(int64(0)), kubernetes, false},
		{"restored from the snapshot of another cluster", founded, 7, 300, new(int64(0)), dbfile.Values{}, true},
		{"had nothing to lose", founded, 20, 0, new(int64(0)), dbfile.Values{}, false},
		{"most objects were deleted", continued, 7, 300, new(int64(0)), kubernetes, true},
		{"most events have expired", continued, 7, 300, new(int64(295)), kubernetes, false},
		{"a small cluster", continued, 7, 50, new(int64(0)), kubernetes, false},
		{"a queue that was worked off", continued, 7, 300, new(int64(0)), dbfile.Values{Other: 300}, false},
		{"an upgrade of etcdha", continued, 7, 300, nil, kubernetes, false},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			s := newSaving(t, newSource(t, newKubernetes(t)), "store")
			store := newMemory()
			before := inLineage(life, "20261101T000000Z", 1, test.index)
			before.Revision, before.TotalKeys, before.Events, before.Values = test.revision, test.keys, test.events, test.values
			store.commit(before)
			s.options.Catalogs = []*snapshot.Catalog{{Store: store, Cluster: "prod"}}
			b := s.mustSave().Stores[0].Backup
			if (b.Cluster.Lineage == life) != (test.index == continued) {
				t.Errorf("it is in lineage %s", b.Cluster.Lineage)
			}
			if b.Trusted() == test.suspicious {
				t.Errorf("suspicious: %q", b.Suspicious)
			}
			if test.revision == 48213 && b.Suspicious != "has 4 keys and revision 8; "+before.ID+" had 31,204 and revision 48,213" {
				t.Errorf("the reason is %q", b.Suspicious)
			}
		})
	}
}

// The only good backup is dated in the future. The wiped etcd has its old cluster id, or a new one.
func TestSaveAndListCompareWithTheSameBackup(t *testing.T) {
	for _, lineage := range []string{life, "d2-aaaaaaaa"} {
		good := inLineage(lineage, "20360101T000000Z", 1, 5000)
		good.Cluster.ID, _, _ = strings.Cut(lineage, "-")
		good.Revision, good.TotalKeys, good.Values = 5000, 900, dbfile.Values{Protobuf: 900}
		store := newMemory()
		store.commit(good)

		s := newSaving(t, newSource(t, newKubernetes(t)), "store")
		c := &snapshot.Catalog{Store: store, Cluster: "prod", Now: s.options.Now}
		s.options.Catalogs = []*snapshot.Catalog{c}

		for range 2 {
			saved := s.mustSave().Stores[0]
			if saved.Backup.Trusted() || !saved.Backup.HasLostKubernetes(saved.Trusted) {
				t.Fatalf("%s: the save finds no loss", lineage)
			}

			backups, _ := list(t, c)
			b := c.NewestSuspicious(backups)
			if b == nil || !b.HasLostKubernetes(must.Get(c.LastTrusted(t.Context(), b))) {
				t.Errorf("%s: the list finds no loss", lineage)
			}
		}
	}
}

func TestOnlyKubeSystemWasDeleted(t *testing.T) {
	before := inLineage(life, "20261101T000000Z", 1, 500)
	before.Revision, before.TotalKeys, before.Values, before.KubeSystem = 7, 5, dbfile.Values{Protobuf: 5}, true
	store := newMemory()
	store.commit(before)

	s := newSaving(t, newSource(t, newKubernetes(t)), "store")
	s.options.Catalogs = []*snapshot.Catalog{{Store: store, Cluster: "prod"}}
	saved := s.mustSave().Stores[0]

	b := saved.Backup
	expect.Contains(t, b.Suspicious, "lacks the namespace kube-system of backup "+before.ID)
	if !b.HasLostKubernetes(saved.Trusted) || b.WasBootstrappedSince(saved.Trusted) {
		t.Error("want a loss of data without a new bootstrap")
	}
}

// lost returns a cluster that had 900 keys at revision 5000, lost its disks, and was backed up again three times.
func lost() *snapshot.Catalog {
	store := newMemory()
	good := inLineage("c1-aaaaaaaa", "20260102T000000Z", 7, 5000)
	good.Revision, good.TotalKeys = 5000, 900
	store.commit(inLineage("c1-00000000", "20260101T000000Z", 9, 9000), good)
	for i, day := range []string{"20260103T000000Z", "20260104T000000Z", "20260105T000000Z"} {
		empty := inLineage("c1-bbbbbbbb", day, 2, uint64(200+100*i))
		empty.Suspicious = "has 8 keys"
		store.commit(empty)
	}
	return &snapshot.Catalog{Store: store, Cluster: "prod"}
}

func idOf(day string) string { return manifestAt(day + "T000000Z").ID }

// After a loss of all data, latest is the last good backup, whatever the live cluster is.
func TestLatestAfterALoss(t *testing.T) {
	c := lost()
	var log bytes.Buffer
	c.Log = slog.New(slog.NewTextHandler(&log, nil))
	live := answers(clusterID, 2, 450) // the empty cluster

	b, err := c.Resolve(t.Context(), snapshot.Latest, live)
	if err != nil || b.ID != idOf("20260102") {
		t.Fatalf("%v, error %v", b, err)
	}
	text := log.String()
	if !strings.Contains(text, "suspicious=3 newest="+idOf("20260105")) || !strings.Contains(text, "etcdha snapshot accept") {
		t.Errorf("log: %s", text)
	}

	if b, err := c.Resolve(t.Context(), idOf("20260104"), live); err != nil || b.Trusted() {
		t.Errorf("an id finds %v, error %v", b, err)
	}
	moment := time.Date(2026, 1, 1, 12, 0, 0, 0, time.UTC)
	if b, err := c.ResolveTime(t.Context(), moment, live); err != nil || b.ID != idOf("20260102") {
		t.Errorf("the backup of a moment is %v, error %v", b, err)
	}

	c.Lineage = "c1-bbbbbbbb"
	_, err = c.Resolve(t.Context(), snapshot.Latest, nil)
	if !errors.Is(err, fail.ErrUsage) || !strings.Contains(fail.Hint(err).Text, "etcdha snapshot accept "+idOf("20260105")) {
		t.Errorf("of the new lineage: error %v, hint %q", err, fail.Hint(err))
	}
}

// When members with the data are back, their backups continue the lineage from before.
func TestLineageContinuesWhenLostMembersReturn(t *testing.T) {
	c := lost()
	good := must.Get(c.Resolve(t.Context(), idOf("20260102"), nil))
	for want, live := range map[bool]uint64{true: 5100, false: 450} {
		if same, err := c.SameLife(t.Context(), good, answers(clusterID, 7, live)(t.Context())); err != nil || same != want {
			t.Errorf("at raft index %d: %t, error %v", live, same, err)
		}
	}
}

// A cluster that nobody has accepted stays suspicious, also after it has more revisions than the one before.
func TestHigherRevisionDoesNotClearSuspicion(t *testing.T) {
	s := newSaving(t, newSource(t, newKubernetes(t)), "store")
	store := newMemory()
	good, empty := inLineage(life, "20261101T000000Z", 1, 400), inLineage("c1-bbbbbbbb", "20261102T000000Z", 1, 300)
	good.Revision, good.TotalKeys, empty.Revision, empty.Suspicious = 7, 4, 6, "has 2 keys"
	store.commit(good, empty)
	s.options.Catalogs = []*snapshot.Catalog{{Store: store, Cluster: "prod"}}
	b := s.mustSave().Stores[0].Backup
	if b.Cluster.Lineage != "c1-bbbbbbbb" || b.Trusted() {
		t.Errorf("it is in lineage %s, suspicious: %q", b.Cluster.Lineage, b.Suspicious)
	}
	store.objects[keyOf(b.Manifest, "manifest.json")] = []byte("damaged")
	if b := s.mustSave().Stores[0].Backup; b.Cluster.Lineage == "c1-bbbbbbbb" || b.Trusted() {
		t.Errorf("after a damaged one: it is in lineage %s, suspicious: %q", b.Cluster.Lineage, b.Suspicious)
	}
}

// An emergency backup has the data of its lineage, and is never marked. It makes no suspicious lineage count.
func TestEmergencyAfterALoss(t *testing.T) {
	c := lost()
	emergency := inLineage("c1-bbbbbbbb", "20260106T000000Z", 2, 500)
	emergency.Kind = snapshot.KindEmergency
	c.Store.(*memory).commit(emergency)
	if b, err := c.Resolve(t.Context(), snapshot.Latest, answers(clusterID, 2, 600)); err != nil || b.ID != idOf("20260102") {
		t.Errorf("%v, error %v", b, err)
	}
}

// The runbook of a lost cluster would restore the empty one.
func TestRunbookAfterALoss(t *testing.T) {
	c := lost()
	backups, _ := list(t, c)
	for _, b := range backups {
		must.Do(c.AddRunbook(t.Context(), b, []byte("BACKUP="+b.ID)))
	}
	if book, err := c.Runbook(t.Context()); err != nil || string(book) != "BACKUP="+idOf("20260102") {
		t.Errorf("%q, error %v", book, err)
	}
}

func TestAccept(t *testing.T) {
	c := lost()
	b := must.Get(c.Resolve(t.Context(), idOf("20260104"), nil))
	random := rand.NewChaCha8([32]byte{1})
	accept := func() []string {
		return must.Get(c.Accept(t.Context(), b, snapshot.Hold{Time: start, Reason: "a new beginning"}, random))
	}

	if got := accept(); !slices.Equal(got, []string{idOf("20260104"), idOf("20260105")}) {
		t.Errorf("accepted: %v", got)
	}
	if got := accept(); len(got) > 0 {
		t.Errorf("accepted again: %v", got)
	}

	// A copy keeps it, and it holds nothing.
	to := newMemory()
	backups, _ := list(t, c)
	for _, b := range backups {
		if b.Held() || b.Trusted() != (b.ID != idOf("20260103")) {
			t.Errorf("%s: held %t, trusted %t", b.ID, b.Held(), b.Trusted())
		}
	}

	to.commit(b.Manifest)
	to.objects[keyOf(b.Manifest, b.Stored.Name)] = make([]byte, b.Stored.Size)
	must.Get(c.Copy(t.Context(), must.Get(c.Resolve(t.Context(), b.ID, nil)), to, snapshot.CopyOptions{}))
	copied := must.Get((&snapshot.Catalog{Store: to, Cluster: "prod"}).Resolve(t.Context(), snapshot.Latest, nil))
	if copied.ID != b.ID {
		t.Errorf("the latest copy is %s", copied.ID)
	}
	if latest := must.Get(c.Resolve(t.Context(), snapshot.Latest, answers(clusterID, 2, 450))); latest.ID != idOf("20260105") {
		t.Errorf("latest is %s", latest.ID)
	}
}

// Retention does not touch the backups from before the loss. Within a lineage, as after a large deletion, trusted and
// suspicious backups are kept by the same rules, and do not push each other out.
func TestRetentionAfterALoss(t *testing.T) {
	c := lost()
	for i, suspicious := range []string{"", "", "has 8 keys", "has 8 keys"} {
		b := inLineage("c1-bbbbbbbb", time.Date(2026, 1, 6+i, 0, 0, 0, 0, time.UTC).Format(idTime), 2, uint64(600+i))
		b.Suspicious = suspicious
		c.Store.(*memory).commitWhole(b)
	}
	p := plan(t, c)
	if got := days(p, true); p.Lineage != "c1-bbbbbbbb" || got != "09 07" {
		t.Errorf("of lineage %s, the backups of these days stay: %s", p.Lineage, got)
	}
	carryOut(t, p)
	if got := days(plan(t, c), true); got != "09 07" {
		t.Errorf("after the prune, the backups of these days stay: %s", got)
	}
}

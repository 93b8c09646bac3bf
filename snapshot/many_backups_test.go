package snapshot_test

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/retention"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/storagetest"
)

// hourlyStore holds verified, hourly backups of a cluster that writes and compacts at random.
type hourlyStore struct {
	*memory
	manifests []*snapshot.Manifest
	now       time.Time
}

func newHourlyStore(random *rand.Rand, backups int) *hourlyStore {
	s := &hourlyStore{memory: newMemory(), now: time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)}
	s.modified = make(map[string]time.Time)

	var revision, compacted int64 = 2, 0
	for i := range backups {
		m := manifestAt(s.now.Format(idTime))
		m.Started = m.Started.Add(time.Duration(random.IntN(1000)) * time.Millisecond)
		m.ID = fmt.Sprintf("%s-r%d-%04x", s.now.Format(idTime), revision, i)

		revision += random.Int64N(2) // a write between the status and the snapshot
		if random.IntN(3) == 0 {
			compacted += random.Int64N(revision - compacted + 1)
		}
		m.Revision = revision
		m.CompactRevision = compacted
		if random.IntN(20) == 0 {
			m.Kind = snapshot.KindEmergency
		}

		s.add(m)
		revision += random.Int64N(2) * random.Int64N(10)
		s.now = s.now.Add(time.Hour)
	}
	return s
}

func (s *hourlyStore) add(m *snapshot.Manifest) {
	name := "reports/" + m.Finished.Format(idTime) + "-verification.json"
	checks := snapshot.Checks{{Name: snapshot.RungStructure, Verdict: snapshot.Match}}
	s.objects[keyOf(m, name)] = record(snapshot.Report{
		Format: 1, Backup: m.ID, Kind: snapshot.ReportVerification, Name: name, Time: m.Finished, Passed: true, Checks: checks,
	})
	s.objects[keyOf(m, m.Stored.Name)] = make([]byte, m.Stored.Size)
	s.commit(m)

	s.modified[keyOf(m, name)] = m.Finished
	s.modified[keyOf(m, "manifest.json")] = m.Finished
	s.manifests = append(s.manifests, m)
}

// counted returns a new catalog of the store, and the counter of its requests.
func (s *hourlyStore) counted() (*snapshot.Catalog, *storagetest.Faulty) {
	requests := storagetest.NewFaulty(s.memory)
	return &snapshot.Catalog{Store: requests, Cluster: "prod", Lineage: life, Now: func() time.Time { return s.now }}, requests
}

// writeBundle writes the store's first bundle, and returns its key.
func (s *hourlyStore) writeBundle(t *testing.T) string {
	c, _ := s.counted()
	must.Get(c.RenewBundle(t.Context(), s.now))

	key := s.key(t, s.now.Format(idTime)+".tar.zst")
	s.modified[key] = s.now
	return key
}

// describe returns all that a list shows: the manifests, the latest reports and the problems.
func describe(t *testing.T, c *snapshot.Catalog) (lines []string) {
	backups, problems, err := c.List(t.Context())
	must.Do(err)

	for _, b := range backups {
		r, err := c.LatestReport(t.Context(), b, snapshot.ReportVerification)
		lines = append(lines, fmt.Sprintf("%s %s %v", record(b.Manifest), record(struct{ Report any }{r}), err))
	}
	for _, p := range problems {
		lines = append(lines, fmt.Sprintln(p))
	}
	return lines
}

func TestAListTakesTheRecordsFromTheBundle(t *testing.T) {
	s := newHourlyStore(rand.New(rand.NewPCG(1, 1)), 300)
	s.writeBundle(t)

	c, requests := s.counted()
	expect.Equal(t, "backups", len(describe(t, c)), 300)
	expect.Equal(t, "objects read: the bundle, and two records of the two newest backups", requests.Count(storagetest.Open), 5)
}

func TestAStaleOrDamagedBundleChangesNoList(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	s := newHourlyStore(random, 40)
	key := s.writeBundle(t)
	packed := s.objects[key]

	for round := range 30 {
		m := s.manifests[random.IntN(len(s.manifests))]
		switch round % 4 {
		case 0:
			delete(s.objects, keyOf(m, "manifest.json"))
		case 1:
			s.objects[keyOf(m, "manifest.json")] = []byte("{}")
		case 2:
			s.objects[keyOf(m, "reports/"+s.now.Format(idTime)+"-verification.json")] = []byte("{}")
		case 3:
			s.now = s.now.Add(time.Hour)
			s.add(manifestAt(s.now.Format(idTime)))
		}

		c, _ := s.counted()
		delete(s.objects, key)
		want := describe(t, c)

		flipped := bytes.Clone(packed)
		flipped[random.IntN(len(packed))] ^= 1 << random.IntN(8)
		for name, content := range map[string][]byte{"stale": packed, "flipped": flipped, "cut": packed[:random.IntN(len(packed))]} {
			s.objects[key] = content
			if diff := cmp.Diff(want, describe(t, c)); diff != "" {
				t.Fatalf("round %d, %s bundle (-without +with):\n%s", round, name, diff)
			}
		}
	}
}

func TestANewBundleReadsOnlyTheNewRecords(t *testing.T) {
	s := newHourlyStore(rand.New(rand.NewPCG(1, 3)), 100)
	old := s.writeBundle(t)

	for range 8 {
		s.now = s.now.Add(time.Hour)
		s.add(manifestAt(s.now.Format(idTime)))
	}

	c, requests := s.counted()
	obsolete := must.Get(c.RenewBundle(t.Context(), s.now))
	expect.Equal(t, "objects read: the old bundle and the new records", requests.Count(storagetest.Open), 1+16)
	if len(obsolete) != 1 || obsolete[0].Key != old {
		t.Errorf("got the obsolete bundles %v, want %s", obsolete, old)
	}
}

// The bundle still has intact copies of records that have rotted without a change of their size or time.
func TestAPruneTrustsNoCopyInTheBundle(t *testing.T) {
	s := newHourlyStore(rand.New(rand.NewPCG(1, 4)), 40)
	s.writeBundle(t)
	for _, m := range s.manifests[10:] {
		s.objects[keyOf(m, "manifest.json")][20] ^= 1
	}

	c, _ := s.counted()
	c.ListOnce()
	describe(t, c)

	plan := must.Get(c.PlanPrune(t.Context(), retention.Policy{Last: 10, Location: time.UTC}, s.now))
	expect.Equal(t, "unreadable backups", len(plan.Problems), 30)
	expect.Equal(t, "removals", len(plan.Remove()), 0)
}

func TestACommandListsOnce(t *testing.T) {
	s := newHourlyStore(rand.New(rand.NewPCG(1, 5)), 10)
	c, requests := s.counted()
	c.ListOnce()

	b := must.Get(c.Resolve(t.Context(), snapshot.Latest, nil))
	copied := *c
	must.Get(copied.ResolveRevision(t.Context(), b.Revision, nil))
	describe(t, c)
	expect.Equal(t, "listings", requests.Count(storagetest.List), 1)

	must.Do(c.Hold(t.Context(), b, snapshot.Hold{Time: s.now}, strings.NewReader("random")))
	expect.Equal(t, "held after the catalog's own write", must.Get(c.Resolve(t.Context(), b.ID, nil)).Held(), true)
}

// The oracle reads all manifests.
func TestASearchByIDsFindsWhatAllManifestsShow(t *testing.T) {
	for seed := range uint64(4) {
		random := rand.New(rand.NewPCG(2, seed))
		s := newHourlyStore(random, 60)
		c, _ := s.counted()
		all, _, err := c.Line(t.Context(), nil)
		must.Do(err)

		firstID := func(matches func(*snapshot.Backup) bool) string {
			if i := slices.IndexFunc(all, matches); i >= 0 {
				return all[i].ID
			}
			return ""
		}

		for revision := range all[len(all)-1].Revision + 2 {
			want := firstID(func(b *snapshot.Backup) bool { return b.Period().First <= revision && revision <= b.Revision })
			b, _ := c.ResolveRevision(t.Context(), revision, nil)
			expect.Equal(t, fmt.Sprintf("seed %d: the backup of revision %d", seed, revision), idOrNone(b), want)
		}

		for _, m := range s.manifests {
			at := m.Started.Add(time.Duration(random.IntN(3)-1) * time.Millisecond)
			want := firstID(func(b *snapshot.Backup) bool { return !b.Started.Before(at) })
			b, _ := c.ResolveTime(t.Context(), at, nil)
			expect.Equal(t, fmt.Sprintf("seed %d: the backup at %s", seed, at), idOrNone(b), want)
		}
	}
}

func idOrNone(b *snapshot.Backup) string {
	if b == nil {
		return ""
	}
	return b.ID
}

func TestASearchInTimeReadsFewManifests(t *testing.T) {
	s := newHourlyStore(rand.New(rand.NewPCG(1, 6)), 500)
	middle := s.manifests[250]

	for name, search := range map[string]func(c *snapshot.Catalog){
		"revision": func(c *snapshot.Catalog) { must.Get(c.ResolveRevision(t.Context(), middle.Revision, nil)) },
		"time":     func(c *snapshot.Catalog) { must.Get(c.ResolveTime(t.Context(), middle.Started, nil)) },
		"since": func(c *snapshot.Catalog) {
			_, _, err := c.ResolveSince(t.Context(), s.now.Add(-5*time.Hour), nil)
			must.Do(err)
		},
	} {
		c, requests := s.counted()
		search(c)
		if got := requests.Count(storagetest.Open); got > 10 {
			t.Errorf("by %s: read %d objects, want at most 10", name, got)
		}
	}
}

// The clock is synthetic: each read takes one second, so the seconds count the round trips in a row.
func TestRecordsAreReadManyAtATime(t *testing.T) {
	s := newHourlyStore(rand.New(rand.NewPCG(1, 7)), 2*storage.ParallelReads)
	synctest.Test(t, func(t *testing.T) {
		var mu sync.Mutex
		rounds := make(map[time.Time]bool)
		slow := &faulty{Store: s.memory, open: func(ctx context.Context, key string) (io.ReadCloser, error) {
			at := <-time.After(time.Second)
			mu.Lock()
			rounds[at] = true
			mu.Unlock()
			return s.Open(ctx, key)
		}}

		c := &snapshot.Catalog{Store: slow, Cluster: "prod"}
		must.Get(c.PlanPrune(t.Context(), retention.Policy{Last: 1, Location: time.UTC}, s.now))
		expect.Equal(t, "round trips for the manifests and the reports", len(rounds), 4)
	})
}

func TestASaveHoldsOnlyTheRecentBackups(t *testing.T) {
	s := newHourlyStore(rand.New(rand.NewPCG(1, 8)), 1200)
	rehearsed := s.manifests[100]
	s.objects[keyOf(rehearsed, "reports/20260101T000000Z-rehearsal.json")] = nil

	c, _ := s.counted()
	c.ListsRecent = true
	listed := must.Get(c.Index(t.Context()))
	expect.Equal(t, "backups", len(listed), 1002)
	expect.Equal(t, "the first", listed[0].ID, s.manifests[0].ID)
	expect.Equal(t, "the rehearsed", listed[1].ID, rehearsed.ID)
	expect.Equal(t, "the newest", listed[1001].ID, s.manifests[1199].ID)
}

func TestASaveSeesTheLastTrustedBackupHoweverOld(t *testing.T) {
	s := newHourlyStore(rand.New(rand.NewPCG(1, 9)), 1200)
	trusted := s.manifests[50]
	trusted.Kind = snapshot.KindOrdinary
	for _, m := range s.manifests[51:] {
		m.Suspicious = "has 1 key"
	}
	s.commit(s.manifests...)

	c, _ := s.counted()
	c.ListsRecent = true
	got := must.Get(c.LastTrusted(t.Context(), &snapshot.Backup{Manifest: s.manifests[1199]}))
	expect.Equal(t, "the last trusted backup", got.ID, trusted.ID)
}

// A backup counts as present only if a copy would add nothing and report nothing.
func TestOneListingShowsWhichCopiesAreComplete(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 10))
	s := newHourlyStore(random, 60)
	to := newMemory()
	isWhole := make(map[string]bool)
	for _, m := range s.manifests {
		isWhole[m.ID] = true
	}

	for _, key := range s.keys() {
		id := strings.Split(key, "/")[3]
		switch fate := random.IntN(12); {
		case fate == 0:
			isWhole[id] = false
		case fate == 1 && path.Base(path.Dir(key)) != "reports":
			to.objects[key] = s.objects[key][1:]
			isWhole[id] = false
		case fate == 2 && isManifest(key):
			to.objects[key] = bytes.ToUpper(s.objects[key])
			isWhole[id] = false
		default:
			to.objects[key] = s.objects[key]
		}
	}

	c, _ := s.counted()
	backups, _, err := c.List(t.Context())
	must.Do(err)

	requests := storagetest.NewFaulty(to)
	for i, isPresent := range must.Get(c.FindCopies(t.Context(), backups, requests, snapshot.CopyOptions{})) {
		expect.Equal(t, backups[i].ID+" is present", isPresent, isWhole[backups[i].ID])
	}
	expect.Equal(t, "listings of the target", requests.Count(storagetest.List), 1)
}

package snapshot_test

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/snapshot/retention"
	"github.com/etcdha/etcdha/storage/seal"
)

// generatedRevisions is the length of a generated history. Its cluster writes one revision every three hours, for ten days.
const generatedRevisions = 80

func timeOfRevision(revision int64) time.Time {
	return today.Add(time.Duration(revision-generatedRevisions-1) * 3 * time.Hour)
}

// generatedStore has backups at random revisions, and a change log with random holes.
type generatedStore struct {
	*testing.T
	catalog *snapshot.Catalog
	log     *changelog.Log
}

// generateStore returns a store whose changes are captured from the given revision on.
func generateStore(t *testing.T, rng *rand.Rand, capturedFrom int64) generatedStore {
	store := newMemory()
	g := generatedStore{t, &snapshot.Catalog{Store: store, Cluster: "prod"}, &changelog.Log{Store: store, Cluster: "prod", Lineage: life}}
	backupOdds, holeOdds := 1+rng.IntN(12), 5+rng.IntN(100)

	for revision := int64(1); revision <= generatedRevisions; revision++ {
		at := timeOfRevision(revision)
		if revision >= capturedFrom && rng.IntN(holeOdds) > 0 {
			s := &changelog.Segment{Header: changelog.Header{First: revision, Last: revision, Since: at, Until: at}}
			must.Do(g.log.Append(t.Context(), must.Get(g.log.Index(t.Context())).End, s, seal.Options{}, nil))
		}

		if revision == 1 || rng.IntN(backupOdds) == 0 {
			m := manifestAt(at.Add(time.Minute).Format(idTime))
			m.ID = fmt.Sprintf("%s-r%d-beef", m.Started.Format(idTime), revision)
			m.Revision, m.IsForChange = revision, rng.IntN(8) == 0
			store.commitWhole(m)
		}
	}
	return g
}

func generatePolicy(rng *rand.Rand) retention.Policy {
	return retention.Policy{Last: 1 + rng.IntN(3), Daily: rng.IntN(3), Location: time.UTC}
}

// content returns the revisions of the backups, and those of the captured changes.
func (g generatedStore) content() (backups, changes []int64) {
	all, _ := list(g.T, g.catalog)
	for _, b := range all {
		backups = append(backups, b.Revision)
	}
	for _, span := range must.Get(g.log.Index(g.Context())).Spans {
		for revision := span.First; revision <= span.Last; revision++ {
			changes = append(changes, revision)
		}
	}
	return backups, changes
}

// replayable returns the revisions that replaying captured changes on a backup can reach.
func (g generatedStore) replayable() (reached []int64) {
	backups, changes := g.content()
	for _, revision := range changes {
		if slices.Contains(backups, revision-1) || slices.Contains(reached, revision-1) {
			reached = append(reached, revision)
		}
	}
	return reached
}

func (g generatedStore) prune(policy retention.Policy) {
	carryOut(g.T, must.Get(g.catalog.PlanPrune(g.Context(), policy, today)))
}

func TestDefaultRulesKeepThreeDaysOfMoments(t *testing.T) {
	shortened := 0
	for seed := range uint64(100) {
		rng := rand.New(rand.NewPCG(seed, 1))
		g, policy := generateStore(t, rng, rng.Int64N(generatedRevisions)), generatePolicy(rng)
		before := g.replayable()

		g.prune(policy)
		g.prune(policy)

		after := g.replayable()
		for _, revision := range before {
			if isRecent := today.Sub(timeOfRevision(revision)) <= 72*time.Hour; isRecent && !slices.Contains(after, revision) {
				t.Fatalf("seed %d: revision %d is lost: %v became %v", seed, revision, before, after)
			}
		}
		if len(after) < len(before) {
			shortened++
		}
	}

	if shortened < 20 {
		t.Errorf("prune removed older moments in only %d stores", shortened)
	}
}

func TestDefaultMomentsKeepNoBackupWithoutChanges(t *testing.T) {
	for seed := range uint64(50) {
		rng := rand.New(rand.NewPCG(seed, 2))
		g, policy := generateStore(t, rng, generatedRevisions+1), generatePolicy(rng)
		g.prune(policy)

		policy.SetMoments(0)
		if extra := must.Get(g.catalog.PlanPrune(t.Context(), policy, today)).Remove(); len(extra) > 0 {
			t.Fatalf("seed %d: the default has kept %s", seed, extra[0].Backup.ID)
		}
	}
}

func TestNothingFromBeforeAllBeforeIsPruned(t *testing.T) {
	for seed := range uint64(100) {
		rng := rand.New(rand.NewPCG(seed, 3))
		g, policy := generateStore(t, rng, rng.Int64N(generatedRevisions)), generatePolicy(rng)
		first := 2 + rng.Int64N(generatedRevisions/2) // the first revision that the rules apply to
		policy.AllBefore = timeOfRevision(first)
		earlier := func() string {
			backups, changes := g.content()
			isLater := func(revision int64) bool { return revision >= first }
			return fmt.Sprint(slices.DeleteFunc(backups, isLater), slices.DeleteFunc(changes, isLater))
		}

		before := earlier()
		g.prune(policy)
		if after := earlier(); after != before {
			t.Fatalf("seed %d: the earlier backups and changes %s became %s", seed, before, after)
		}
	}
}

// Backups from before the capture began do not make the change log grow forever.
func TestAllBeforeDoesNotKeepLaterChanges(t *testing.T) {
	g := generateStore(t, rand.New(rand.NewPCG(1, 4)), 10)
	policy := lastOne
	policy.AllBefore = timeOfRevision(10)
	g.prune(policy)

	if _, changes := g.content(); changes[0] < 30 {
		t.Errorf("the changes %v are left, want those of about three days", changes)
	}
}

package membership_test

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
)

// withRevisions gives each member of a cluster its own revision.
type withRevisions struct {
	*membershiptest.Cluster
	revisions []int64 // in the order of the endpoints
}

func (c withRevisions) Status(ctx context.Context, endpoint string) (membership.Status, error) {
	s, err := c.Cluster.Status(ctx, endpoint)
	s.Revision = c.revisions[slices.Index(c.Endpoints(), endpoint)]
	return s, err
}

// For every way in which three or five voters can have four revisions, the remedy replaces exactly the members that differ from
// a majority. It advises a restore only if no majority has data.
func TestTheMajorityDecidesAboutDivergedMembers(t *testing.T) {
	choices := []int64{1, 22, 62, 1_000_000_022}

	for _, description := range []string{"m1 leader\nm2\nm3", "m1\nm2 leader\nm3\nm4\nm5"} {
		c := membershiptest.New(t, description)
		voters := len(c.Endpoints())

		for code := range 1 << (2 * voters) {
			revisions := make([]int64, voters)
			counts := make(map[int64]int)
			for i := range revisions {
				revisions[i] = choices[code>>(2*i)&3]
				counts[revisions[i]]++
			}
			if len(counts) == 1 {
				continue
			}

			o, err := membership.Observe(t.Context(), withRevisions{c, revisions}, lookAt(c))
			if err != nil {
				t.Fatal(err)
			}
			remedy := membership.Findings(o)[0].Remedy.Text

			hasMajority := slices.ContainsFunc(revisions, func(r int64) bool { return r > 1 && 2*counts[r] > voters })
			if restores := strings.Contains(remedy, "restore it on all members"); restores == hasMajority {
				t.Fatalf("revisions %v: advises a restore: %t\n%s", revisions, restores, remedy)
			}
			for i, revision := range revisions {
				want := hasMajority && 2*counts[revision] < voters
				if got := strings.Contains(remedy, fmt.Sprintf("member replace m%d ", i+1)); got != want {
					t.Fatalf("revisions %v: replaces m%d: %t, want %t\n%s", revisions, i+1, got, want, remedy)
				}
			}
		}
	}
}

// cachingHashes is a cluster that has stayed at the revision of its last compaction. One member has restarted since. The others
// answer from their cache, unless they are asked for revision 0.
type cachingHashes struct{ *membershiptest.Cluster }

func (c cachingHashes) Hash(ctx context.Context, endpoint string, revision int64) (membership.Hash, error) {
	h, err := c.Cluster.Hash(ctx, endpoint, revision)
	if revision == 0 || endpoint == c.Endpoints()[0] {
		h.CompactRevision = h.Revision
		h.Hash++
	}
	return h, err
}

func TestCachedHashesAreCompared(t *testing.T) {
	c := membershiptest.New(t, "m1 leader\nm2\nm3")
	o, err := membership.Observe(t.Context(), c, lookAt(c))
	if err != nil {
		t.Fatal(err)
	}

	found, err := membership.AgreeHash(t.Context(), cachingHashes{c}, o)
	if len(found) > 0 || err != nil {
		t.Errorf("findings %+v, error %v, want none", found, err)
	}
}

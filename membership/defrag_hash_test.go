package membership_test

import (
	"context"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
)

// A member applies no writes while it computes its hash. Under a CORRUPT alarm, each voter is asked once, and the caller
// gets the resulting observation.
func TestDefragComparesTheVotersOnce(t *testing.T) {
	c := &countingHashes{Cluster: membershiptest.New(t, "m1 leader\nm2\nm3 blamed"), asked: make(map[string]int)}
	var last *membership.Observation

	err := membership.Defrag(t.Context(), membership.DefragOptions{
		Client: c, Observe: lookAt(c.Cluster), Who: "an operator", Progress: func(membership.DefragProgress) {},
		Observed: func(o *membership.Observation) { last = o },
	})
	if err != nil {
		t.Fatal(err)
	}

	for _, endpoint := range c.Endpoints() {
		if n := c.asked[endpoint]; n != 1 {
			t.Errorf("%s computed %d hashes", endpoint, n)
		}
	}
	if last == nil {
		t.Fatal("got no observation, want one")
	}
	expect.Equal(t, "leader in the last observation", last.Leader, c.ID("m2"))
	expect.Equal(t, "the alarm is outlived", last.Outlived(last.Alarms[0]), true)
}

type countingHashes struct {
	*membershiptest.Cluster
	asked map[string]int
}

func (c *countingHashes) Hash(ctx context.Context, endpoint string, revision int64) (membership.Hash, error) {
	c.asked[endpoint]++
	return c.Cluster.Hash(ctx, endpoint, revision)
}

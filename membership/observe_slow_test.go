package membership_test

import (
	"context"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
)

// sluggish is a cluster in which one endpoint needs almost the whole timeout for its member list.
type sluggish struct {
	*membershiptest.Cluster
	slow         string
	linearizable atomic.Int32 // requests
}

func (s *sluggish) Members(ctx context.Context, endpoint string, linearizable bool) (membership.List, error) {
	if linearizable {
		s.linearizable.Add(1)
	} else if endpoint == s.slow {
		if err := timer.Sleep(ctx, membership.AnswerTimeout-time.Second); err != nil {
			return membership.List{}, err
		}
	}
	return s.Cluster.Members(ctx, endpoint, linearizable)
}

func TestObservationAwaitsSlowMember(t *testing.T) {
	for _, c := range []struct {
		name, cluster string
		skips         bool
		want          string
	}{
		{"quorum is judged", "m1\nm2 leader\nm3", false, "m1 able, m2 leader able, m3 able"},
		{"a follower is not needed", "m1\nm2 leader\nm3", true,
			"m1 (no answer yet; the other members are enough), m2 leader able, m3 able"},
		{"the leader is needed", "m1 leader\nm2\nm3", true, "m1 leader able, m2 able, m3 able"},
	} {
		synctest.Test(t, func(t *testing.T) {
			cluster := membershiptest.New(t, c.cluster)
			options := lookAt(cluster)
			options.SkipsStragglers = c.skips

			o := must.Get(membership.Observe(t.Context(), &sluggish{Cluster: cluster, slow: cluster.Endpoints()[0]}, options))
			expect.Equal(t, c.name, seen(o), c.want)
		})
	}
}

// The wait for the silent members was also the time for an election. Members that refuse have cost no time.
func TestLeaderlessMinorityCostsOneTimeout(t *testing.T) {
	for description, waitsForQuorum := range map[string]bool{
		"m1\nm2 paused\nm3 paused":   false,
		"m1\nm2 stopped\nm3 stopped": true,
		"m1 cut\nm2 cut\nm3 paused":  true,
	} {
		cluster := &sluggish{Cluster: membershiptest.New(t, description)}
		var calls atomic.Int32
		options := lookAt(cluster.Cluster)
		options.OnNoLeader = func(uint64) { calls.Add(1) }

		o := must.Get(membership.Observe(t.Context(), cluster, options))
		expect.Equal(t, description+": has quorum", o.HasQuorum, false)
		expect.Equal(t, description+": waits for quorum", cluster.linearizable.Load() > 0, waitsForQuorum)
		expect.Equal(t, description+": the caller is told early", calls.Load() > 0, true)
	}
}

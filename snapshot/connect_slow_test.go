package snapshot_test

import (
	"errors"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot"
)

// slowAnswer is longer than the wait for members that are not needed.
const slowAnswer = 700 * time.Millisecond

func TestSaveDoesNotWaitForSilentFollower(t *testing.T) {
	members := three(t)
	members[0].delay = time.Hour

	c := connect(t, members...)
	m := must.Get(c.Choose(t.Context(), false))
	expect.Equal(t, "the leader is chosen", m.IsLeader(), false)
	expect.Equal(t, "status requests to the silent member", members[0].statuses.Load(), 0)
	expect.Equal(t, "endpoints of the cluster", len(c.Endpoints()), 3)
}

func TestSlowFollowersAreAwaitedIfOnlyTheLeaderHasAnswered(t *testing.T) {
	members := three(t)
	members[0].delay = slowAnswer
	members[2].delay = slowAnswer

	m := must.Get(connect(t, members...).Choose(t.Context(), false))
	expect.Equal(t, "the leader is chosen", m.IsLeader(), false)
}

// The newest member decides about the lineage of a backup.
func TestSlowLeaderIsAwaited(t *testing.T) {
	members := three(t)
	members[1].delay = slowAnswer
	members[1].status.RaftIndex++

	expect.Equal(t, "newest member", connect(t, members...).Newest().ID, leaderID)
}

// The members that answer at once are cut off, although one of them still takes itself for the leader.
func TestSlowMemberIsChosenIfOthersAreStale(t *testing.T) {
	members := three(t)
	members[0].readErr = errors.New("no quorum")
	members[1].readErr = errors.New("no quorum")
	members[2].delay = slowAnswer

	m := must.Get(connect(t, members...).Choose(t.Context(), false))
	expect.Equal(t, "chosen member", m.ID, 3)
}

// A member that has lost its data leads an empty cluster, and answers first.
func TestFastLeaderOfAnotherClusterIsNotTaken(t *testing.T) {
	members := three(t)
	members[0].delay = slowAnswer
	members[2].delay = slowAnswer
	empty := newMember(t, leaderID)
	empty.status.Header.ClusterId++

	_, err := snapshot.Connect(t.Context(), config(members[0].url, empty.url, members[2].url), discard)
	if !errors.Is(err, fail.ErrUsage) {
		t.Errorf("got the error %v, want the refusal of two clusters", err)
	}
}

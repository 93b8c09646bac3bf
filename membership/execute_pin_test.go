package membership_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
	"github.com/etcdha/etcdha/membership/quorum"
)

// astray is the client of an operator whose endpoints partly belong to an etcd of
// another cluster.
type astray struct {
	*membershiptest.Operator
	other  *membershiptest.Cluster
	there  []string
	locked []string // endpoints at which locks were requested
	lost   bool     // the lock is lost at the next call
}

func (a *astray) at(endpoint string) *membershiptest.Operator {
	if slices.Contains(a.there, endpoint) {
		return &a.other.Operator
	}
	return a.Operator
}

func (a *astray) Status(ctx context.Context, endpoint string) (membership.Status, error) {
	return a.at(endpoint).Status(ctx, endpoint)
}

func (a *astray) Members(ctx context.Context, endpoint string, linearizable bool) (membership.List, error) {
	return a.at(endpoint).Members(ctx, endpoint, linearizable)
}

func (a *astray) Lock(ctx context.Context, endpoints []string, who string) (membership.Lock, error) {
	a.locked = append(a.locked, endpoints...)
	lock, err := a.Operator.Lock(ctx, endpoints, who)
	return &astrayLock{lock, a}, err
}

type astrayLock struct {
	membership.Lock
	client *astray
}

func (l *astrayLock) Held(d time.Duration) error {
	if l.client.lost {
		l.client.lost = false
		return membership.ErrLockLost
	}
	return l.Lock.Held(d)
}

const hostOfM1 = "https://192.0.2.1:2379"

// The new etcd was started with the flags of the old one, and has created another cluster at the first
// endpoint. The command continues with its own cluster.
func TestNewClusterDuringRun(t *testing.T) {
	c := membershiptest.New(t, "m1 stopped\nm2 leader\nm3")
	client := &astray{Operator: c.NewOperator(), other: membershiptest.New(t, "cluster id=beef\nm1 leader")}
	op := newOperator(c, client)
	op.Wait = time.Minute
	op.OnStep = func(_ context.Context, e membership.Event) error {
		if e.Step == membership.EventStart {
			client.there, client.locked, client.lost = []string{hostOfM1}, nil, true
		}
		return nil
	}

	_, err := op.Run(t.Context(), membership.Replace("m1", "m1", nil))

	want := "stopped waiting for m1 after 1m0s: its etcd has not been started in this cluster yet; " + hostOfM1 +
		" belongs to another cluster, beef"
	if err == nil || err.Error() != want {
		t.Errorf("error %v, want %s", err, want)
	}
	if len(client.locked) == 0 || slices.Contains(client.locked, hostOfM1) {
		t.Errorf("locks were requested at %q", client.locked)
	}
	clusterIs(t, c, "m2 voter leader, m3 voter, m1 learner never-started")
}

func TestOnlyAnotherClusterAnswers(t *testing.T) {
	c := membershiptest.New(t, "m1 leader")
	client := &astray{Operator: c.NewOperator(), other: membershiptest.New(t, "cluster id=beef\nm1 leader")}
	c.AfterChange = func(int, membership.Step) error { client.there = []string{hostOfM1}; return nil }
	_, err := newOperator(c, client).Run(t.Context(), membership.Add("m2", []string{url(2)}, true))
	want := "observe cluster: no member of the expected cluster (id cdf818194e3a8c32) is responding; " + hostOfM1 +
		" belongs to another cluster, with id beef"
	expect.ErrorIs(t, err, fail.ErrUnsafe)
	expect.Equal(t, "error", fmt.Sprint(err), want)
	if fail.Hint(err).IsZero() {
		t.Errorf("got no hint with the error %v, want one", err)
	}
}

func TestEndpointsOfTwoClustersAreAUsageError(t *testing.T) {
	c := membershiptest.New(t, threeVoters)
	client := &astray{Operator: c.NewOperator(), other: membershiptest.New(t, "cluster id=beef\nm1 leader"), there: []string{hostOfM1}}
	_, err := newOperator(c, client).Run(t.Context(), membership.Remove("m3"))
	want := "the endpoints belong to two clusters: https://192.0.2.2:2379 is in cluster cdf818194e3a8c32, and others are in cluster beef"
	expect.ErrorIs(t, err, fail.ErrUsage)
	expect.Equal(t, "error", fmt.Sprint(err), want)
	expect.Equal(t, "changes", c.Changes(), nil)
	expect.Equal(t, "changes of the other cluster", client.other.Changes(), nil)
}

// If the first member of a cluster is started with its old flags on an empty disk, it has the
// old ids again.
func TestTwoClustersOfOneID(t *testing.T) {
	c := membershiptest.New(t, "m1\nm2 leader\nm3")
	c.Partition("m1")
	client := &astray{Operator: c.NewOperator(), other: membershiptest.New(t, "m1 leader"), there: []string{hostOfM1}}

	for _, force := range []string{"", "a test"} {
		t.Run("force="+force, func(t *testing.T) {
			op := newOperator(c, client)
			op.ForceUnsafe = force
			_, err := op.Run(t.Context(), membership.Remove("m3"))
			want := "the endpoints belong to two clusters with the same id: " + hostOfM1 +
				" is in one, and https://192.0.2.2:2379 is in the other. " +
				"The member list of https://192.0.2.2:2379 differs: m2 is only in that list; m3 is only in that list"
			expect.ErrorIs(t, err, fail.ErrUnsafe)
			expect.Equal(t, "error", fmt.Sprint(err), want)
			if fail.Hint(err).IsZero() {
				t.Errorf("got no hint with the error %v, want one", err)
			}
			expect.Equal(t, "changes", c.Changes(), nil)
			expect.Equal(t, "changes of the other cluster", client.other.Changes(), nil)
		})
	}

	o, err := membership.Observe(t.Context(), client, membership.ObserveOptions{Endpoints: c.Endpoints(), Now: c.Now, Sleep: c.Sleep})
	if err != nil || membership.Findings(o)[0].Code != "two-clusters" {
		t.Errorf("error %v, findings %v", err, membership.Findings(o))
	}

	client.there = nil // the other cluster was stopped
	c.Stop("m1")
	if _, err := newOperator(c, client).Run(t.Context(), membership.Remove("m1")); err != nil {
		t.Error(err)
	}
}

// If somebody changes the membership between the answers of two members, that is not a second cluster.
func TestListsThatDifferForAMoment(t *testing.T) {
	c := membershiptest.New(t, threeVoters)
	client := &astray{Operator: c.NewOperator(), other: membershiptest.New(t, "m1 leader"), there: []string{hostOfM1}}
	c.After(time.Second, func() { client.there = nil })
	o, err := membership.Observe(t.Context(), client, membership.ObserveOptions{Endpoints: c.Endpoints(), Now: c.Now, Sleep: c.Sleep})
	if err != nil || o.Conflict != "" {
		t.Errorf("error %v, conflict %s", err, o.Conflict)
	}
}

// Without quorum, the list may be old. So it does not prove that the goal is reached.
func TestAGoalIsNotReachedWithoutQuorum(t *testing.T) {
	for _, goal := range []membership.Goal{reach(t, "m1 1, m2 2, m3 3"), membership.Remove("deadbeef00000009")} {
		c := membershiptest.New(t, "m1\nm2 stopped\nm3 stopped")
		_, err := newOperator(c, c).Run(t.Context(), goal)
		refusal, is := errors.AsType[*quorum.Refusal](err)
		if !is {
			t.Fatalf("got the error %v, want a Refusal", err)
		}
		expect.Equal(t, "reason", refusal.Reason, quorum.NoQuorum)
		expect.ErrorIs(t, err, fail.ErrUnsafe)
		expect.Equal(t, "error", fmt.Sprint(err), "quorum is lost, so the remaining steps cannot be determined")
		expect.Equal(t, "hint", fail.Hint(err), installer.Commands{}.NoQuorum())
	}
}

package membership_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/api/v3/version"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/testing/etcdtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/quorum"
)

// startCluster starts real members, and a client of them.
func startCluster(t *testing.T, members int, quota int64) (*throwaway.Cluster, *membership.EtcdClient) {
	t.Helper()
	c := etcdtest.Cluster(t, throwaway.Options{Members: members, Quota: quota})
	return c, connect(t, c.Config())
}

func connect(t *testing.T, config etcdclient.Config) *membership.EtcdClient {
	client := membership.Connect(config, time.Now)
	t.Cleanup(client.Close)
	return client
}

// look observes a real cluster.
func look(t *testing.T, c *membership.EtcdClient, endpoints ...string) *membership.Observation {
	t.Helper()
	o, err := membership.Observe(t.Context(), c, membership.ObserveOptions{Endpoints: endpoints, Now: time.Now})
	if err != nil {
		t.Fatal(err)
	}
	return o
}

// acquire repeats a request for a lock until it succeeds: after a lost answer, the lock is taken until its lease ends.
func acquire(t *testing.T, take func() (membership.Lock, error)) (lock membership.Lock) {
	t.Helper()
	wait.Until(t, "the lock is acquired", func(context.Context) (err error) {
		lock, err = take()
		return err
	})
	return lock
}

// refused tries to take a lock until another operator has it, and returns that error.
func refused(t *testing.T, ask func() (membership.Lock, error)) *membership.LockedError {
	t.Helper()
	var locked *membership.LockedError
	wait.Until(t, "another operator has the lock", func(context.Context) error {
		_, err := ask()
		return wait.That(errors.As(err, &locked), "the request returns %v", err)
	})
	return locked
}

func dial(t *testing.T, config etcdclient.Config, endpoint string) *clientv3.Client {
	t.Helper()
	client, err := config.Dial(endpoint)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { client.Close() })
	return client
}

// Three real members are killed one after the other. Each time, the cluster is observed through the remaining
// one.
func TestRealMembersAreLost(t *testing.T) {
	t.Parallel()
	c, client := startCluster(t, 3, 0)
	endpoints := c.Config().Endpoints
	one := c.Members[0]

	var o *membership.Observation
	wait.Until(t, "all members answer in time", func(context.Context) error {
		client = connect(t, c.Config()) // a new client reads the clock of each member once
		o = look(t, client, one.ClientURL)
		if o.State().Count().Able != 3 {
			return errors.New(seen(o))
		}
		for _, m := range o.Members {
			if m.Status.ClockAhead == nil {
				return fmt.Errorf("the clock of %s is not known", m.Name)
			}
		}
		return nil
	})
	if count := o.State().Count(); !o.HasQuorum || count != (quorum.Count{Voters: 3, Able: 3}) {
		t.Fatalf("of three: %s, %s", count, seen(o))
	}
	for _, m := range o.Members {
		s := m.Status
		switch {
		case m.Endpoint != c.Members[nameIndex(m.Name)].ClientURL:
			t.Errorf("%s answered at %s", m.Name, m.Endpoint)
		case s.Version != version.Version:
			t.Errorf("%s has version %s, want %s", m.Name, s.Version, version.Version)
		case s.DBSize == 0 || s.DBSizeInUse == 0 || s.DBSizeQuota == 0:
			t.Errorf("%s lacks a size: %+v", m.Name, s)
		case s.RaftTerm < 2 || s.RaftIndex == 0:
			t.Errorf("%s is at term %d and index %d, want at least 2 and 1", m.Name, s.RaftTerm, s.RaftIndex)
		case m.Latency <= 0 || m.Latency > membership.AnswerTimeout:
			t.Errorf("%s answered in %s", m.Name, m.Latency)
		case s.ClockAhead == nil || s.ClockAhead.Abs() > 2*time.Second:
			t.Errorf("the clock of %s, which is ours, is ahead by %v", m.Name, s.ClockAhead)
		}
	}
	if found := membership.Findings(o); len(found) > 0 {
		t.Errorf("findings:\n%s", inWords(found))
	}
	if found, err := membership.AgreeHash(t.Context(), client, o); err != nil || len(found) > 0 {
		t.Errorf("hashes: %s, %v", inWords(found), err)
	}

	c.KillMember(c.Members[2])
	refused := c.Members[2].ClientURL + ": connection refused" // a request during the kill gets another error
	wait.Until(t, "two members go on", func(context.Context) error {
		o = look(t, client, endpoints...)
		down := o.Members[indexOf(o, "m3")]
		return wait.That(o.State().Count() == quorum.Count{Voters: 3, Able: 2} && down.Status == nil && down.Err.Error() == refused, "%s",
			seen(o))
	})

	c.KillMember(c.Members[1])
	wait.Until(t, "quorum is lost", func(context.Context) error {
		o = look(t, client, one.ClientURL)
		return wait.That(!o.HasQuorum && o.Leader == 0, "%s", seen(o))
	})
	left := o.Members[indexOf(o, "m1")]
	if left.Status == nil {
		t.Errorf("got no status of m1, want one: %s", seen(o))
	}
	expect.Equal(t, "number of members", len(o.Members), 3)
	expect.Equal(t, "number of member lists", len(o.Lists), 1)
	if lost := texts(membership.Findings(o), "quorum-lost"); len(lost) != 1 || !strings.Contains(lost[0], "m1 (term ") {
		t.Errorf("findings: %q", lost)
	}

	for _, m := range c.Members[1:] { // the failed connections are not reused
		if err := c.StartMember(m); err != nil {
			t.Fatal(err)
		}
	}
	wait.Until(t, "all members are back", func(context.Context) error {
		o := look(t, client, one.ClientURL)
		return wait.That(o.State().Count().Able == 3, "%s", seen(o))
	})
}

func nameIndex(name string) int { return int(name[1] - '1') }

func indexOf(o *membership.Observation, name string) int {
	for i, m := range o.Members {
		if m.Name == name {
			return i
		}
	}
	panic("no " + name)
}

// Each refusal of the server has its own error, and each accepted change takes effect once.
func TestRealChanges(t *testing.T) {
	t.Parallel()
	c, client := startCluster(t, 3, 0)

	roles := func() (leader, follower *membership.Member) {
		wait.Until(t, "a member leads", func(context.Context) error {
			o := look(t, client, c.Config().Endpoints...)
			leader = o.Member(o.Leader)
			for i := range o.Members {
				if o.Members[i].ID != o.Leader {
					follower = &o.Members[i]
				}
			}
			return wait.That(leader != nil, "%s", seen(o))
		})
		return leader, follower
	}

	leader, follower := roles()
	const unused = "https://127.0.0.1:1"
	step := func(kind quorum.Kind, id quorum.ID, urls ...string) membership.Step {
		return membership.Step{Step: quorum.Step{Kind: kind, ID: id}, PeerURLs: urls}
	}
	ask := func(endpoint string, s membership.Step, want error) {
		t.Helper()
		lost := false // an answer was lost; the change may have taken effect
		// The server first has to see that the members are healthy.
		wait.Until(t, fmt.Sprintf("the answer %v to %s", want, s.Kind), func(context.Context) error {
			err := client.Change(t.Context(), endpoint, s)
			repeated := errors.Is(err, membership.ErrExists) || errors.Is(err, membership.ErrNotFound)
			done := lost && want == nil && repeated
			lost = err != nil && !errors.Is(err, membership.ErrUnhealthy)
			return wait.That(done || errors.Is(err, want), "got %v", err)
		})
	}

	at := leader.Endpoint
	ask(at, step(quorum.AddLearner, 0, unused), nil)
	ask(at, step(quorum.AddLearner, 0, unused), membership.ErrExists)
	ask(at, step(quorum.AddLearner, 0, "https://127.0.0.1:2"), membership.ErrLearners)
	var learner quorum.ID
	for _, m := range look(t, client, at).Members {
		if m.Learner {
			learner = m.ID
			if m.Started() || m.PeerURLs[0] != unused {
				t.Errorf("the learner is %+v", m)
			}
		}
	}

	ask(at, step(quorum.Promote, learner), membership.ErrNotReady)
	ask(follower.Endpoint, step(quorum.Promote, learner), membership.ErrNotReady)
	ask(at, step(quorum.Promote, follower.ID), membership.ErrNotLearner)
	ask(at, step(quorum.Update, learner, follower.PeerURLs...), membership.ErrExists)
	ask(at, step(quorum.Update, learner, "https://127.0.0.1:3"), nil)
	ask(at, step(quorum.Remove, learner), nil)
	ask(at, step(quorum.Remove, learner), membership.ErrNotFound)

	leader, follower = roles() // the leader can have changed on a busy machine
	at = leader.Endpoint
	ask(follower.Endpoint, step(quorum.MoveLeader, follower.ID), membership.ErrNotLeader)
	ask(at, step(quorum.MoveLeader, follower.ID), nil)
	if o := look(t, client, at); o.Leader != follower.ID || len(o.Members) != 3 {
		t.Errorf("now it is %s", seen(o))
	}

	c.KillMember(c.Members[nameIndex(leader.Name)])
	wait.Until(t, "the server refuses a fourth member beside one that is down", func(context.Context) error {
		err := client.Change(t.Context(), follower.Endpoint, step(quorum.AddLearner, 0, follower.PeerURLs...))
		return wait.That(errors.Is(err, membership.ErrUnhealthy), "got %v", err) // it is a member already, so the request changes nothing
	})
}

// If the db is full, etcd refuses writes and new locks, but an existing lock remains valid.
func TestClusterWithoutSpace(t *testing.T) {
	t.Parallel()
	c, client := startCluster(t, 1, 2<<20)
	at := c.Members[0].ClientURL
	etcd := dial(t, c.Config(), at)
	lock := func(who string) func() (membership.Lock, error) {
		return func() (membership.Lock, error) {
			return client.LockAt(t.Context(), membership.LockOptions{Key: membership.LockKey, Endpoints: []string{at}, Who: who, TTL: longTTL})
		}
	}

	early := acquire(t, lock("who came before the alarm"))
	value := strings.Repeat("x", 256<<10)
	wait.Until(t, "etcd refuses a write", func(context.Context) error {
		put, err := etcd.Put(t.Context(), "key", value)
		if err == nil {
			return fmt.Errorf("etcd has accepted revision %d", put.Header.Revision)
		}
		return nil
	})

	o := look(t, client, at)
	if !o.Alarmed(membership.NoSpace) {
		t.Errorf("got the alarms %v, want %v", o.Alarms, membership.NoSpace)
	}
	expect.Equal(t, "number of alarms of the member", len(o.Members[0].Alarms), 1)
	expect.Equal(t, "able voters of "+seen(o), o.State().Count().Able, 1)
	if errs := o.Members[0].Status.Errors; len(errs) > 0 {
		t.Errorf("beside the alarm: %q", errs)
	}

	if locked := refused(t, lock("one")); locked.Who != "who came before the alarm" {
		t.Errorf("lock beside another: %v", locked)
	}
	if err := errors.Join(early.Held(time.Second), early.Release(t.Context())); err != nil {
		t.Errorf("the lock from before the alarm: %v", err)
	}
	wait.Until(t, "the alarm forbids a lock", func(context.Context) error {
		_, err := lock("one")()
		return wait.That(errors.Is(err, membership.ErrAlarmed), "got %v", err)
	})

	if _, err := etcd.Compact(t.Context(), o.Members[0].Status.Revision, clientv3.WithCompactPhysical()); err != nil {
		t.Fatal(err)
	}
	if err := client.Defragment(t.Context(), at); err != nil {
		t.Fatal(err)
	}
	if err := client.Disarm(t.Context(), at, o.Alarms[0]); err != nil {
		t.Fatal(err)
	}
	if err := acquire(t, lock("one")).Release(t.Context()); err != nil {
		t.Error(err)
	}
}

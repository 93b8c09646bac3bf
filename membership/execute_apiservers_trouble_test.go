package membership_test

import (
	"errors"
	"fmt"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
)

// Under a NOSPACE alarm, nothing can be announced to apiservers. A dead member is still removed, since that
// may be necessary to end the alarm. A member that serves is not.
func TestApiserversUnderAlarm(t *testing.T) {
	cannot, never := []error{fmt.Errorf("mark: %w", membership.ErrAlarmed)}, map[string]time.Duration{"cp-1": 0}
	for name, apiservers := range map[string]func(c *membershiptest.Cluster) *hosts{
		"the mark cannot be written":                    func(c *membershiptest.Cluster) *hosts { return &hosts{c: c, fails: cannot} },
		"it was marked before, and nobody can say more": func(c *membershiptest.Cluster) *hosts { return &hosts{c: c, follows: never} },
	} {
		c := membershiptest.New(t, "m1 leader nospace\nm2\nm3 stopped")
		h := apiservers(c)
		op := newOperator(c, c)
		op.Apiservers = h
		began := c.Now()
		if _, err := op.Run(t.Context(), membership.Remove("m3")); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if took := c.Now().Sub(began); took > 10*time.Second {
			t.Errorf("%s: it took %s", name, took)
		}
		op.reads(t, `
			plan: remove m3
			doing remove m3
			warning: 2 voters can lose none, the same fault tolerance as 1 voter
			warning: an alarm is active, so the kube-apiservers cannot be notified. Continuing, because the member is already unhealthy
			done remove m3: 2 voters, 2 healthy, quorum 2: can lose none`)
		if len(h.log) == 0 || h.log[len(h.log)-1][:7] != "readmit" {
			t.Errorf("%s: the mark stays: %q", name, h.log)
		}

		c = membershiptest.New(t, "m1 leader nospace\nm2\nm3")
		op = newOperator(c, c)
		op.Apiservers, op.ForceUnsafe = apiservers(c), "a drill"
		if _, err := op.Run(t.Context(), membership.Remove("m3")); !errors.Is(err, fail.ErrUnsafe) || len(c.Changes()) > 0 {
			t.Errorf("%s: error %v, changes %q", name, err, c.Changes())
		}
	}
}

// For members that are removed together, the confirmation is checked again before each removal.
func TestApiserversAreAskedBeforeEachRemoval(t *testing.T) {
	c := membershiptest.New(t, "m1 leader\nm2\nm3\nm4\nm5")
	h := &hosts{c: c, follows: map[string]time.Duration{"cp-1": 5 * time.Second}}
	op := newOperator(c, c)
	op.Apiservers, op.Wait = h, time.Minute
	c.AfterChange = func(int, membership.Step) error {
		h.follows["cp-1"] = 0 // somebody has restored the old list
		return nil
	}
	_, err := op.Run(t.Context(), reach(t, "m1 1, m2 2, m3 3"))
	if _, is := errors.AsType[*membership.StillUsed](err); !is || len(c.Changes()) != 1 {
		t.Errorf("error %v, changes %q", err, c.Changes())
	}
}

// Another member dies while apiservers take long to confirm. So the cluster is observed again before the
// step.
func TestObservesAgainAfterSlowConfirmation(t *testing.T) {
	c := membershiptest.New(t, threeVoters)
	op := newOperator(c, c)
	op.Apiservers = &hosts{c: c, takes: 20 * time.Second}
	c.After(10*time.Second, func() { c.Stop("m2") })
	c.BeforeChange = func(int, membership.Step) error { t.Error("etcd was asked to remove it"); return nil }
	if _, err := op.Run(t.Context(), membership.Remove("m3")); !errors.Is(err, fail.ErrUnsafe) || len(c.Changes()) > 0 {
		t.Errorf("error %v, changes %q", err, c.Changes())
	}
}

// The leader is moved only after the apiservers have confirmed its removal.
func TestLeaderMovesAfterConfirmation(t *testing.T) {
	c := membershiptest.New(t, threeVoters)
	h := &hosts{c: c, follows: map[string]time.Duration{"cp-1": 0}}
	op := newOperator(c, c)
	op.Apiservers, op.Wait = h, time.Minute
	_, err := op.Run(t.Context(), membership.Remove("m1"))
	if _, is := errors.AsType[*membership.StillUsed](err); !is || err.Error() != "remove m1: after 1m0s, m1 may still be used by "+
		"kube-apiserver on cp-1" {
		t.Errorf("error %v", err)
	}
	h.reads(t, "withdraw m1", "readmit m1")
	clusterIs(t, c, "m1 voter leader, m2 voter, m3 voter")

	// Moving the leader without a removal does not concern apiservers.
	op, h.log = newOperator(c, c), nil
	op.Apiservers = h
	if _, err := op.Run(t.Context(), membership.MoveLeader("m2")); err != nil {
		t.Error(err)
	}
	h.reads(t)
}

// If an apiserver only restarts from time to time, the wait does not start again.
func TestFlappingApiserver(t *testing.T) {
	c := membershiptest.New(t, threeVoters)
	h := &hosts{c: c, follows: map[string]time.Duration{"cp-1": 0}}
	op := newOperator(c, c)
	op.Apiservers, op.Wait = h, time.Minute
	for i := range 10 {
		c.After(time.Duration(i)*20*time.Second, func() { h.follows["cp-2"] = 0 })
		c.After(time.Duration(i)*20*time.Second+10*time.Second, func() { delete(h.follows, "cp-2") })
	}
	began := c.Now()
	if _, err := op.Run(t.Context(), membership.Remove("m3")); err == nil {
		t.Error("it was removed")
	}
	if took := c.Now().Sub(began); took > 80*time.Second {
		t.Errorf("it took %s", took)
	}
}

func TestReplacementAtTheSameAddressWaitsForNoApiserver(t *testing.T) {
	c := membershiptest.New(t, "m1 leader\nm2\nm3 stopped")
	c.StartsAfter = time.Second
	h := &hosts{c: c, follows: map[string]time.Duration{"cp-1": 0}}
	op := newOperator(c, c)
	op.Apiservers = h
	if _, err := op.Run(t.Context(), membership.Replace("m3", "m3", nil)); err != nil {
		t.Fatal(err)
	}
	h.reads(t)
}

package membership_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
	"github.com/etcdha/etcdha/membership/quorum"
)

// hosts are the kube-apiservers of a test. Each one follows an announcement after some time.
type hosts struct {
	c       *membershiptest.Cluster
	follows map[string]time.Duration // by host: time after the announcement; 0: never
	types   []advice.Command         // what the operator has to type
	fails   []error                  // of the next calls
	takes   time.Duration            // duration of the next call

	told  time.Time
	marks []string // names of the withdrawn members
	log   []string
}

func (h *hosts) Withdraw(ctx context.Context, clusterID uint64, members []membership.Listed) error {
	if clusterID != 0xcdf818194e3a8c32 {
		return fmt.Errorf("cluster %x", clusterID)
	}

	if h.takes > 0 {
		_ = h.c.Sleep(ctx, h.takes)
		h.takes = 0
	}
	if len(h.fails) > 0 {
		err := h.fails[0]
		h.fails = h.fails[1:]
		if err != nil {
			return err
		}
	}

	var names []string
	for _, m := range members {
		names = append(names, m.Label())
	}
	if slices.ContainsFunc(names, func(name string) bool { return !slices.Contains(h.marks, name) }) {
		h.marks, h.told = names, h.c.Now()
		h.log = append(h.log, "withdraw "+strings.Join(names, " "))
	}

	used := &membership.StillUsed{Members: names, Type: h.types}
	for host, after := range h.follows {
		if after == 0 || h.c.Now().Sub(h.told) < after {
			used.Hosts = append(used.Hosts, host)
		}
	}
	if len(used.Hosts) == 0 {
		return nil
	}
	slices.Sort(used.Hosts)
	return used
}

func (h *hosts) Readmit(ctx context.Context, ids []quorum.ID) error {
	var names []string
	for _, id := range ids {
		name := id.String()
		for _, m := range h.marks {
			if h.c.ID(m) == id {
				name = m
			}
		}
		names = append(names, name)
	}
	h.log = append(h.log, "readmit "+strings.Join(names, " "))
	return ctx.Err()
}

func TestApiserversFirst(t *testing.T) {
	c := membershiptest.New(t, threeVoters)
	h := &hosts{c: c, follows: map[string]time.Duration{"cp-1": 20 * time.Second, "cp-2": 50 * time.Second}}
	op := newOperator(c, c)
	op.Apiservers = h
	c.BeforeChange = func(int, membership.Step) error {
		if since := c.Now().Sub(h.told); since < 50*time.Second {
			t.Errorf("the member was removed %s after the apiservers were told", since)
		}
		if err := lockedBySomebody(c); err == nil {
			t.Error("nobody holds the lock")
		}
		return nil
	}

	if _, err := op.Run(t.Context(), membership.Remove("m3")); err != nil {
		t.Fatal(err)
	}

	op.reads(t, `
		plan: remove m3
		waiting to remove m3: m3 may still be used by kube-apiserver on cp-1, cp-2
		waiting to remove m3: m3 may still be used by kube-apiserver on cp-2
		doing remove m3
		warning: 2 voters can lose none, the same fault tolerance as 1 voter
		done remove m3: 2 voters, 2 healthy, quorum 2: can lose none`)
	h.reads(t, "withdraw m3", "readmit m3")
}

// lockedBySomebody returns an error if another operator has the lock.
func lockedBySomebody(c *membershiptest.Cluster) error {
	ctx, cancel := context.WithCancel(context.Background())
	defer cancel()
	lock, err := c.NewOperator().Lock(ctx, c.Endpoints(), "a test")
	if err == nil {
		_ = lock.Release(ctx)
	}
	return err
}

func (h *hosts) reads(t *testing.T, want ...string) {
	t.Helper()
	if !slices.Equal(h.log, want) {
		t.Errorf("the apiservers were told %q, want %q", h.log, want)
	}
}

// Members that are removed one after the other are withdrawn together, after new members were added, so that
// apiservers restart once.
func TestConsecutiveRemovalsAreWithdrawnTogether(t *testing.T) {
	c := membershiptest.New(t, threeVoters)
	c.StartsAfter = time.Second
	h := &hosts{c: c, follows: map[string]time.Duration{"cp-1": 10 * time.Second}}
	op := newOperator(c, c)
	op.Apiservers = h
	c.AfterChange = func(int, membership.Step) error { h.log = append(h.log, c.Changes()[len(c.Changes())-1]); return nil }
	if _, err := op.Run(t.Context(), reach(t, "m4 4, m5 5")); err != nil {
		t.Fatal(err)
	}
	h.reads(t, "add m4", "promote m4", "add m5", "promote m5",
		"withdraw m1 m2 m3", "remove m2", "readmit m2", "remove m3", "readmit m3", "move-leader m4", "remove m1", "readmit m1")
}

// A dead member that is replaced is withdrawn before anything else.
func TestDeadMemberIsWithdrawn(t *testing.T) {
	c := membershiptest.New(t, "m1 leader\nm2\nm3 stopped")
	c.StartsAfter = time.Second
	h := &hosts{c: c}
	op := newOperator(c, c)
	op.Apiservers = h
	if _, err := op.Run(t.Context(), membership.Replace("m3", "m4", []string{url(4)})); err != nil {
		t.Fatal(err)
	}
	h.reads(t, "withdraw m3", "readmit m3")
}

// No apiserver uses a member that has never started.
func TestAMemberThatNeverStartedIsNotWithdrawn(t *testing.T) {
	c := membershiptest.New(t, "m1 leader\nm2\nm3\nm4 learner never-started")
	h := &hosts{c: c}
	op := newOperator(c, c)
	op.Apiservers = h
	if _, err := op.Run(t.Context(), membership.Remove(c.ID("m4").String())); err != nil {
		t.Fatal(err)
	}
	clusterIs(t, c, "m1 voter leader, m2 voter, m3 voter")
	h.reads(t)
}

func TestAnApiserverThatDoesNotFollow(t *testing.T) {
	c := membershiptest.New(t, threeVoters)
	h := &hosts{
		c: c, follows: map[string]time.Duration{"cp-1": 40 * time.Second, "192.0.2.22": 0},
		types: []advice.Command{"etcdha apiserver rewire --from-members  # on 192.0.2.22"},
	}
	op := newOperator(c, c)
	op.Apiservers, op.Wait = h, time.Minute
	began := c.Now()

	_, err := op.Run(t.Context(), membership.Remove("m3"))

	used, is := errors.AsType[*membership.StillUsed](err)
	if !is {
		t.Fatalf("got the error %v, want a StillUsed", err)
	}
	expect.Equal(t, "hosts", used.Hosts, []string{"192.0.2.22"})
	expect.Equal(t, "error", fmt.Sprint(err), "remove m3: after 1m0s, m3 may still be used by kube-apiserver on 192.0.2.22")
	if errors.Is(err, fail.ErrUnsafe) {
		t.Errorf("got the error %v, want one that is not ErrUnsafe", err)
	}
	hint := fail.Hint(err)
	if hint.Text != "repeat the command, and while it waits, run:\netcdha apiserver rewire --from-members  # on 192.0.2.22" {
		t.Errorf("hint %q", hint)
	}

	// The minute starts when the last apiserver has followed, not when the first was asked.
	if took := c.Now().Sub(began); took < 100*time.Second || took > 110*time.Second {
		t.Errorf("the command took %s", took)
	}
	op.story = strings.Split(strings.Join(op.story, "\n"), "\n")
	op.reads(t, `
		plan: remove m3
		waiting to remove m3: m3 may still be used by kube-apiserver on 192.0.2.22, cp-1
		etcdha apiserver rewire --from-members  # on 192.0.2.22
		waiting to remove m3: m3 may still be used by kube-apiserver on 192.0.2.22
		etcdha apiserver rewire --from-members  # on 192.0.2.22`)
	h.reads(t, "withdraw m3", "readmit m3")
	clusterIs(t, c, "m1 voter leader, m2 voter, m3 voter")
	if err := lockedBySomebody(c); err != nil {
		t.Errorf("the lock is not released: %v", err)
	}
}

// The order of the removals depends on who leads. The time limit of the wait does not start again when that changes.
func TestLeaderChangesWhileApiserversFollow(t *testing.T) {
	c := membershiptest.New(t, "m1\nm2\nm3\nm4 leader\nm5")
	h := &hosts{c: c, follows: map[string]time.Duration{"cp-1": 0}}
	op := newOperator(c, c)
	op.Apiservers, op.Wait = h, time.Minute
	c.After(40*time.Second, func() { c.Partition("m4") })
	c.After(43*time.Second, c.Heal)
	began := c.Now()
	_, err := op.Run(t.Context(), reach(t, "m1 1, m2 2, m3 3"))
	if _, is := errors.AsType[*membership.StillUsed](err); !is || c.Now().Sub(began) > 70*time.Second {
		t.Errorf("after %s: %v", c.Now().Sub(began), err)
	}
	op.reads(t, `
		plan: remove m5, move-leader m1, remove m4
		waiting to remove m5: m4, m5 may still be used by kube-apiserver on cp-1
		plan: remove m4, remove m5
		waiting to remove m4: m4, m5 may still be used by kube-apiserver on cp-1`)
}

// An interrupted wait leaves no mark.
func TestInterruptedWhileApiserversFollow(t *testing.T) {
	c := membershiptest.New(t, threeVoters)
	h := &hosts{c: c, follows: map[string]time.Duration{"cp-1": 0}}
	op := newOperator(c, c)
	op.Apiservers = h
	ctx, interrupt := context.WithCancel(t.Context())
	c.After(10*time.Second, interrupt)
	if _, err := op.Run(ctx, membership.Remove("m3")); !errors.Is(err, context.Canceled) {
		t.Errorf("error %v", err)
	}
	h.reads(t, "withdraw m3", "readmit m3")
}

// Another member dies while the command waits for apiservers. The removal is not safe any more, and is
// refused.
func TestQuorumIsJudgedAgainAfterTheWait(t *testing.T) {
	c := membershiptest.New(t, threeVoters)
	h := &hosts{c: c, follows: map[string]time.Duration{"cp-1": 30 * time.Second}}
	op := newOperator(c, c)
	op.Apiservers = h
	c.After(20*time.Second, func() { c.Stop("m2") })
	_, err := op.Run(t.Context(), membership.Remove("m3"))
	if _, is := errors.AsType[*quorum.Refusal](err); !is || !errors.Is(err, fail.ErrUnsafe) {
		t.Errorf("error %v", err)
	}
	h.reads(t, "withdraw m3", "readmit m3")
	clusterIs(t, c, "m1 voter leader, m2 voter stopped, m3 voter")
}

// --force-unsafe is only for quorum.
func TestForceDoesNotSkipApiservers(t *testing.T) {
	c := membershiptest.New(t, "m1 leader\nm2\nm3 stopped")
	h := &hosts{c: c, follows: map[string]time.Duration{"cp-1": 0}}
	op := newOperator(c, c)
	op.Apiservers, op.ForceUnsafe = h, "the machines go anyway"
	_, err := op.Run(t.Context(), membership.Remove("m2"))
	if _, is := errors.AsType[*membership.StillUsed](err); !is || len(c.Changes()) > 0 {
		t.Errorf("error %v, changes %q", err, c.Changes())
	}
}

func TestApiserversCannotBeAsked(t *testing.T) {
	passing, unsafe := errors.New("no answer in time"), fail.Unsafef("it is encrypted at rest")
	for name, s := range map[string]struct {
		fails []error
		want  error
	}{
		"it passes":          {fails: []error{passing, passing, nil}},
		"it lasts":           {fails: []error{passing, passing, passing}, want: passing},
		"it will never pass": {fails: []error{unsafe}, want: unsafe},
	} {
		t.Run(name, func(t *testing.T) {
			c := membershiptest.New(t, threeVoters)
			h := &hosts{c: c, fails: s.fails}
			op := newOperator(c, c)
			op.Apiservers = h
			_, err := op.Run(t.Context(), membership.Remove("m3"))
			expect.ErrorIs(t, err, s.want)
			if s.want == nil {
				return
			}
			if want := "cannot prepare the removal of m3: "; !strings.HasPrefix(fmt.Sprint(err), want) {
				t.Errorf("got the error %v, want the prefix %q", err, want)
			}
			expect.Equal(t, "changes", c.Changes(), nil)
		})
	}
}

package membership_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
)

// The time of the wait starts after the automation has ended, which may take long.
func TestTheWaitBeginsAfterTheAutomation(t *testing.T) {
	c := membershiptest.New(t, threeVoters)
	op := newOperator(c, c)
	op.Wait = time.Minute
	op.OnStep = func(ctx context.Context, e membership.Event) error {
		if e.Step != membership.EventStart {
			return nil
		}
		c.After(100*time.Second, func() { c.Start("m4") })
		return c.Sleep(ctx, 90*time.Second)
	}
	if _, err := op.Run(t.Context(), membership.Add("m4", []string{url(4)}, true)); err != nil {
		t.Errorf("%v; changes %q", err, c.Changes())
	}
	clusterIs(t, c, "m1 voter leader, m2 voter, m3 voter, m4 voter")
}

// late is the client of an operator who gets the lock only after the new member has started.
type late struct {
	*membershiptest.Operator
	start func()
}

func (l *late) Lock(ctx context.Context, endpoints []string, who string) (membership.Lock, error) {
	lock, err := l.Operator.Lock(ctx, endpoints, who)
	return &lateLock{lock, l}, err
}

type lateLock struct {
	membership.Lock
	client *late
}

func (l *lateLock) Held(d time.Duration) error {
	l.client.start()
	return l.Lock.Held(d)
}

// A new member that starts at the last moment is not removed, however long it takes to catch up.
func TestLateStarterStays(t *testing.T) {
	for name, s := range map[string]struct {
		catchUp time.Duration
		err     string
	}{
		"and catches up":            {time.Second, ""},
		"and does not catch up yet": {time.Hour, "stopped waiting for m4 after 1m0s: it is about 100000 entries behind the leader"},
	} {
		c := membershiptest.New(t, threeVoters)
		c.CatchUp = s.catchUp
		var began time.Time
		questions := 0 // after the wait: one before the last observation, and one before the removal
		client := &late{c.NewOperator(), func() {
			if began.IsZero() || c.Now().Sub(began) < time.Minute {
				return
			}
			if questions++; questions == 2 {
				c.Start("m4")
			}
		}}
		op := newOperator(c, client)
		op.Wait = time.Minute
		op.OnStep = func(_ context.Context, e membership.Event) error {
			if e.Step == membership.EventStart {
				began = c.Now()
			}
			return nil
		}
		_, err := op.Run(t.Context(), membership.Add("m4", []string{url(4)}, true))
		if s.err == "" {
			expect.Equal(t, name+": error", err, nil)
		} else {
			expect.Equal(t, name+": error", fmt.Sprint(err), s.err)
		}
		if slices.Contains(c.Changes(), "remove m4") {
			t.Errorf("%s: got the changes %q, want m4 to stay", name, c.Changes())
		}
	}
}

// The replacement was promoted a moment ago and is behind. If the command is repeated, it
// waits for that member and does not start again.
func TestAReplacementThatIsBehindIsNotReplaced(t *testing.T) {
	c := membershiptest.New(t, "m1 leader\nm2\nm3 lagging")
	c.After(6*time.Second, c.Heal)
	if _, err := newOperator(c, c).Run(t.Context(), membership.Replace("m3", "m3", nil)); err != nil || len(c.Changes()) > 0 {
		t.Errorf("error %v, changes %q", err, c.Changes())
	}
	c.Lag("m3", 5000)
	_, err := newOperator(c, c).Run(t.Context(), membership.Replace("m3", "m3", nil))
	if want := "stopped waiting for m3 after 10m0s: "; !strings.HasPrefix(fmt.Sprint(err), want) {
		t.Errorf("got the error %v, want the prefix %q", err, want)
	}
	expect.Equal(t, "hint", fail.Hint(err).Text, "to rebuild the member from scratch, stop its etcd and repeat the command")
	expect.Equal(t, "changes", c.Changes(), nil)
}

// Force applies to reasons that last. The command waits for a voter that is slow for a moment.
func TestForceWaitsForTemporaryRefusals(t *testing.T) {
	c := membershiptest.New(t, "m1 leader\nm2\nm3 paused")
	c.After(2*time.Second, func() { c.Resume("m3") })
	op := newOperator(c, c)
	op.ForceUnsafe = "a test of what passes"
	if _, err := op.Run(t.Context(), membership.Remove("m2")); err != nil {
		t.Fatal(err)
	}
	if slices.Contains(op.story,
		"warning: UNSAFE, and forced (a test of what passes): remove m2: 2 voters would be left with 1 healthy, quorum is 2") {
		t.Errorf("the step was forced:\n%s", strings.Join(op.story, "\n"))
	}
}

// An alarm that prevents a lock refuses only the step that needs one. The steps before it may end the alarm.
func TestAnAlarmStopsTheStepThatNeedsALock(t *testing.T) {
	for _, disarmed := range []bool{false, true} {
		c := membershiptest.New(t, "m1 leader\nm2\nm3 corrupt")
		c.StartsAfter = time.Second
		c.AfterChange = func(number int, _ membership.Step) error {
			if disarmed && number == 3 { // after m4 was promoted
				return c.Disarm(t.Context(), c.Endpoints()[0], membership.Alarm{MemberID: c.ID("m3"), Type: membership.Corrupt})
			}
			return nil
		}
		_, err := newOperator(c, c).Run(t.Context(), reach(t, "m1 1, m4 4, m5 5"))
		want := []string{"remove m3", "add m4", "promote m4", "add m5", "promote m5"}
		if disarmed {
			want = append(want, "remove m2")
		} else if !errors.Is(err, fail.ErrUnsafe) || fail.Hint(err).Text != "clear the alarm first. To see it, run etcdha alarm list" {
			t.Errorf("error %v, hint %q", err, fail.Hint(err))
		}
		expect.Equal(t, "changes", c.Changes(), want)
		if disarmed {
			expect.ErrorIs(t, err, nil)
		}
	}
}

// hidden is the client of an operator who cannot reach one endpoint for some time.
type hidden struct {
	*membershiptest.Operator
	endpoint string
	is       bool
}

func (h *hidden) Status(ctx context.Context, endpoint string) (membership.Status, error) {
	if h.is && endpoint == h.endpoint {
		return membership.Status{}, errors.New("no route to host")
	}
	return h.Operator.Status(ctx, endpoint)
}

// If a step was refused before a long wait, the five seconds start again
// after it.
func TestRefusalIsCheckedAgainAfterALongWait(t *testing.T) {
	c := membershiptest.New(t, "m1 leader\nm2\nm3 learner")
	client := &hidden{Operator: c.NewOperator(), endpoint: "https://192.0.2.2:2379"}
	op := newOperator(c, client)
	op.Approve = func([]membership.Planned) error {
		client.is = true
		c.After(2*time.Second, func() { c.Lag("m3", 1000) })
		c.After(20*time.Second, c.Heal)
		c.After(24*time.Second, func() { client.is = false })
		return nil
	}
	if _, err := op.Run(t.Context(), membership.Add("m3", []string{url(3)}, true)); err != nil {
		t.Errorf("%v\n%s", err, strings.Join(op.story, "\n"))
	}
	if !slices.Contains(op.story, "doing heal m3") {
		t.Errorf("there was no wait:\n%s", strings.Join(op.story, "\n"))
	}
}

// stale is the client of an operator for whom one member reports an alarm that ended
// long ago.
type stale struct {
	*membershiptest.Operator
	endpoint string
	alarm    membership.Alarm
}

func (s *stale) Status(ctx context.Context, endpoint string) (membership.Status, error) {
	status, err := s.Operator.Status(ctx, endpoint)
	if endpoint == s.endpoint {
		status.Alarms = append(status.Alarms, s.alarm)
	}
	return status, err
}

func TestAlarmsAreReadFromTheLeader(t *testing.T) {
	for cluster, counts := range map[string]bool{
		"m1 leader\nm2\nm3 lagging":  false, // it has not applied the end of the alarm
		"m1 leader\nm2\nm3 ghost":    false,
		"m1 leader\nm2\nm3":          true,
		"m1 stopped\nm2 stopped\nm3": true, // no other member answers
	} {
		c := membershiptest.New(t, cluster)
		const m3 = "https://192.0.2.3:2379"
		client := &stale{c.NewOperator(), m3, membership.Alarm{MemberID: c.ID("m1"), Type: membership.NoSpace}}
		o, err := membership.Observe(t.Context(), client, membership.ObserveOptions{
			Endpoints: append(c.Endpoints(), m3),
			Now:       c.Now,
			Sleep:     c.Sleep,
		})
		if err != nil || (len(o.Alarms) > 0) != counts {
			t.Errorf("%s: error %v, alarms %v", cluster, err, o.Alarms)
		}
	}
}

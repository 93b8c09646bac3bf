package membership_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
)

// restarts returns an automation that restarts each member whose peer URLs were updated.
func restarts(c *membershiptest.Cluster) func(context.Context, membership.Event) error {
	return func(_ context.Context, e membership.Event) error {
		if e.Step == "update" {
			c.Start(e.Member.Name)
		}
		return nil
	}
}

// All members get new peer URLs. Wrong URLs would be noticed only when connections break, so each member has to restart
// before the next one is updated.
func TestMembersMoveOneAtATime(t *testing.T) {
	const target = "m1 11, m2 12, m3 13"
	c := membershiptest.New(t, threeVoters)

	for _, name := range []string{"m1", "m2"} {
		op := newOperator(c, c)
		_, err := op.Run(t.Context(), reach(t, target))
		if !errors.Is(err, fail.ErrUnsafe) || !strings.HasSuffix(err.Error(),
			": "+name+" has new peer URLs, but does not appear to have restarted with them") {
			t.Fatalf("after the update of %s: error %v", name, err)
		}
		if hint := fail.Hint(err).Text; !strings.HasPrefix(hint,
			"etcdha member restart "+name+" --ssh --set listen-peer-urls=") || !strings.Contains(hint, "then repeat this command") {
			t.Errorf("hint %q", hint)
		}
		c.Start(name)
	}

	if _, err := newOperator(c, c).Run(t.Context(), reach(t, target)); err != nil {
		t.Error(err)
	}
	if got, want := c.Changes(), []string{"update m1", "update m2", "update m3"}; !slices.Equal(got, want) {
		t.Errorf("changes %q, want %q", got, want)
	}
}

// If the automation restarts each member, one command updates all of them. It does not rely on an automation that only
// takes notes.
func TestTheAutomationRestartsMembersThatMove(t *testing.T) {
	notes := func(context.Context, membership.Event) error { return nil }
	for name, s := range map[string]struct {
		automation func(*membershiptest.Cluster) func(context.Context, membership.Event) error
		want       []string
	}{
		"restarts":    {restarts, []string{"update m1", "update m2", "update m3"}},
		"takes notes": {func(*membershiptest.Cluster) func(context.Context, membership.Event) error { return notes }, []string{"update m1"}},
	} {
		c := membershiptest.New(t, threeVoters)
		op := newOperator(c, c)
		op.OnStep = s.automation(c)
		_, err := op.Run(t.Context(), reach(t, "m1 11, m2 12, m3 13"))
		if got := c.Changes(); !slices.Equal(got, s.want) || (err == nil) != (len(s.want) == 3) {
			t.Errorf("%s: changes %q, want %q; error %v", name, got, s.want, err)
		}
	}
}

// No other step follows an update either, since it may need the member that was updated. A single member needs no peer URLs.
func TestNoStepFollowsAnUpdateWithoutARestart(t *testing.T) {
	for _, s := range []struct {
		cluster, target string
		want            []string
	}{
		{threeVoters, "m1 1, m2 12", []string{"update m2"}},
		{threeVoters + "\nm4 learner", "m1 1, m2 2, m3 3, m4 14", []string{"update m4"}},
		{"m1 leader peer=http://localhost:2380 client=http://localhost:2379", "m1 1, m2 2", []string{"update m1", "add m2", "promote m2"}},
	} {
		c := membershiptest.New(t, s.cluster)
		c.StartsAfter = time.Second
		_, err := newOperator(c, c).Run(t.Context(), reach(t, s.target))
		if got := c.Changes(); !slices.Equal(got, s.want) || errors.Is(err, fail.ErrUnsafe) != (len(s.want) == 1) {
			t.Errorf("%s to %s: changes %q, want %q; error %v", s.cluster, s.target, got, s.want, err)
		}
	}
}

package membership_test

import (
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
)

// randomCommand returns a change of the members, and its description.
func randomCommand(t *testing.T, d *rand.Rand, w wish, o *membership.Observation) (string, membership.Goal) {
	t.Helper()
	name := o.Members[d.IntN(len(o.Members))].Label()
	host := 30 + d.IntN(200)
	newName, urls := fmt.Sprintf("m%d", host), []string{url(host)}

	switch d.IntN(10) {
	case 0:
		return "add " + newName, membership.Add(newName, urls, true)
	case 1:
		return "remove " + name, membership.Remove(name)
	case 2:
		return "replace " + name, membership.Replace(name, newName, urls)
	case 3:
		return "promote " + name, membership.Promote(name)
	case 4:
		return "move-leader " + name, membership.MoveLeader(name)
	case 5, 6, 7:
		return "update " + name, membership.Update(name, urls)
	}
	return "apply " + w.target, reach(t, w.target)
}

// A script repeats each refused command, and changes nothing else. The simulated members show neither their settings nor
// their peer ports, so only etcdha's own record can tell that one of them has not restarted.
func TestARepeatedCommandIsRefusedAgain(t *testing.T) {
	const commands, repeats = 5, 2
	refusals, awaitedRestarts := 0, 0
	for seed := range uint64(150 / thinning()) {
		d := rand.New(rand.NewPCG(seed, 3))
		w := newWish(d)
		c := membershiptest.New(t, w.cluster)
		c.StartsAfter = time.Second
		run := func(goal membership.Goal) error {
			op := newOperator(c, c.NewOperator())
			op.Wait = 5 * time.Second
			_, err := op.Run(t.Context(), goal)
			return err
		}

		for range commands {
			command, goal := randomCommand(t, d, w, observe(t, c))
			refusal := run(goal)
			if !errors.Is(refusal, fail.ErrUnsafe) {
				continue
			}

			refusals++
			members, changes := c.String(), c.Changes()
			for range repeats {
				if err := run(goal); !errors.Is(err, fail.ErrUnsafe) || err.Error() != refusal.Error() {
					t.Fatalf("seed %d: %s was refused with\n  %v\nand then ended with\n  %v\n%s", seed, command, refusal, err, w.cluster)
				}
				if c.String() != members || !slices.Equal(c.Changes(), changes) {
					t.Fatalf("seed %d: repeating %s led from %q to %q", seed, command, changes, c.Changes())
				}
			}

			if hazard, ok := errors.AsType[*membership.Hazard](refusal); ok && strings.Contains(hazard.Text, "new peer URLs") {
				awaitedRestarts++
			}
		}
	}

	t.Logf("%d refusals, %d of them until a restart", refusals, awaitedRestarts)
	if awaitedRestarts < 20/thinning() || refusals < 2*awaitedRestarts {
		t.Error("too few refusals of one kind")
	}
}

// Until an updated member has restarted, only the commands that do not rely on it are allowed.
func TestCommandsBeforeTheRestartOfAnUpdatedMember(t *testing.T) {
	const cluster = "m1 leader\nm2\nm3\nm4\nm5 stopped\nm6 learner"
	for _, s := range []struct {
		name      string
		goal      membership.Goal
		isRefused bool
	}{
		{"update another", membership.Update("m3", []string{url(13)}), true},
		{"promote", membership.Promote("m6"), true},
		{"remove a healthy member", membership.Remove("m6"), true},
		{"correct the URL", membership.Update("m2", []string{url(22)}), false},
		{"remove a dead member", membership.Remove("m5"), false},
		{"move the leader", membership.MoveLeader("m3"), false},
	} {
		t.Run(s.name, func(t *testing.T) {
			c := membershiptest.New(t, cluster)
			if _, err := newOperator(c, c).Run(t.Context(), membership.Update("m2", []string{url(12)})); err != nil {
				t.Fatal(err)
			}

			_, err := newOperator(c, c).Run(t.Context(), s.goal)
			if errors.Is(err, fail.ErrUnsafe) != s.isRefused || (err != nil) != s.isRefused {
				t.Fatalf("before the restart: error %v, want a refusal: %t", err, s.isRefused)
			}
			if !s.isRefused {
				return
			}

			c.Start("m2")
			if _, err := newOperator(c, c).Run(t.Context(), s.goal); err != nil {
				t.Errorf("after the restart: %v", err)
			}
			records, _ := c.Updates(t.Context(), c.Endpoints()[0])
			if slices.ContainsFunc(records, func(r membership.UpdateRecord) bool { return r.Member == c.ID("m2") }) {
				t.Errorf("the record of m2 remains: %v", records)
			}
		})
	}
}

// If a member's settings are visible, they count for more than its restart.
func TestTheSettingsOfAnUpdatedMemberDecide(t *testing.T) {
	for _, s := range []struct {
		name      string
		host      int // in the settings of m2
		restarts  bool
		isRefused bool
	}{
		{"restarted with the old URL", 2, true, true},
		{"had the new URL before the update", 12, false, false},
	} {
		flags := fmt.Sprintf("flag=--listen-peer-urls=%s flag=--initial-advertise-peer-urls=%[1]s", url(s.host))
		c := membershiptest.New(t, "m1 leader\nm2 "+flags+"\nm3")
		if _, err := newOperator(c, c).Run(t.Context(), membership.Update("m2", []string{url(12)})); err != nil {
			t.Fatal(err)
		}
		if s.restarts {
			c.Start("m2")
		}

		_, err := newOperator(c, c).Run(t.Context(), membership.Update("m3", []string{url(13)}))
		if errors.Is(err, fail.ErrUnsafe) != s.isRefused {
			t.Errorf("%s: error %v, want a refusal: %t", s.name, err, s.isRefused)
		}
	}
}

package membership_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
)

// fate kills a voter at a numbered moment, if the cluster tolerates it. Moments are the end of a step and
// each second of a wait.
type fate struct {
	*operator
	t       *testing.T
	cluster *membershiptest.Cluster
	chance  *rand.Rand
	moments int
	at      int
	victim  string
	lost    bool
}

func (f *fate) moment() {
	f.lost = f.lost || !f.cluster.HasQuorum()
	if f.moments++; f.moments != f.at {
		return
	}
	o := observe(f.t, f.cluster)
	if o.State().Count().Tolerates() < 1 {
		return
	}
	for _, i := range f.chance.Perm(len(o.Members)) {
		if m := o.Members[i]; !m.Learner && m.CaughtUp {
			f.victim = m.Name
			f.cluster.Stop(m.Name)
			return
		}
	}
}

func (f *fate) Waiting(s membership.Step, why advice.Hint) {
	f.operator.Waiting(s, why)
	f.moment()
}

// If a member dies between two steps, the next steps are safe without it or are refused, so quorum is never
// lost. When the member is back, the same command reaches its goal.
func TestMemberDiesBetweenSteps(t *testing.T) {
	deaths, refused, done := 0, 0, 0
	for seed := range uint64(200 / thinning()) {
		chance := rand.New(rand.NewPCG(seed, 3))
		w := newWish(chance)
		if w.downWanted || w.waitsForever || strings.Contains(w.cluster, "corrupt") {
			continue
		}
		c := membershiptest.New(t, w.cluster)
		c.StartsAfter, c.CatchUp = time.Second, time.Second
		f := &fate{operator: newOperator(c, c), t: t, cluster: c, chance: chance, at: 1 + chance.IntN(12)}
		f.Reporter, f.Wait = f, time.Minute
		restart := restarts(c)
		f.OnStep = func(ctx context.Context, e membership.Event) error {
			defer f.moment()
			return restart(ctx, e)
		}
		_, err := f.Run(t.Context(), reach(t, w.target))
		switch {
		case f.victim != "":
			deaths++
			c.Start(f.victim)
		case err != nil:
			t.Fatalf("seed %d: nobody died: %v", seed, err)
		}
		switch {
		case errors.Is(err, fail.ErrUnsafe):
			refused++
		case err == nil:
			done++
		}
		again := newOperator(c, c)
		again.OnStep = restart
		if _, err := again.Run(t.Context(), reach(t, w.target)); err != nil {
			t.Fatalf("seed %d: %s is back: %v\n%s\nchanges %q", seed, f.victim, err, c, c.Changes())
		}
		if f.lost || !c.HasQuorum() {
			t.Fatalf("seed %d: %s died, and quorum was lost\n%s\nchanges %q", seed, f.victim, c, c.Changes())
		}
		if got := members(observe(t, c)); got != w.end() {
			t.Fatalf("seed %d: %s died: got the members %s, want %s\n%s\nchanges %q", seed, f.victim, got, w.end(), c, c.Changes())
		}
	}
	t.Logf("%d members died; %d commands were refused then, %d went on to their end", deaths, refused, done)
	if deaths < 20/thinning() || refused < 5/thinning() {
		t.Error("too few stories for a test")
	}
}

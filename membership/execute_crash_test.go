package membership_test

import (
	"context"
	"errors"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/membershiptest"
)

// mortal is the client of an operator whose process is killed at a numbered call. After that, it changes
// nothing, and its lock stays until the lease ends. A change counts as two calls, since the process can be
// killed before and after it takes effect.
type mortal struct {
	*membershiptest.Operator
	cluster *membershiptest.Cluster
	dies    int // 0: never
	kill    context.CancelFunc

	mu         sync.Mutex
	calls      int
	quorumLost bool
}

// live counts a call. It returns an error if the process was killed.
func (m *mortal) live() error {
	m.mu.Lock()
	defer m.mu.Unlock()
	m.calls++
	m.quorumLost = m.quorumLost || !m.cluster.HasQuorum()
	if m.calls != m.dies {
		return nil
	}
	m.Crash()
	m.kill()
	return membershiptest.ErrCrashed
}

func (m *mortal) Status(ctx context.Context, endpoint string) (membership.Status, error) {
	if err := m.live(); err != nil {
		return membership.Status{}, err
	}
	return m.Operator.Status(ctx, endpoint)
}

func (m *mortal) Members(ctx context.Context, endpoint string, linearizable bool) (membership.List, error) {
	if err := m.live(); err != nil {
		return membership.List{}, err
	}
	return m.Operator.Members(ctx, endpoint, linearizable)
}

func (m *mortal) Change(ctx context.Context, endpoint string, step membership.Step) error {
	if err := m.live(); err != nil {
		return err
	}
	err := m.Operator.Change(ctx, endpoint, step)
	return errors.Join(err, m.live())
}

func (m *mortal) Lock(ctx context.Context, endpoints []string, who string) (membership.Lock, error) {
	if err := m.live(); err != nil {
		return nil, err
	}
	lock, err := m.Operator.Lock(ctx, endpoints, who)
	if err != nil {
		return nil, err
	}
	return lock, m.live()
}

// drama is a cluster, a goal, and the expected members at the end.
type drama struct {
	name, cluster string
	goal          membership.Goal
	end           string
}

// play runs the command until it is killed, and then again to its end. It returns the number of calls of the
// first run.
func (d drama) play(t *testing.T, dies int) (calls int) {
	t.Helper()
	c := membershiptest.New(t, d.cluster)
	c.StartsAfter, c.CatchUp = time.Second, time.Second
	writes := !strings.Contains(d.cluster, "nospace") && !strings.Contains(d.cluster, "corrupt")
	first := &mortal{Operator: c.NewOperator(), cluster: c, dies: dies}
	second := &mortal{Operator: c.NewOperator(), cluster: c}

	for _, m := range []*mortal{first, second} {
		ctx, kill := context.WithCancel(t.Context())
		m.kill = kill
		op := newOperator(c, m)
		op.OnStep = restarts(c)
		_, err := op.Run(ctx, d.goal)
		if hazard, ok := errors.AsType[*membership.Hazard](err); ok && m == second {
			c.Start(hazard.Member.String()) // the first run was killed between an update and its restart
			_, err = op.Run(ctx, d.goal)
		}
		kill()
		if m == second && errors.Is(err, membership.ErrNotFound) {
			err = nil // the first run had removed it
		}

		killed := m == first && dies > 0
		if (err != nil) != killed {
			t.Fatalf("%s, killed at call %d: error %v\n%s\nchanges %q", d.name, dies, err, c, c.Changes())
		}
		if m.quorumLost {
			t.Fatalf("%s, killed at call %d: quorum was lost\n%s\nchanges %q", d.name, dies, c, c.Changes())
		}
		if writes && !c.Write(1) {
			t.Fatalf("%s, killed at call %d: the cluster accepts no write\n%s\nchanges %q", d.name, dies, c, c.Changes())
		}
	}

	if end := members(observe(t, c)); end != d.end {
		t.Fatalf("%s, killed at call %d: in the end there are %s\nwant %s\nchanges %q", d.name, dies, end, d.end, c.Changes())
	}
	return first.calls
}

func voters(hosts ...string) string {
	var out []string
	for _, h := range hosts {
		name, host, _ := strings.Cut(h, "@")
		if host == "" {
			host = name
		}
		out = append(out, "m"+name+" https://192.0.2."+host+":2380 voter")
	}
	slices.Sort(out)
	return strings.Join(out, ", ")
}

// thinning returns by how much a test divides the number of its rounds. The race detector runs with -short.
func thinning() int { return rounds.Of(1, 10) }

// Whenever the process is killed, the same command continues and reaches the goal, and the
// cluster has quorum all the time.
func TestKilledAnywhere(t *testing.T) {
	dramas := []drama{
		{"add", "m1 leader", membership.Add("m2", []string{url(2)}, true), voters("1", "2")},
		{"remove the leader", threeVoters, membership.Remove("deadbeef00000001"), voters("2", "3")},
		{"replace a dead member", "m1 leader\nm2\nm3 stopped", membership.Replace("m3", "m4", []string{url(4)}), voters("1", "2", "4")},
		{"replace a paused member, with NOSPACE", "m1 leader nospace\nm2\nm3 paused",
			membership.Replace("m3", "m4", []string{url(4)}), voters("1", "2", "4")},
		{"replace a dead disk", "m1 leader\nm2\nm3 stopped", membership.Replace("m3", "m3", []string{url(3)}), voters("1", "2", "3")},
		{"replace corrupt data", "m1 leader corrupt\nm2\nm3", membership.Replace("m1", "m4", []string{url(4)}), voters("2", "3", "4")},
		{"replace the leader", threeVoters, membership.Replace("m1", "m4", []string{url(4)}), voters("2", "3", "4")},
		{"one to three", "m1 leader", reach(t, "m1 1, m2 2, m3 3"), voters("1", "2", "3")},
		{"three to one", threeVoters, reach(t, "m2 2"), voters("2")},
		{"both of two move", "m1 leader\nm2", reach(t, "m1 8, m2 9"), voters("1@8", "2@9")},
	}
	dramas[1].cluster = "m1 leader id=deadbeef00000001\nm2\nm3"

	points := 0
	for _, d := range dramas {
		calls := d.play(t, 0)
		for dies := 0; dies < calls; dies += thinning() {
			d.play(t, dies+1)
			points++
		}
	}

	t.Logf("killed at %d points of %d commands", points, len(dramas))
	if points < 1000/thinning() {
		t.Errorf("only %d points", points)
	}
}

// The same for random clusters and targets, killed at random calls.
func TestRandomChangesAreKilledAtRandomCalls(t *testing.T) {
	const kills = 3
	points, commands := 0, 0
	for seed := range uint64(150 / thinning()) {
		chance := rand.New(rand.NewPCG(seed, 2))
		w := newWish(chance)
		if w.downWanted || w.waitsForever || strings.Contains(w.cluster, "corrupt") { // these prevent locks
			continue
		}

		d := drama{w.target, w.cluster, reach(t, w.target), w.end()}
		commands++
		calls := d.play(t, 0)
		for range min(kills, calls) {
			d.play(t, 1+chance.IntN(calls))
			points++
		}
	}

	t.Logf("killed at %d points of %d commands", points, commands)
	if points < 100/thinning() {
		t.Errorf("only %d points", points)
	}
}

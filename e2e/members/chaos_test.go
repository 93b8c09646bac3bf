package members

import (
	"context"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

var (
	chaosRuns = flag.Int("chaos-runs", 5, "number of random stories in TestChaos_long; five cover each command")
	chaosSeed = flag.Uint64("chaos-seed", 1, "seed of the first story; each next one adds 1")
)

// TestChaos_long runs random stories. The membership changes while members are killed, stopped and cut off, etcdha
// is killed, and a second operator runs the same command. Members that are dead from the start stay dead.
// When the other members are healthy again, there is a quorum, every acknowledged write exists, and repeating
// the command reaches its target.
func TestChaos_long(t *testing.T) {
	t.Parallel()
	struck := &tally{of: make(map[string]int)}
	var stories []story
	for i := range *chaosRuns {
		seed := *chaosSeed + uint64(i)
		stories = append(stories, story{fmt.Sprintf("seed %d", seed), func(t *testing.T) {
			rnd := rand.New(rand.NewPCG(seed, 4))
			s := newChaosStory(seed, rnd)
			t.Logf("-chaos-runs=1 -chaos-seed=%d: %s", seed, s)
			s.play(t, rnd, struck)
		}})
	}
	atOnce(t, stories)
	t.Logf("mishaps that struck%s", struck)
}

// tally counts events by name.
type tally struct {
	mu sync.Mutex
	of map[string]int
}

func (c *tally) add(what string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.of[what]++
}

func (c *tally) String() string {
	c.mu.Lock()
	defer c.mu.Unlock()
	var b strings.Builder
	for _, what := range slices.Sorted(maps.Keys(c.of)) {
		fmt.Fprintf(&b, "\n%4d %s", c.of[what], what)
	}
	return b.String()
}

// chaosStory is a story, chosen before it begins.
type chaosStory struct {
	version        string
	members, hosts int
	dead           string // the member that is dead for good, or ""
	stopped        bool   // it hangs, as after SIGSTOP
	args           []string
	target         []string // voters in the end
	mishaps        []mishap
}

const (
	kill           = "kill"    // kill a member, which is then restarted
	pause          = "pause"   // a member
	isolate        = "isolate" // cut a member off from all others
	cut            = "cut"     // cut a link in one direction
	killEtcdha     = "kill etcdha"
	killAndFree    = "kill etcdha, free its lock" // as an operator does who knows that it is dead
	secondOperator = "second operator"            // another process with the same command
	// A member fails for the rest of the test. The cluster survives that when it happens, and no later step may
	// change that.
	failForLong = "fail for long"
)

// mishap is one failure.
type mishap struct {
	afterStep bool          // it waits for the next step
	delay     time.Duration // before it
	kind      string
	host      int // index among the running hosts, modulo their number
	lasts     time.Duration
	stop      bool // failForLong uses SIGSTOP
}

func (s *chaosStory) String() string {
	var b strings.Builder
	fmt.Fprintf(&b, "etcd %s, %d members, dead: %q (SIGSTOP: %v); etcdha %s",
		s.version, s.members, s.dead, s.stopped, strings.Join(s.args, " "))
	for _, m := range s.mishaps {
		fmt.Fprintf(&b, "\n%s, after a step: %v, after %v, for %v", m.kind, m.afterStep, m.delay, m.lasts)
	}
	return b.String()
}

// newChaosStory returns the story of a seed. Consecutive seeds take turns with versions and commands.
func newChaosStory(seed uint64, rnd *rand.Rand) *chaosStory {
	s := &chaosStory{version: e2etest.EtcdVersions[seed%3], members: []int{1, 3, 3, 3, 5}[rnd.IntN(5)]}
	s.hosts = s.members + 2
	for i := range s.members {
		s.target = append(s.target, fmt.Sprintf("m%d", i+1))
	}

	if s.members > 1 && rnd.IntN(2) == 0 {
		s.dead, s.stopped = s.target[rnd.IntN(s.members)], rnd.IntN(3) == 0
	}
	s.chooseCommand(seed%5, rnd)

	kinds := []string{kill, pause, isolate, cut, killEtcdha, killAndFree, secondOperator}
	for range 3 + rnd.IntN(3) {
		s.mishaps = append(s.mishaps, mishap{
			afterStep: rnd.IntN(4) > 0, delay: time.Duration(rnd.IntN(400)) * time.Millisecond,
			kind: kinds[rnd.IntN(len(kinds))], host: rnd.IntN(60),
			lasts: time.Duration(200+rnd.IntN(2500)) * time.Millisecond,
		})
	}
	if rnd.IntN(2) == 0 {
		long := mishap{kind: failForLong, afterStep: rnd.IntN(3) > 0, host: rnd.IntN(60), stop: rnd.IntN(2) == 0}
		s.mishaps = slices.Insert(s.mishaps, rnd.IntN(len(s.mishaps)), long)
	}

	if s.args[0] == "remove" { // it reports no steps, and is fast
		for i := range s.mishaps {
			s.mishaps[i].afterStep, s.mishaps[i].delay = false, s.mishaps[i].delay/8
		}
	}
	return s
}

// chooseCommand chooses a command that removes the dead member, if there is one.
func (s *chaosStory) chooseCommand(n uint64, rnd *rand.Rand) {
	if n == 0 {
		s.dead, s.stopped = "", false // no member can be added beside a dead one
	}

	victim := s.dead
	if victim == "" {
		victim = s.target[rnd.IntN(len(s.target))]
	}
	without := slices.DeleteFunc(slices.Clone(s.target), func(name string) bool { return name == victim })
	first, second := fmt.Sprintf("m%d", s.members+1), fmt.Sprintf("m%d", s.members+2)

	switch {
	case n == 0:
		s.args, s.target = []string{"add", first}, append(s.target, first)
	case n == 1 && s.members > 1:
		s.args, s.target = []string{"remove", victim}, without
	case n == 2 && s.dead != "" && !s.stopped:
		s.args = []string{"replace", victim, victim} // on the same host, with a new disk
	case n == 3 && s.members == 5:
		s.args, s.target = []string{"apply"}, without[1:] // one voter less
	case n == 3:
		s.args, s.target = []string{"apply"}, append(without, first, second)
	default:
		s.args, s.target = []string{"replace", victim, first}, append(without, first)
	}
	slices.Sort(s.target)
}

// command returns the arguments, which are the same for each run.
func (s *chaosStory) command(t *testing.T, c *site) []string {
	var all []string
	for _, m := range c.Members {
		all = append(all, m.Name)
	}

	args := e2etest.With(c.on(all...), "member")
	switch s.args[0] {
	case "add":
		return e2etest.With(args, e2etest.With(s.args, "--peer-urls="+c.host(s.args[1]).PeerURL, "--wait=1m")...)
	case "replace":
		return e2etest.With(args, e2etest.With(s.args, "--peer-urls="+c.host(s.args[2]).PeerURL, "--wait=1m", "--yes")...)
	case "apply":
		text := "members:\n"
		for _, name := range s.target {
			text += fmt.Sprintf("- {name: %s, peerURLs: [%q]}\n", name, c.host(name).PeerURL)
		}
		file := filepath.Join(t.TempDir(), "target.yaml")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		return e2etest.With(args, "apply", "--target="+file, "--no-backup", "--wait=1m", "--yes")
	}
	return e2etest.With(args, "remove", c.id(s.args[1]), "--yes")
}

func (s *chaosStory) play(t *testing.T, rnd *rand.Rand, struck *tally) {
	c := newSite(t, s.version, s.members, s.hosts)
	w := c.write()
	w.flows(t)
	storm := newStorm(t, c, s.command(t, c), struck)
	t.Cleanup(func() { t.Logf("events:\n%s", storm.said()) })
	if s.stopped {
		c.pause(s.dead)
		storm.patience = 15 * time.Second // each observation waits for the stopped member
	} else if s.dead != "" {
		c.kill(s.dead)
		if err := os.RemoveAll(c.host(s.dead).DataDir); err != nil {
			t.Fatal(err)
		}
		c.mayRun(s.dead) // as another member
	}
	c.operate()
	storm.blow(s.mishaps)

	wait.Until(t, "there is a quorum again", func(context.Context) error { return c.onAnyHost(c.checkQuorum) })
	storm.recover()
	wait.Until(t, "all other members are healthy again", func(context.Context) error { return c.allAnswer(s.dead) })
	if rnd.IntN(4) > 0 {
		storm.freeLock("") // otherwise the last run waits for the lease of a killed one
	}
	start := time.Now()
	out, stderr, code := e2etest.Run(t, e2etest.Tool("etcdha"), storm.command...)
	if code != 0 && !isRemoved(stderr) {
		t.Fatalf("the command after all failures: exit %d\n%s%s", code, out, stderr)
	}
	if got := c.voters(); !slices.Equal(got, s.target) || len(c.learners()) > 0 {
		t.Errorf("voters: %v, expected %v; learners: %v\n%s%s", got, s.target, c.learners(), out, stderr)
	}
	w.flows(t)
	w.stop(t)
	t.Logf("the last run took %v", time.Since(start).Round(time.Millisecond))
}

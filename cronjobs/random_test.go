package cronjobs

import (
	"math/rand/v2"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/status/jobname"
)

// Days of schedules with everything that can go wrong: instances are killed, stopped and started; the lock changes hands or is
// lost; jobs fail, take long, or take longer than a lease to stop; stores are unavailable or lose answers; the configuration
// changes. Afterwards each slot was run once or is reported as missed once, no instance could act after its term, nothing
// has overlapped, and all jobs continue.
func TestRandomDays(t *testing.T) {
	days := []struct{ name, zone, start string }{
		{"an ordinary day", "UTC", "2026-06-10T00:00:00Z"},
		{"the day that has 23 hours", "Europe/Berlin", "2026-03-28T20:00:00Z"},
		{"the day that has 25 hours", "Europe/Berlin", "2026-10-24T20:00:00Z"},
		{"a shift of half an hour", "Australia/Lord_Howe", "2026-04-04T06:00:00Z"},
		{"a midnight that is skipped", "Africa/Cairo", "2026-04-23T14:00:00Z"},
	}
	for _, day := range rounds.Of(days, days[:1]) {
		t.Run(day.name, func(t *testing.T) {
			t.Parallel()
			for seed := range rounds.Of[uint64](10, 1) {
				randomStory(t, seed, day.zone, day.start, 30*time.Hour, []config.Job{
					zonedIn(t, jobname.Snapshot, "0 * * * *", day.zone), zonedIn(t, jobname.VerifySample, "30 2 * * *", day.zone),
					zonedIn(t, jobname.Prune, "*/20 * * * *", day.zone), zonedIn(t, jobname.Defrag, "15 1,2,3,4 * * *", day.zone),
					zonedIn(t, jobname.Health, "*/5 * * * *", day.zone),
				})
			}
		})
	}
	t.Run("a month of weeks", func(t *testing.T) {
		rounds.FullOnly(t)
		t.Parallel()
		for seed := range uint64(2) {
			randomStory(t, seed, "America/New_York", "2026-10-15T00:00:00Z", 31*24*time.Hour, []config.Job{
				zonedIn(t, jobname.Snapshot, "@daily", "America/New_York"), zonedIn(t, jobname.Verify, "30 1 * * 0", "America/New_York"),
				zonedIn(t, jobname.Rehearse, "30 2 * * sun", "America/New_York"), zonedIn(t, jobname.Prune, "@every 9h", "UTC"),
			})
		}
	})
}

func zonedIn(t *testing.T, name jobname.Name, spec, zone string) config.Job {
	t.Helper()
	z, err := time.LoadLocation(zone)
	if err != nil {
		t.Fatal(err)
	}
	return zoned(t, name, spec, z)
}

// chaos is a random story.
type chaos struct {
	*world
	seed     uint64
	clusters []config.Cluster
	length   time.Duration

	dice  sync.Mutex
	r     *rand.Rand
	down  bool // the stores
	quiet bool // there are no more failures
	steps []step
	over  map[begun]time.Time // the ends of terms and deadlines that runs have outlasted
	late  map[begun]bool      // runs that completed after that, by slot

	nodes map[string]*node // nil: it is down
}

func randomStory(t *testing.T, seed uint64, zone, start string, length time.Duration, jobs []config.Job) {
	t.Helper()
	if t.Failed() {
		return // one failed story is enough
	}
	tell(t, start, func(w *world) {
		c := &chaos{world: w, seed: seed, length: length, r: rand.New(rand.NewPCG(seed, 2)), nodes: make(map[string]*node),
			over: make(map[begun]time.Time), late: make(map[begun]bool)}
		for _, name := range []string{"c1", "c2"} {
			of := slices.Clone(jobs)
			for i := range of {
				of[i].Jitter = time.Duration(c.n(4)) * time.Minute
			}
			c.clusters = append(c.clusters, named(name, of...))
			w.ballot(name)
		}
		w.do, w.add, w.last = c.work, c.keeps, func(string) error { return c.store() }
		c.tell()
		if t.Failed() { // a repetition may differ, because the scheduler decides which goroutine gets the next random number
			t.Logf("this was seed %d in %s", seed, zone)
		}
	})
}

func (c *chaos) n(n int) int {
	c.dice.Lock()
	defer c.dice.Unlock()
	return c.r.IntN(n)
}

func (c *chaos) chance(percent int) bool { return c.n(100) < percent }

func (c *chaos) tell() {
	names := []string{"a", "b", "c"}
	for _, name := range names {
		c.nodes[name] = c.start(name, c.clusters...)
	}

	for end := time.Now().Add(c.length); time.Now().Before(end); {
		time.Sleep(time.Duration(c.n(int(c.length / 60))))
		name := names[c.n(len(names))]
		switch n := c.nodes[name]; {
		case c.chance(40):
			b, next := c.ballots[c.clusters[c.n(2)].Name], append(names, "")[c.n(4)]
			if c.chance(75) {
				b.lose(next)
			} else {
				b.give(next)
			}
		case c.chance(25):
			c.dice.Lock()
			c.down = !c.down
			c.dice.Unlock()
		case n == nil:
			c.nodes[name] = c.start(name, c.clusters...)
		case c.chance(40):
			c.nodes[name] = nil
			n.kill()
		case c.chance(40):
			c.nodes[name] = nil
			n.stop()
		default:
			if err := n.configure(func(f *config.File) { f.Concurrency = 1 + c.n(3); f.SpoolDir += "/x" }); err != nil {
				c.t.Error(err)
			}
		}
	}

	c.calm(names)
	c.judge()
}

// calm ends all failures, and leaves one instance running.
func (c *chaos) calm(names []string) {
	c.dice.Lock()
	c.down, c.quiet = false, true
	c.dice.Unlock()

	for _, name := range names[1:] {
		if n := c.nodes[name]; n != nil {
			n.stop()
		}
	}
	if c.nodes["a"] == nil {
		c.nodes["a"] = c.start("a", c.clusters...)
	}
	for _, b := range c.ballots {
		b.give("a")
	}

	time.Sleep(4 * time.Hour)
	synctest.Wait()
	c.goesOn(c.nodes["a"])
	c.nodes["a"].stop()
}

// goesOn checks that every job still runs.
func (c *chaos) goesOn(n *node) {
	for _, s := range n.Fleet().Clusters {
		for i, j := range s.Jobs {
			latest := c.clusters[0].Jobs[i].Schedule.Latest(time.Now().Add(-10 * time.Minute))
			if j.Last == nil || j.Last.Slot.Before(latest) && j.Last.Finished.Before(latest) { // otherwise a long run has missed it
				if !c.ever(s.Name, j.Name) && j.Name != jobname.Snapshot && !j.Next.IsZero() {
					continue // slots before the first record are unknown
				}
				c.t.Errorf("%s of %s stands still: last %+v, the newest slot is %s", j.Name, s.Name, j.Last, latest)
			}
			if !j.Next.After(time.Now().Add(-time.Minute)) {
				c.t.Errorf("%s of %s is next at %s", j.Name, s.Name, j.Next)
			}
		}
	}
}

// ever reports whether a job has left a record.
func (c *chaos) ever(cluster string, job jobname.Name) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.ContainsFunc(c.kept, func(r keptRecord) bool { return r.Cluster == cluster && r.Job == job })
}

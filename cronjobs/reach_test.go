package cronjobs

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/election"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/status/jobname"
)

// What an instance reaches.
const (
	everything = iota
	oneOfTwoStores
	nothing
)

type reachingNode struct {
	*node
	reaches atomic.Int32
}

type reachingWorker struct {
	Worker
	node *reachingNode
}

func (w reachingWorker) Reach(ctx context.Context) (bool, error) {
	reaches := w.node.reaches.Load()
	if reaches == everything {
		return true, nil
	}
	_, _ = takes(8*time.Second)(ctx, "", Run{})
	return reaches == oneOfTwoStores, errors.New("no answer")
}

// withTwo runs a story with the preferred instance and a standby, at each phase between their checks.
func withTwo(t *testing.T, story func(w *world, first, second *reachingNode)) {
	for phase := time.Second / 2; phase < reachPeriod; phase += time.Second {
		tell(t, "2026-03-10T08:50:00Z", func(w *world) {
			names, table := []string{"a", "b"}, &table{}
			if election.Prefer("c", names) == "b" {
				names = []string{"b", "a"}
			}
			start := func(name string) *reachingNode {
				n := &reachingNode{node: w.node(name, named("c", w.job(jobname.Snapshot, "* * * * *")))}
				n.o.Open = func(f *config.File, c config.Cluster) (Worker, error) {
					worker, err := n.open(f, c)
					return reachingWorker{worker, n}, err
				}
				table.seat(n.node)
				n.run()
				time.Sleep(time.Minute + phase)
				return n
			}
			first, second := start(names[0]), start(names[1])
			defer first.stop()
			defer second.stop()
			story(w, first, second)
		})
	}
}

func (n *reachingNode) staysActive() {
	n.w.t.Helper()
	for i := range 300 {
		if !n.of("c").Here {
			n.w.t.Fatalf("%s is not active after %d s", n.name, i)
		}
		time.Sleep(time.Second)
	}
}

func TestHandoverWithinAMinute(t *testing.T) {
	for _, reach := range [][2]int32{{nothing, everything}, {oneOfTwoStores, everything}, {nothing, oneOfTwoStores}} {
		withTwo(t, func(_ *world, first, second *reachingNode) {
			first.reaches.Store(reach[0])
			second.reaches.Store(reach[1])
			time.Sleep(time.Minute)
			second.staysActive()
		})
	}
}

func TestNoHandoverIfAllInstancesShareAnOutage(t *testing.T) {
	withTwo(t, func(_ *world, first, second *reachingNode) {
		for _, reach := range []int32{nothing, everything, oneOfTwoStores, everything} {
			first.reaches.Store(reach)
			second.reaches.Store(reach)
			first.staysActive()
		}
	})
}

func TestAllAreFitAfterACommonFailure(t *testing.T) {
	withTwo(t, func(w *world, first, second *reachingNode) {
		w.change(func() {
			w.do = func(context.Context, string, Run) (string, error) { return "", fail.Usagef("no room") }
		})
		time.Sleep(10 * time.Minute)
		second.staysActive()
		w.change(func() { w.do = nil })
		time.Sleep(5 * time.Minute)
		first.staysActive()
	})
}

type failingWorker struct {
	Worker
	checks *atomic.Int32
}

func (w failingWorker) Reach(context.Context) (bool, error) {
	w.checks.Add(1)
	return false, errors.New("no answer")
}

func TestFailedChecksOfAFleetAddLittleLoad(t *testing.T) {
	tell(t, "2026-03-10T08:50:00Z", func(w *world) {
		var fleet []config.Cluster
		for i := range 100 {
			fleet = append(fleet, named(fmt.Sprint("c", i)))
		}
		var checks atomic.Int32
		n := w.node("a", fleet...)
		n.o.Open = func(f *config.File, c config.Cluster) (Worker, error) {
			worker, err := n.open(f, c)
			return failingWorker{worker, &checks}, err
		}
		(&table{}).seat(n)
		n.run()
		defer n.stop()
		time.Sleep(time.Minute)
		checks.Store(0)
		var total, peak int32
		for range 60 {
			time.Sleep(time.Second)
			count := checks.Swap(0)
			total, peak = total+count, max(peak, count)
		}
		if total < 400 || total > 470 {
			t.Errorf("got %d checks in a minute, want 400 (as in a healthy fleet) to 470", total)
		}
		if peak > 20 {
			t.Errorf("got up to %d checks in a second, want at most 20", peak)
		}
	})
}

// On an overloaded machine, the checks of all instances fail at random, and a backup takes minutes.
func TestBackupsFinishUnderOverload(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	withTwo(t, func(w *world, first, second *reachingNode) {
		var finished, interrupted atomic.Int32
		w.change(func() {
			w.do = func(ctx context.Context, cluster string, r Run) (string, error) {
				summary, err := takes(4*time.Minute)(ctx, cluster, r)
				if err != nil {
					interrupted.Add(1)
				} else {
					finished.Add(1)
				}
				return summary, err
			}
		})
		handovers, wasFirst := 0, true
		for range 90 {
			first.reaches.Store(nothing * random.Int32N(2))
			second.reaches.Store(nothing * random.Int32N(2))
			time.Sleep(30 * time.Second)
			if first.of("c").Here != wasFirst {
				handovers, wasFirst = handovers+1, !wasFirst
			}
		}
		if got := finished.Load(); got < 8 {
			t.Errorf("got %d backups in 45 minutes, want at least 8", got)
		}
		expect.Equal(t, "interrupted backups", interrupted.Load(), 0)
		if handovers > 3 {
			t.Errorf("got %d handovers in 45 minutes, want at most 3", handovers)
		}
	})
}

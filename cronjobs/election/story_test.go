package election_test

import (
	"fmt"
	"math/rand/v2"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdha/etcdha/cronjobs/election"
	"github.com/etcdha/etcdha/internal/testing/rounds"
)

// Random failures of instances and of etcd, and work that stops slowly: two instances never act at the same
// time, none may act after its term, and in the end the preferred one is active.
func TestRandomFailuresKeepOneActiveInstance(t *testing.T) {
	for seed := range rounds.Of[uint64](500, 10) {
		synctest.Test(t, func(t *testing.T) { story(t, seed) })
		if t.Failed() {
			t.Fatalf("seed %d", seed)
		}
	}
}

func story(t *testing.T, seed uint64) {
	w, r := newWorld(t, seed, 11, 22, 33), rand.New(rand.NewPCG(seed, 7))
	w.lazy = r.IntN(2) == 0
	count := 2 + r.IntN(3)
	members := [][]uint64{{22, 11, 33, 0}, {0, 0, 0, 0}, {44, 0, 22, 33}}[r.IntN(3)]

	var names []string
	for i := range count {
		name := fmt.Sprintf("cp-%d", i+1)
		names = append(names, name)
		w.start(w.host(name, members[i]))
		sleepUpTo(r, 20*time.Second)
	}

	for range 5 + r.IntN(15) {
		w.befall(r, w.hosts[r.IntN(count)])
		sleepUpTo(r, []time.Duration{time.Second, 5 * time.Second, 40 * time.Second}[r.IntN(3)])
	}

	w.note("the failures end")
	w.setAlarm(false)
	w.setQuorum(true)
	for _, h := range w.hosts {
		h.thaw()
		h.set("reachable", func() { h.cut, h.slow, h.unfit = false, 0, false })
		if h.now == nil {
			w.start(h)
		}
	}
	w.mu.Lock()
	w.lazy = false
	w.mu.Unlock()

	time.Sleep(12 * lease) // two terms may be slow to stop
	if name, unlocked := w.active(); name != election.Prefer("production", names) || unlocked {
		t.Errorf("in the end %q is active (unlocked: %t):\n%s", name, unlocked, w.diary.String())
	}
}

func sleepUpTo(r *rand.Rand, d time.Duration) {
	time.Sleep(time.Duration(r.Int64N(int64(d))))
}

// befall causes a random event.
func (w *world) befall(r *rand.Rand, h *host) {
	what, slow := r.IntN(13), time.Duration(r.Int64N(int64(3*time.Second)))
	switch {
	case h.now == nil:
		w.start(h)
	case what == 0 || what == 1:
		h.kill()
	case what == 2:
		h.end()
	case h.frozen != nil:
		h.thaw()
	case what == 3 || what == 4:
		h.freeze()
	case what == 5 || what == 6:
		h.set("cut or not", func() { h.cut = !h.cut })
	case what == 7:
		h.set(fmt.Sprintf("slow by %s", slow), func() { h.slow = slow })
	case what == 8:
		h.set("fast", func() { h.slow = 0 })
	case what == 9:
		w.setQuorum(!w.quorum)
	case what == 10:
		h.set("fit or not", func() { h.unfit = !h.unfit })
	default:
		w.setAlarm(!w.alarm)
	}
}

package election_test

import (
	"fmt"
	"log/slog"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"
)

// world is an etcd with leases, and hosts with instances. It runs in a synctest bubble.
type world struct {
	stays bool // see [election.Options.Stays]; set before the first instance starts

	t       *testing.T
	r       *rand.Rand
	log     slog.Handler
	voters  []uint64
	hosts   []*host
	running sync.WaitGroup

	mu       sync.Mutex
	keys     map[string]*key // by "active" or the name of an instance
	alarm    bool
	alarmEnd time.Time
	quorum   bool
	lazy     bool // acts are slow, and the work of a term may outlast the lease
	freed    int  // how often the lock became free

	terms   map[*term]bool // current ones
	acting  *term          // the last one that acted
	acted   time.Time
	over    map[*term]bool // ended, and another one has acted since
	diary   strings.Builder
	faulted bool
}

type term struct {
	host     *process
	unlocked bool
	member   uint64
	ended    func() bool
	lazy     bool // started while the world was lazy
	unknown  bool // no other instance can know of it
	excused  bool // its host was frozen: it cannot stop in time, but must not act
	// another instance acts without a lock as well: they cannot know of each other
	doubled bool
	// another instance took the lock at the very end of the alarm, without having seen the alarm
	unaware bool
}

func newWorld(t *testing.T, seed uint64, voters ...uint64) *world {
	w := &world{
		t: t, log: slog.DiscardHandler, r: rand.New(rand.NewPCG(seed, 6)), voters: voters, quorum: true,
		keys: make(map[string]*key), terms: make(map[*term]bool), over: make(map[*term]bool),
	}
	t.Cleanup(w.finish)
	return w
}

func (w *world) begin(t *term) {
	w.mu.Lock()
	defer w.mu.Unlock()

	w.notes("%s begins a term (unlocked: %t)", t.host.self.Name, t.unlocked)
	t.lazy = w.lazy
	entry := w.keys[t.host.self.Name]
	t.unknown = t.unlocked && (entry == nil || time.Since(entry.made) < lease)

	for other := range w.terms {
		if w.crossed(other, t) {
			other.unaware = true
		}
		if w.crossed(t, other) {
			t.unaware = true
		}
		// Two instances that started after the alarm cannot know of each other if one of them has no voter on
		// its host.
		bothUnknown := t.unknown && other.unknown
		if bothUnknown && (!w.beside(t) || !w.beside(other)) {
			other.doubled, t.doubled = true, true
		}
		bothUnlocked := t.unlocked && other.unlocked
		doubled := t.doubled && other.doubled && bothUnlocked
		excused := other.excused || other.unaware || t.unaware
		endedLazily := other.lazy && other.ended()
		if !doubled && !excused && !endedLazily {
			w.fault("%s begins a term while %s is active", t.host.self.Name, other.host.self.Name)
		}
	}

	w.terms[t] = true
	t.host.alarmed = t.host.alarmed && t.unlocked
	if !t.unlocked {
		t.host.saw = time.Now()
	}
}

// crossed reports whether one term has no lock, and the other has a lock from the very end of the alarm,
// without having seen the alarm: it knew the previous holder, and the alarm began and ended between two of
// its requests.
func (w *world) crossed(without, under *term) bool {
	missedAlarm := !under.host.saw.IsZero() && under.host.saw.Before(w.alarmEnd) && !under.host.alarmed
	justEnded := !w.alarm && time.Since(w.alarmEnd) < retry+2*requestTime
	oneHasLock := without.unlocked && !under.unlocked
	return oneHasLock && missedAlarm && justEnded
}

func (w *world) beside(t *term) bool { return slices.Contains(w.voters, t.member) }

func (w *world) end(t *term) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.notes("%s ends its term", t.host.self.Name)
	delete(w.terms, t)
}

// lingers returns how long a term needs to stop: mostly within the time that it has, sometimes longer than a
// lease.
func (w *world) lingers() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.lazy && w.r.IntN(4) == 0 {
		return time.Duration(w.r.Int64N(int64(2 * lease)))
	}
	return time.Duration(w.r.Int64N(int64(spare - time.Second)))
}

// takes returns the duration of an act.
func (w *world) takes() time.Duration {
	w.mu.Lock()
	defer w.mu.Unlock()
	if !w.lazy {
		return 0
	}
	return time.Duration(w.r.Int64N(int64([]time.Duration{time.Second / 4, spare}[w.r.IntN(2)])))
}

// act records an act of a term, for which MayAct was asked at asked.
func (w *world) act(t *term, asked time.Time) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if t.unaware && t.unlocked {
		return
	}
	if t.doubled && (w.acting == nil || w.acting.unlocked) {
		return // two instances without a lock may act, but not one without and one with a lock
	}

	if w.over[t] {
		w.fault("%s acts, although %s has acted since", t.host.self.Name, w.acting.host.self.Name)
	}
	if w.acting != t && w.acting != nil {
		if w.acted.After(asked) {
			w.fault("%s acts, although %s has acted since the call of MayAct", t.host.self.Name, w.acting.host.self.Name)
		}
		w.over[w.acting] = true
	}

	w.acting, w.acted = t, time.Now()
}

// fault records a violation. w.mu is held.
func (w *world) fault(format string, args ...any) {
	if !w.faulted {
		w.notes("HERE: "+format, args...)
	}
	w.faulted = true
}

func (w *world) note(format string, args ...any) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.notes(format, args...)
}

var epoch = time.Date(2000, 1, 1, 0, 0, 0, 0, time.UTC) // the start time of a bubble

func (w *world) notes(format string, args ...any) {
	fmt.Fprintf(&w.diary, "%8.3f %s\n", time.Since(epoch).Seconds(), fmt.Sprintf(format, args...))
}

// active returns the instance that acts now, or "".
func (w *world) active() (name string, unlocked bool) {
	w.mu.Lock()
	defer w.mu.Unlock()
	if w.acting == nil || time.Since(w.acted) > time.Second {
		return "", false
	}
	return w.acting.host.self.Name, w.acting.unlocked
}

// finish ends all instances, and prints the events if there was a violation.
func (w *world) finish() {
	for _, h := range w.hosts {
		h.thaw()
		if h.now != nil {
			h.now.stop()
		}
	}
	w.running.Wait()
	if w.faulted {
		w.t.Errorf("two were active:\n%s", w.diary.String())
	}
}

// locksAndWaits checks, after a pause, that one has the lock and waits for acts, which does not see that.
func (w *world) locksAndWaits(one, acts *host, pause time.Duration) {
	w.t.Helper()
	for w.lockedBy() != one.self.Name {
		time.Sleep(retry / 4)
	}
	time.Sleep(pause)
	if got := w.inTerm(); len(got) != 1 || got[0] != acts.self.Name {
		w.t.Errorf("%s act", got)
	}
	time.Sleep(lease)
	w.expect(one, false)
}

package election_test

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/etcdha/etcdha/cronjobs/election"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// After the end of a term, MayAct returns an error although the lock is still there: while lead stops, and
// for goroutines that it has left running.
func TestMayActAfterTerm(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 11)
		p := &process{host: w.host("cp-1", 11)}
		ctx, stop := context.WithCancel(t.Context())
		terms := 0
		var left election.Term
		election.New(election.Options{
			Cluster: "production", Self: "cp-1", Registry: p, Now: time.Now, Log: slog.New(slog.DiscardHandler),
		}).Run(ctx, func(ctx context.Context, term election.Term) {
			if terms++; terms == 1 {
				left = term
				return
			}
			if err := left.MayAct(); err == nil || err.Error() != "this instance is no longer active: its work is done" {
				t.Errorf("after the first term: %v", err)
			}
			if err := term.MayAct(); err != nil {
				t.Errorf("the second term: %v", err)
			}
			stop()
			for range 10 {
				expect.Equal(t, "error of MayAct", fmt.Sprint(term.MayAct()), "this instance is no longer active: context canceled")
				expect.Equal(t, "holder of the lock", w.lockedBy(), "cp-1")
				time.Sleep(retry)
			}
		})
		if terms != 2 || w.lockedBy() != "" {
			t.Errorf("%d terms, and %q has the lock", terms, w.lockedBy())
		}
	})
}

// An alarm has ended, and the instance that acts without a lock is cut off and does not notice. The next
// instance takes the lock and waits for it. So does another one that takes the lock from there.
func TestLockTakenFromWaitingInstance(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 11, 22, 33)
		w.setAlarm(true)
		one, two, three := w.host("cp-1", 11), w.host("cp-2", 22), w.host("cp-3", 33)
		w.start(one)
		time.Sleep(lease)
		w.expect(one, true)
		one.set("cut", func() { one.cut = true })
		w.setAlarm(false)
		w.start(two)
		time.Sleep(retry)
		w.start(three)
		time.Sleep(time.Second)
		two.end()
		time.Sleep(2 * retry)
		if w.lockedBy() != "cp-3" {
			t.Errorf("%q has the lock", w.lockedBy())
		}
		w.expect(one, true)
		time.Sleep(lease)
		w.expect(three, false)
	})
}

// An instance with the lock sees an alarm, and is cut off until it ends. Then it waits as well.
func TestAlarmSeenUnderLock(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 11, 22)
		had, acts := w.host("cp-1", 11), w.host("cp-2", 22)
		had.busy = true
		w.start(had)
		time.Sleep(2 * lease)
		w.start(acts)
		time.Sleep(2 * lease)
		w.setAlarm(true)
		time.Sleep(2 * lease)
		w.expect(had, false)
		had.set("cut", func() { had.cut = true })
		time.Sleep(3 * lease)
		w.expect(acts, true)
		acts.set("cut", func() { acts.cut = true })
		w.setAlarm(false)
		had.set("reachable", func() { had.cut = false })
		w.locksAndWaits(had, acts, retry/4)
	})
}

// If lead returns early, its term ends, and another one follows later.
func TestLeadReturnsEarly(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 11)
		p := &process{host: w.host("cp-1", 11)}
		ctx, stop := context.WithCancel(t.Context())
		terms := 0
		election.New(election.Options{
			Cluster: "production", Self: "cp-1", Registry: p, Now: time.Now, Log: slog.New(slog.DiscardHandler),
		}).Run(ctx, func(ctx context.Context, term election.Term) {
			if err := term.MayAct(); err != nil {
				t.Errorf("term %d: %v", terms, err)
			}
			if terms++; terms == 3 {
				stop()
			}
		})
		if terms != 3 {
			t.Errorf("%d terms", terms)
		}
		if len(w.keys) > 0 {
			t.Errorf("left behind: %v", w.keys)
		}
	})
}

// The end of a term is logged at once, although its work may take long to stop. Otherwise, two instances
// would seem to be active.
func TestEndOfTermIsLoggedAtOnce(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 11)
		p := &process{host: w.host("cp-1", 11)}
		var log lockedLog
		ctx, stop := context.WithCancel(t.Context())
		time.AfterFunc(lease+time.Second, func() { w.setQuorum(false) })
		said := false
		election.New(election.Options{
			Cluster: "production", Self: "cp-1", Registry: p, Now: time.Now, Log: slog.New(slog.NewTextHandler(&log, nil)),
		}).Run(ctx, func(term context.Context, _ election.Term) {
			<-term.Done()
			time.Sleep(time.Second) // stopping
			said = strings.Contains(log.String(), "this instance is no longer active")
			stop()
		})
		if !said {
			t.Errorf("not logged before the work had stopped:\n%s", log.String())
		}
	})
}

// lockedLog is a buffer that can be read while it is written.
type lockedLog struct {
	mu   sync.Mutex
	text strings.Builder
}

func (l *lockedLog) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *lockedLog) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

func TestAnInstanceThatStaysHandsOverOnlyIfItCannotWork(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := newWorld(t, 1, 11, 22)
		w.stays = true
		first, preferred := w.host("cp-1", 11), w.host("cp-2", 22)
		if election.Prefer("production", []string{"cp-1", "cp-2"}) == "cp-1" {
			first, preferred = preferred, first
		}

		w.start(first)
		time.Sleep(2 * lease)
		w.start(preferred)
		time.Sleep(10 * lease)
		w.expect(first, false)

		first.set("unfit", func() { first.unfit = true })
		time.Sleep(2 * lease)
		w.expect(preferred, false)
	})
}

package jobs

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// hanging is a store that hangs after the first bytes of a Put.
type hanging struct {
	reached chan struct{} // gets an element for each call that hangs
	end     chan struct{} // closed when the store answers again
	hangs   atomic.Bool
	calls   atomic.Int32 // made while the store hangs
}

// hang makes a store hang from the first bytes of the next backup.
func (w *world) hang(store string) *hanging {
	b := &hanging{reached: make(chan struct{}, 100), end: make(chan struct{})}
	asked := func() error {
		if b.hangs.Load() {
			b.calls.Add(1)
		}
		return nil
	}
	w.through(store, &faulty{
		open: func(context.Context, string) error { return asked() },
		list: func(context.Context) error { return asked() },
		put: func(_ context.Context, key string) error {
			if b.hangs.Load() || strings.Contains(key, "/db.zst") {
				b.hangs.Store(true)
				b.reached <- struct{}{}
				<-b.end
			}
			return nil
		},
	})
	return b
}

// recovers lets the store answer again, and waits until the abandoned calls have returned.
func (w *world) recovers(b *hanging) {
	w.Helper()
	b.hangs.Store(false)
	close(b.end)
	wait.Until(w, "the abandoned calls have returned", func(context.Context) error {
		n := w.going("hung")
		return wait.That(n == 0, "%d are left", n)
	})
}

// going returns the number of current calls to a store.
func (w *world) going(store string) int {
	w.stores.mu.Lock()
	defer w.stores.mu.Unlock()
	k := w.stores.calls[keyOf(config.Store{URL: w.dirs[store]})].Value()
	if k == nil {
		return 0
	}
	k.mu.Lock()
	defer k.mu.Unlock()
	return len(k.inFlight)
}

// hangsSoon shortens the time without progress after which calls to a store are abandoned. Other stores keep
// the usual time, because the disk of a test can be slow.
func (w *world) hangsSoon(store string) {
	w.stores.idleTimeout = func(c config.Store) time.Duration {
		if c.URL == w.dirs[store] {
			return 5 * time.Second
		}
		return time.Hour
	}
}

// A store that hangs during a save fails alone, long before the deadline of the job. It gets no more calls
// until it answers. Then it gets the missing backup.
func TestStoreHangsDuringSave(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, "hung", "sound")
	w.hangsSoon("hung")
	b := w.hang("hung")
	worker := w.worker()

	for i := range 3 { // the first worker makes the call that hangs; the others are as after a reload
		slot := w.slot()
		summary, err := w.worker().Do(t.Context(), runOf(jobname.Snapshot, slot, nil))
		if err == nil {
			t.Fatalf("slot %d: got no error, want one for the hanging store", i)
		}
		expect.Contains(t, err, "store hung: ", "an earlier request has been hanging since ")
		expect.Omits(t, err, "store sound")
		expect.Contains(t, fail.Hint(err), "mount")
		expect.Equal(t, fmt.Sprintf("slot %d: kind of the error", i), kindOf(err), status.KindStore)
		if !strings.Contains(summary, "in sound,") {
			t.Errorf("summary %q", summary)
		}
		w.must(worker.Add(t.Context(), recordOf(jobname.Snapshot, slot)))
		if s := worker.Observe(t.Context()).Stores[0]; !strings.Contains(s.Err, "an earlier request has been hanging since ") {
			t.Errorf("seen: %+v", s)
		}
	}

	if n := b.calls.Load(); n != 0 || len(b.reached) != 1 {
		t.Errorf("%d calls while it hung, of which %d hang", n, len(b.reached))
	}
	if ids := w.ids("sound"); len(ids) != 3 {
		t.Errorf("in sound %q", ids)
	}

	left, err := os.ReadDir(w.spool)
	w.must(err)
	if len(left) != 0 {
		t.Errorf("spool: %v", left)
	}

	w.recovers(b)
	w.stores.openStore = NewStores().openStore
	if summary := w.mustDo(jobname.Snapshot, w.slot()); !strings.Contains(summary, "in hung and sound,") {
		t.Errorf("summary %q", summary)
	}
}

// If a save is interrupted while a store hangs, the error names the backup in the other stores, and the store
// that hangs.
func TestSaveInterruptedWhileStoreHangs(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, "hung", "sound")
	w.stores.grace = 100 * time.Millisecond
	b := w.hang("hung")

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	go func() {
		<-b.reached
		for idle := 0; idle < 20; { // there are also no calls between two calls
			time.Sleep(10 * time.Millisecond)
			idle++
			if len(w.found("sound", "manifest.json")) == 0 || w.going("sound") > 0 {
				idle = 0
			}
		}
		cancel()
	}()

	summary, err := w.worker().Do(ctx, runOf(jobname.Snapshot, w.slot(), nil))
	expect.ErrorIs(t, err, context.Canceled)
	expect.Contains(t, err, "store hung: store unavailable: an earlier request has been hanging since ")
	expect.Omits(t, err, "store sound")
	if !strings.Contains(summary, "in sound,") {
		t.Errorf("summary %q", summary)
	}

	w.recovers(b)
}

// found returns the files with a name in a store.
func (w *world) found(store, name string) []string {
	found, _ := filepath.Glob(filepath.Join(w.dirs[store], "production", "*", "snapshots", "*", name))
	return found
}

package cronjobs

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcdha/etcdha/cronjobs/notify"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// Capturer is a [Worker] that can write every change in its cluster to a store.
type Capturer interface {
	// Capture writes the cluster's changes to one store, and returns soon after ctx ends. It retries after failures of
	// the cluster or the store. If Capture returns before ctx ends, the daemon calls it again after a pause.
	Capture(ctx context.Context, run CaptureRun) error
}

// CaptureRun holds the parameters of [Capturer.Capture], which writes a cluster's changes to one store for as long as this
// instance is active.
type CaptureRun struct {
	Store  string
	MayAct func() error // see [Run.MayAct]

	// InTurn calls save, a function that takes a backup, as if it were a run of the snapshot job. InTurn applies the snapshot
	// job's deadline, and keeps save from overlapping with an exclusive job such as defrag.
	InTurn func(ctx context.Context, save func(context.Context) error) error

	// Report receives the state of the capture. Each argument may be zero:
	//   - complete is the time up to which the store has every change.
	//   - err is the reason why nothing is being captured.
	//   - damage is the newest damage found in the change log.
	Report func(complete time.Time, err, damage error)
}

// captureState is what a capture has reported.
type captureState struct {
	status.Capture
	failure *status.Failure // nil while the capture works
}

// capturePause is the wait before a failed capture (the copying of etcd's changes to a store) is restarted. Kubernetes compacts
// etcd's history after five minutes. The pause is far shorter, so the restarted capture can still read the changes that it
// missed during a brief failure.
const capturePause = 30 * time.Second

// capture writes the cluster's changes to a store until this instance stops being the active one. At shutdown, capture keeps
// running for as long as the running jobs are allowed to finish.
func (t *term) capture(ctx context.Context, worker Capturer, store string) {
	c := t.opened.cluster

	// Allocate a new status for each call. A call from an earlier period as the active instance may still be running, and must
	// not overwrite the status of this call.
	state := &captureState{Capture: status.Capture{Store: store}}
	c.mu.Lock()
	c.captures[store] = state
	c.mu.Unlock()

	run := CaptureRun{Store: store, MayAct: t.lock.MayAct, InTurn: c.saveInTurn}
	run.Report = func(complete time.Time, err, damage error) { c.updateCapture(state, complete, err, damage) }

	for logged := ""; ; {
		err := t.captureOnce(ctx, worker, run)
		if ctx.Err() != nil {
			return
		}

		run.Report(time.Time{}, err, nil)
		if text := fmt.Sprint(err); text != logged {
			logged = text
			c.log.Error("changes are not captured", "store", store, "error", err, "hint", fail.Hint(err), "pause", capturePause)
		}

		if !c.sleep(ctx, capturePause) {
			return
		}
	}
}

// reloadWait is how long a reload waits for a capture to store its last changes.
const reloadWait = time.Second

// captureOnce calls [Capturer.Capture]. During a reload, it does not wait long for a slow store, because that would pause the captures
// to all other stores. The next configuration's capture reads the same changes again, and a store accepts only one of the two uploads.
func (t *term) captureOnce(ctx context.Context, worker Capturer, run CaptureRun) error {
	c := t.opened.cluster
	call := timer.Start(func() (_ struct{}, err error) {
		defer fail.Recover(c.log, &err)
		return struct{}{}, worker.Capture(ctx, run)
	})

	_, err := call.Wait(ctx, reloadWait, nil)
	if !c.keepsCandidacy() {
		_, err = call.Wait(context.WithoutCancel(ctx), 0, nil)
	}
	return err
}

// updateCapture stores the state that a capture has reported.
func (c *cluster) updateCapture(state *captureState, complete time.Time, err, damage error) {
	c.mu.Lock()
	before := *state
	if !complete.IsZero() {
		state.Complete = complete
	}
	state.Err, state.Hint = "", advice.Hint{}
	state.failure = nil
	state.Damage = ""
	state.Refused = errors.Is(err, fail.ErrUsage)
	if damage != nil {
		state.Damage = damage.Error()
	}
	if err != nil {
		state.Err, state.Hint = err.Error(), fail.Hint(err)
		state.failure = addAttempt(before.failure, err, c.o.Now())
		state.failure.Store = state.Store
	}
	c.mu.Unlock()

	if err != nil {
		c.addTrouble("capture into "+before.Store, err)
	}

	hasBegun := before.Complete.IsZero() && !complete.IsZero()
	if hasChanged := (err != nil) != (before.Err != ""); hasChanged || hasBegun {
		// The writing of changes to this store has just started, failed or recovered, so read the stores again. The stored
		// changes may now cover a new period. It is also possible that the backup to which they must be applied is gone.
		signal(c.observeNow)
	}
}

// saveInTurn implements [CaptureRun.InTurn].
func (c *cluster) saveInTurn(ctx context.Context, save func(context.Context) error) error {
	leave, ok := c.enter(ctx, jobname.Snapshot)
	if !ok {
		return fmt.Errorf("%w before it began", errInterrupted)
	}
	defer leave()

	deadline := jobname.Snapshot.Traits().Deadline
	if j := c.job(jobname.Snapshot); j != nil {
		deadline = j.Deadline
	}
	ctx, cancel := context.WithTimeout(ctx, deadline)
	defer cancel()

	err := save(ctx)
	c.noteSave(err)
	return err
}

// captureStatus returns the state of each configured capture. c.mu must be held.
func (c *cluster) captureStatus() (all []status.Capture) {
	for _, store := range c.config.Capture {
		capture := status.Capture{Store: store}
		if state := c.captures[store]; state != nil {
			capture = state.Capture
		}
		all = append(all, capture)
	}
	return all
}

// notifyHoles sends an event for each store whose log of etcd changes has a new gap since the previous observation. The cluster
// cannot be restored to a time within such a gap.
func (c *cluster) notifyHoles(previous status.Cluster) {
	c.mu.Lock()
	stores := c.observed.Stores
	isActive := c.isActive
	c.mu.Unlock()

	for i, s := range stores {
		before := previous.Stores[i].Log
		holes := s.Log.Holes
		if !isActive || before.Read.IsZero() || len(holes) == 0 {
			continue
		}

		hole := holes[len(holes)-1]
		if n := len(before.Holes); n > 0 && !hole.Since.After(before.Holes[n-1].Since) {
			continue
		}

		c.log.Warn("the change log is missing the changes of a period, so the cluster cannot be restored to a moment in that period",
			"store", s.Name, "since", hole.Since, "until", hole.Until)
		c.send(notify.Event{
			Kind:    notify.Notice,
			Subject: notify.Backups,
			Hint:    advice.Hintf("%s shows which moments can be restored", advice.Command("etcdha snapshot list --history")),
			Text: fmt.Sprintf("%s: the change log in store %s has a hole of %s starting at %s UTC; that period cannot be restored",
				c.config.Name, s.Name, status.Age(hole.Length()), status.Date(hole.Since)),
		})
	}
}

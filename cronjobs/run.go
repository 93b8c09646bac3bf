package cronjobs

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// errInterrupted is the error of a run that was cut short because this instance stopped being active or is exiting. A daemon
// writes no record of such a run, so the next active instance repeats it.
var errInterrupted = errors.New("the run was interrupted")

// run holds the state of one scheduled run of a job, across all its attempts.
type run struct {
	term        *term
	job         *job
	record      status.Record
	deadline    time.Time
	nextSlotAt  time.Time // start of the next scheduled run, or the zero time if there is none
	isForChange bool      // see [Run.IsForChange]

	steps Steps

	// refusedSince is when the current series of refusals began, or zero if the last attempt had another error.
	refusedSince time.Time

	// audit is the result of the last audit attempt. It is atomic because an attempt that hangs is abandoned, and may still
	// write its result later.
	audit  atomic.Pointer[status.Audit]
	backup atomic.Value // id of the saved backup, as a string
}

// run waits until the job may start, runs it for the scheduled time that is due, and records the result. It returns false if no
// run was completed.
func (t *term) run(ctx context.Context, j *job) bool {
	c := t.opened.cluster
	leave, ok := c.enter(ctx, j.Name)
	if !ok {
		return false
	}
	defer leave()

	// Plan again, because further scheduled times may have passed while c.enter was waiting.
	p, _ := c.decide(j, c.o.Now())
	if p.slot.IsZero() || p.at.After(c.o.Now()) {
		return false
	}

	j.recheck.begin(p)
	j.wasForChange = p.isForChange
	_, err := t.runSlot(ctx, j, p, leave)
	return !errors.Is(err, errInterrupted)
}

// runSlot runs a job as planned in p, and records the result unless the run was interrupted. It returns the run's record and
// error. The caller must call [cluster.enter] first, and pass the function that enter returns as leave.
func (t *term) runSlot(ctx context.Context, j *job, p plan, leave func()) (status.Record, error) {
	c := t.opened.cluster
	now := c.o.Now()
	r := &run{term: t, job: j, deadline: now.Add(j.Deadline), isForChange: p.isForChange, record: c.newRecord(j, p, now)}
	r.record.Unlocked = t.lock.Unlocked
	if next := j.Schedule.Next(p.slot); !next.IsZero() {
		r.nextSlotAt = next.Add(j.jitter)
	}

	summary, err := r.tryUntilDone(ctx, leave)
	c.setRunning(j, time.Time{}, 0)
	if errors.Is(err, errInterrupted) {
		c.log.Warn("a run was interrupted", "job", j.Name, "slot", p.slot, "error", err)
		return r.record, err
	}

	r.record = c.withResult(r.record, err)
	r.record.Summary = summary
	r.record.Audit = r.audit.Load()
	r.record.Backup, _ = r.backup.Load().(string)

	// The run that this one has replaced may have recorded its failure only after this run began. That alert needs a recovery.
	if t.isOnce && j.Name != jobname.Snapshot && err == nil {
		_ = t.opened.readLast(ctx, j) // after an error, the earlier reading applies
	}

	t.opened.finishRun(ctx, j, r.record)
	if err != nil {
		c.addTrouble(string(j.Name), err)
	}
	// Observe the effects of the job. A frequent read-only job such as health has none, so it needs no observation.
	if !j.Name.Traits().Watch {
		signal(c.observeNow)
	}
	return r.record, err
}

// newRecord returns the record of a run that has no result yet.
func (c *cluster) newRecord(j *job, p plan, started time.Time) status.Record {
	return status.Record{
		Format: 1, Cluster: c.config.Name, Job: j.Name, Slot: p.slot, Started: wallTime(started), Missed: p.missed,
		Instance: c.o.Instance, Etcdha: c.o.Version, Schedule: j.schedule(),
	}
}

// withResult returns the record of a run that ends now. err is nil if the run has passed.
func (c *cluster) withResult(r status.Record, err error) status.Record {
	r.Finished = wallTime(c.o.Now())
	r.Passed = err == nil
	if err != nil {
		hint := fail.Hint(err)
		r.Error = err.Error()
		r.Hint, r.Commands = hint.Text, hint.Commands
		r.Kind = errorKind(err)
	}
	return r
}

// tryUntilDone repeats the job until it passes, fails with a final error, or has no time for another attempt.
func (r *run) tryUntilDone(ctx context.Context, leave func()) (string, error) {
	c := r.term.opened.cluster
	limited, cancel := context.WithTimeout(ctx, r.job.Deadline)
	defer cancel()

	// Stop counting the current attempt toward the limit of concurrent runs, even after a panic.
	defer func() {
		if leave != nil {
			leave()
		}
	}()

	for pause := firstPause; ; pause = min(2*pause, maxPause) {
		summary, err := r.try(limited)
		if r.job.Name == jobname.Snapshot {
			c.noteSave(err)
		}
		leave()

		switch {
		case err == nil:
			return summary, nil
		case ctx.Err() != nil || r.term.lock.MayAct() != nil:
			return "", fmt.Errorf("%w: %w", errInterrupted, err)
		case limited.Err() != nil:
			err = &deadlineError{r.job.Deadline, err}
		}

		failure := c.noteFailure(r.job, err)
		wait := shortenPause(pause, failure)
		isOver := limited.Err() != nil || isFinal(r.job.Name, err)
		if isOver || !r.hasTime(wait) || r.hasLastingRefusal(err) {
			return summary, err
		}

		r.logRetry(ctx, wait.Round(time.Second), err)
		c.addTrouble(string(r.job.Name), err)
		if failure != nil && failure.IsLasting() {
			c.notifyAttempt(r.job, c.withResult(r.record, err))
		}
		if hasImproved := r.pause(limited, wait); hasImproved {
			// Failures during an outage raise no alert. If they outlast it, short pauses keep the alert from being late.
			pause = firstPause / 2
		}

		var ok bool
		leave, ok = c.enter(limited, r.job.Name)
		switch {
		case ctx.Err() != nil || c.accepting.Err() != nil:
			if ok {
				leave()
			}
			return "", fmt.Errorf("%w: %w", errInterrupted, err)
		case !ok:
			return summary, err // the deadline passed while the run waited for other jobs
		case !r.hasTime(0):
			leave()
			return summary, err
		}
	}
}

// shortenPause limits a pause so that an attempt starts when the failure would become lasting. That attempt decides whether the
// webhooks are told, so a shorter trouble raises no alert. f may be nil.
func shortenPause(pause time.Duration, f *status.Failure) time.Duration {
	if f == nil || f.IsLasting() {
		return pause
	}
	return min(pause, status.AlertAfter-f.Last.Sub(f.First))
}

// refusalLimit is how long a run of [Daemon.Once] retries a refusal. A person or a script may be waiting for its exit code.
const refusalLimit = 2 * time.Minute

// hasLastingRefusal reports whether a run of [Daemon.Once] has met only refusals for refusalLimit. Call it after each failed attempt.
func (r *run) hasLastingRefusal(err error) bool {
	if !r.term.isOnce || !isFinalOrRefusal(r.job.Name, err) {
		r.refusedSince = time.Time{}
		return false
	}

	now := r.term.opened.cluster.o.Now()
	if r.refusedSince.IsZero() {
		r.refusedSince = now
	}
	return now.Sub(r.refusedSince) >= refusalLimit
}

// logRetry logs that an attempt failed and will be retried. If a frequent job such as health was already failing, the message
// has debug level only. A new error is not hidden by this, because logRun reports it at the end of the run.
func (r *run) logRetry(ctx context.Context, pause time.Duration, err error) {
	c := r.term.opened.cluster
	level := slog.LevelWarn
	c.mu.Lock()
	if last := r.job.last; r.job.Name.Traits().Watch && last != nil && !last.Passed {
		level = slog.LevelDebug
	}
	c.mu.Unlock()

	c.log.Log(ctx, level, "a job failed and will be retried", "job", r.job.Name, "attempt", r.record.Attempts, "in", pause, "error", err,
		"hint", fail.Hint(err))
}

// try makes one attempt to run the job. A panic is returned as an error, so it is retried, recorded and reported like
// any failure.
func (r *run) try(ctx context.Context) (summary string, err error) {
	o := r.term.opened
	lock := r.term.lock
	defer fail.Recover(o.cluster.log, &err)

	if err := lock.MayAct(); err != nil {
		return "", err
	}

	r.record.Attempts++
	o.cluster.setRunning(r.job, r.record.Started, r.record.Attempts)
	return o.worker.Do(ctx, Run{Job: r.job.Name, Slot: r.record.Slot, Attempt: r.record.Attempts, IsForChange: r.isForChange,
		MayAct: lock.MayAct, Unlocked: lock.Unlocked, Beside: r.term.isConcurrent, Audited: r.audit.Store, Steps: &r.steps,
		Saved: func(id string) { r.backup.Store(id) }, Suspicious: r.term.onSuspicious})
}

// hasTime reports whether another attempt may start after a pause.
func (r *run) hasTime(pause time.Duration) bool {
	begin := r.term.opened.cluster.o.Now().Add(pause)
	return begin.Before(r.deadline) && (r.nextSlotAt.IsZero() || begin.Before(r.nextSlotAt))
}

// setRunning sets the start time and attempt number that the status page shows for a job. A zero time means that the
// job is not running.
func (c *cluster) setRunning(j *job, running time.Time, attempt int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	j.runningSince = running
	j.attempt = attempt
}

// enter waits until an attempt may start: no conflicting job is running, and the instance is below its limit of
// concurrent runs. Watch jobs, such as health, never wait.
//
// If ok is true, the caller must call the returned function when the attempt ends. Calling it more than once is safe.
func (c *cluster) enter(ctx context.Context, name jobname.Name) (leave func(), ok bool) {
	if name.Traits().Watch {
		if !c.accept() {
			return nil, false
		}
		return sync.OnceFunc(c.inFlight.Done), true
	}

	if !c.acquire(ctx, name) {
		return nil, false
	}
	if !c.accept() {
		c.release(name)
		return nil, false
	}

	c.countAttempt(name, 1)
	return sync.OnceFunc(func() {
		c.countAttempt(name, -1)
		c.release(name)
		c.inFlight.Done()
	}), true
}

// acquire waits until this run may start. Every run needs a place in c.gate, which limits the daemon's concurrent runs. An
// exclusive job also needs the semaphore c.exclusive. acquire never holds the place while it waits for the semaphore, or the
// reverse. It returns false if ctx ends or the cluster is stopped.
func (c *cluster) acquire(ctx context.Context, name jobname.Name) bool {
	ctx, cancel := c.untilStopping(ctx)
	defer cancel()

	for c.gate.enter(ctx, name == jobname.Snapshot) == nil {
		if !name.Traits().Exclusive {
			return true
		}

		select {
		case c.exclusive <- struct{}{}:
			return true
		default:
		}

		// Another exclusive job is running, so this run must wait for it. Meanwhile, stop counting this run toward the limit of
		// concurrent runs, so that another run can start.
		c.gate.leave(name == jobname.Snapshot)
		select {
		case c.exclusive <- struct{}{}:
			// The other exclusive job has finished. This run gave up its place among the concurrent runs, and must not hold the
			// semaphore while it waits for a new place. So release the semaphore and start over.
			<-c.exclusive
		case <-ctx.Done():
			return false
		}
	}
	return false
}

// release undoes acquire: it stops counting the run toward the limit of concurrent runs, and frees the semaphore of an
// exclusive job.
func (c *cluster) release(name jobname.Name) {
	if name.Traits().Exclusive {
		<-c.exclusive
	}
	c.gate.leave(name == jobname.Snapshot)
}

func (c *cluster) countAttempt(name jobname.Name, delta int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.runningAttempts += delta
	if name == jobname.Snapshot {
		c.runningSaves += delta
	}
}

func (c *cluster) noteSave(err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.saveFailed = err != nil
}

// wallTime returns t in UTC without its monotonic reading, so that it compares equal to the same time read from a record.
func wallTime(t time.Time) time.Time { return t.UTC().Round(0) }

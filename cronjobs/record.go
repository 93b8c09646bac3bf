package cronjobs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdha/etcdha/cronjobs/jobname"
	"github.com/etcdha/etcdha/cronjobs/status"
	"github.com/etcdha/etcdha/internal/fail"
)

const (
	// recordTimeout limits the time to write a record, also at the end of a term, whose lease
	// is not renewed any more.
	recordTimeout = 10 * time.Second
	// maxUnsaved limits the records of a job that wait for a store. A store keeps no more of them either.
	maxUnsaved = 100
	// maxHold is how long an unsaved record keeps this instance from handing the cluster over. It is longer
	// than the restart of a store takes.
	maxHold = 10 * time.Minute
)

// kind returns the kind of an error for its record.
func kind(err error) string {
	_, late := errors.AsType[*lateError](err)
	own, known := errors.AsType[KindError](err)
	switch {
	case late:
		return status.KindDeadline
	case known && own.Kind() == status.KindChanges: // a good backup does not end this failure
		return status.KindChanges
	case known && own.Kind() == status.KindPutOff:
		return status.KindPutOff
	case errors.Is(err, fail.ErrVerification):
		return status.KindVerification
	case errors.Is(err, fail.ErrUnsafe):
		return status.KindUnsafe
	case errors.Is(err, fail.ErrUsage):
		return status.KindUsage
	case known:
		return own.Kind()
	}
	return status.KindOther
}

// final reports whether another attempt would fail as well. Of joined errors, all have to be final: a store
// that was unavailable for a while gets another attempt. Usage errors, permanent failures and the findings of an
// audit are always final. What a snapshot finds unsafe or damaged is not: it may pass, as when a new leader is elected.
//
//nolint:errorlint // each error of the tree is checked by itself
func final(job jobname.Name, err error) bool {
	for ; err != nil; err = errors.Unwrap(err) {
		if kind, ok := err.(interface{ Is(error) bool }); ok {
			always := kind.Is(fail.ErrUsage) || kind.Is(fail.ErrPermanent) || kind.Is(fail.ErrFindings)
			refused := kind.Is(fail.ErrVerification) || kind.Is(fail.ErrUnsafe)
			if always || refused && job != jobname.Snapshot {
				return true
			}
		}
		if several, ok := err.(interface{ Unwrap() []error }); ok {
			return !slices.ContainsFunc(several.Unwrap(), func(err error) bool { return !final(job, err) })
		}
	}
	return false
}

// lateError is the error of a run that exceeded its deadline.
type lateError struct {
	deadline time.Duration
	err      error
}

func (e *lateError) Error() string { return fmt.Sprintf("not done within %s: %v", e.deadline, e.err) }

func (e *lateError) Unwrap() error { return e.err }

// unsaved is a record that no store has accepted yet.
type unsaved struct {
	record  status.Record
	offered bool // a store may have accepted it without an answer
}

// ended logs a completed run, sends its event, and writes its record.
func (o *opened) ended(ctx context.Context, j *job, r status.Record) {
	c := o.cluster
	before, failing := c.noteRun(j, &r)
	news := !r.Job.Traits().Watch || before == nil || before.Passed != r.Passed || !alike(before.Error, r.Error)
	c.logRun(r, news)
	if news && r.Job.Traits().Watch && !r.Passed { // the verdict decides which alert this is
		signal(c.look)
	}
	c.o.Ran(r)
	stored := r // the job points to r, which must not change
	stored.Undelivered = c.tell(j, before, failing, r)
	if r.Passed {
		c.o.Passed(c.config.Name, j.Job)
	}
	deliveryHasChanged := before != nil && before.Undelivered != stored.Undelivered
	if news || deliveryHasChanged {
		o.keep(ctx, j, stored)
	}
}

// noteRun completes the record of a run with what is known of the run before. It returns the record of
// that one, and since when the job has failed.
func (c *cluster) noteRun(j *job, r *status.Record) (before *status.Record, failing time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	before, failing = j.last, j.failing
	r.Missed = min(r.Missed+unreported(before), MaxMissed)
	if before != nil && !r.Passed {
		r.LastSuccess = before.LastSuccess
		if before.Passed {
			r.LastSuccess = before.Finished
		}
	}
	j.note(r)
	j.life = c.observed.ID
	if r.Job == jobname.Snapshot {
		c.judge(r.Passed)
	}
	return before, failing
}

const (
	// hopeless is how long all snapshots have to fail before another instance should try. A single one may fail for
	// any reason. So may all within a few seconds, as on a host that is cut off and about to lose the lock.
	hopeless = 30 * time.Second
	// unfitFor is how long the other instance keeps the cluster. It is longer than the pauses of most schedules.
	unfitFor = 24 * time.Hour
)

// judge updates whether this instance is fit to take backups. c.mu is held.
func (c *cluster) judge(passed bool) {
	now := c.o.Now()
	switch {
	case passed:
		c.failed, c.unfit = time.Time{}, time.Time{}
	case c.failed.IsZero():
		c.failed = now
	case now.Sub(c.failed) >= hopeless:
		c.unfit = now.Add(unfitFor)
	}
}

// unreported returns the slots that were missed before the last run, if that run has no record: its
// instance was killed after the backup, and no other record counts these slots.
func unreported(last *status.Record) int {
	if last == nil || last.Instance != "" {
		return 0
	}
	return last.Missed
}

// keep writes a record, also if the term has just ended: the run did happen. If no store accepts the
// record, it waits in memory, and so do all later ones.
func (o *opened) keep(ctx context.Context, j *job, r status.Record) {
	c := o.cluster
	c.mu.Lock()
	j.unsaved = append(j.unsaved, unsaved{record: r})
	j.unsaved = j.unsaved[max(0, len(j.unsaved)-maxUnsaved):]
	known := j.known
	c.mu.Unlock()
	if !known {
		c.log.Warn("cannot save this job's result yet, because the job history cannot be read", "job", r.Job, "slot", r.Slot)
		return
	}
	if err := o.offer(context.WithoutCancel(ctx), j); err != nil {
		c.log.Error("cannot save this job's result to any store yet", "job", r.Job, "slot", r.Slot, "error", err)
	}
}

// offer writes the unsaved records, oldest first. It stops at the first one that is still not accepted,
// and returns its error.
//
// The last record of the job has to be known before: another instance may have counted the slots of
// unsaved records as missed.
func (o *opened) offer(ctx context.Context, j *job) error {
	c := o.cluster
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()
	for {
		u, ok := c.offering(j)
		if !ok {
			return nil
		}
		err := o.worker.Add(ctx, u.record)
		switch {
		case errors.Is(err, ErrRecorded) && !u.offered:
			c.log.Error("another instance also ran this scheduled job", "job", j.Name, "slot", u.record.Slot)
			c.trouble(string(j.Name), fmt.Errorf("the job scheduled for %s was run twice: %w", u.record.Slot.Format(time.RFC3339), err))
		case errors.Is(err, ErrRecorded): // it was accepted before, and the answer was lost
		case err != nil:
			c.trouble(string(j.Name), fmt.Errorf("write the record: %w", err))
			return err
		}
		c.mu.Lock()
		j.taken(u.record.Slot)
		c.mu.Unlock()
	}
}

// offering returns the next record to write, and marks it as offered. It returns false if there is none.
func (c *cluster) offering(j *job) (u unsaved, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if len(j.unsaved) == 0 {
		return unsaved{}, false
	}
	u = j.unsaved[0]
	j.unsaved[0].offered = true
	return u, true
}

// stuck reports whether a record has waited for so long that another instance should try, since it may reach
// the stores. The mount of a store may be broken on this host only. c.mu is held.
func (j *job) stuck(now time.Time) bool {
	return len(j.unsaved) > 0 && now.Sub(j.unsaved[0].record.Finished) >= maxHold
}

// taken removes the unsaved records up to a slot. c.mu is held.
func (j *job) taken(slot time.Time) {
	j.unsaved = slices.DeleteFunc(j.unsaved, func(u unsaved) bool { return !u.record.Slot.After(slot) })
}

package cronjobs

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

const (
	// recordTimeout limits the time to write the record of a run. The write needs a limit of its own, because it continues even
	// if this instance stops being active and the job's context is canceled.
	recordTimeout = 10 * time.Second

	// maxUnsaved is the maximum number of unsaved records per job. A store retains the same number of records.
	maxUnsaved = 100

	// maxRecordWait limits how long this instance delays a handover to another instance because a job's result is not yet
	// stored. It is long enough for a store to restart.
	maxRecordWait = 10 * time.Minute
)

// errorKind classifies an error for the Kind field of a [status.Record].
func errorKind(err error) string {
	_, isLate := errors.AsType[*deadlineError](err)
	own, hasKind := errors.AsType[KindError](err)

	switch {
	case isLate:
		return status.KindDeadline
	case hasKind && own.Kind() == status.KindChanges:
		// Damage in the stored log of etcd changes gets its own kind, because a later successful backup does not repair it.
		return status.KindChanges
	case hasKind && own.Kind() == status.KindPutOff:
		return status.KindPutOff
	case errors.Is(err, fail.ErrVerification):
		return status.KindVerification
	case errors.Is(err, fail.ErrUnsafe):
		return status.KindUnsafe
	case errors.Is(err, fail.ErrUsage):
		return status.KindUsage
	case hasKind:
		return own.Kind()
	}
	return status.KindOther
}

// isFinal reports whether retrying the job after err is pointless.
//
// Usage errors and audit findings are always final. A failed verification or safety check is also final, except in the snapshot
// job. There, a retry can succeed, for example after etcd has elected a new leader.
func isFinal(job jobname.Name, err error) bool { return allPartsAre(err, finalKinds(job)...) }

// isFinalOrRefusal is like [isFinal], but also counts a refusal, as of an unknown key. A refusal usually lasts, but it may also end
// after seconds, when every server has learned of a new key.
func isFinalOrRefusal(job jobname.Name, err error) bool {
	return allPartsAre(err, append(finalKinds(job), fail.ErrPermanent)...)
}

func finalKinds(job jobname.Name) []error {
	if job == jobname.Snapshot {
		return []error{fail.ErrUsage, fail.ErrFindings}
	}
	return []error{fail.ErrUsage, fail.ErrFindings, fail.ErrVerification, fail.ErrUnsafe}
}

// allPartsAre reports whether err has one of the kinds. A joined error has them only if all its parts do, because one part may say
// that a store was briefly unavailable.
//
//nolint:errorlint // each error of the tree is checked by itself
func allPartsAre(err error, kinds ...error) bool {
	for ; err != nil; err = errors.Unwrap(err) {
		if kind, ok := err.(interface{ Is(error) bool }); ok && slices.ContainsFunc(kinds, kind.Is) {
			return true
		}

		if several, ok := err.(interface{ Unwrap() []error }); ok {
			return !slices.ContainsFunc(several.Unwrap(), func(err error) bool { return !allPartsAre(err, kinds...) })
		}
	}
	return false
}

// deadlineError is the error of a run that exceeded its deadline.
type deadlineError struct {
	deadline time.Duration
	err      error
}

func (e *deadlineError) Error() string {
	return fmt.Sprintf("not done within %s: %v", e.deadline, e.err)
}

func (e *deadlineError) Unwrap() error { return e.err }

// unsavedRecord is a record that no store has accepted yet.
type unsavedRecord struct {
	record       status.Record
	wasAttempted bool // whether a write was attempted; it may have succeeded even if no response arrived
}

// finishRun logs a completed run, sends its event, and writes its record.
func (o *openCluster) finishRun(ctx context.Context, j *job, r status.Record) {
	c := o.cluster
	before, failing := c.noteRun(j, &r)

	hasChanged := before == nil || before.Passed != r.Passed || !isSameError(before.Error, r.Error)
	isNew := !r.Job.Traits().Watch || hasChanged
	c.logRun(r, isNew)
	if isNew && r.Job.Traits().Watch && !r.Passed {
		// Observe the cluster again now. The alert for this failure depends on the cluster's current health.
		signal(c.observeNow)
	}

	c.o.Ran(r)
	// Work on a copy, because j.last points to r, and other goroutines may read it.
	stored := r
	stored.Undelivered = c.notifyEnd(j, before, failing, r)
	if r.Passed {
		c.o.Passed(c.config.Name, j.Job)
	}

	deliveryHasChanged := before != nil && before.Undelivered != stored.Undelivered
	if isNew || deliveryHasChanged {
		o.saveRecord(ctx, j, stored)
	}
}

// noteRun completes r with data from the previous run, and makes r the job's last run. It returns the previous run's
// record, and the time when the job began to fail.
func (c *cluster) noteRun(j *job, r *status.Record) (before *status.Record, failing time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()

	before = j.last
	if before != nil && !before.Passed {
		failing = j.resultSince
	}
	r.Missed = min(r.Missed+unreportedMisses(before), MaxMissed)
	if before != nil && !r.Passed {
		r.LastSuccess = before.LastSuccess
		if before.Passed {
			r.LastSuccess = before.Finished
		}
	}

	if r.Passed {
		j.failure = nil
	}
	j.setLast(r)
	j.clusterID = c.observed.ID
	if r.Job == jobname.Snapshot {
		c.updateEligibility(r.Passed)
	}
	return before, failing
}

const (
	// ineligibleAfter is how long snapshots must keep failing before another instance should take over. A single failure can
	// have any cause. Several failures within seconds also prove little: the host may have lost its connection to etcd, in
	// which case it is about to lose the election lock anyway.
	ineligibleAfter = 30 * time.Second

	// ineligibleFor is how long an instance whose snapshots keep failing lets other instances run the cluster's jobs. It is
	// longer than the interval between two snapshots in most schedules.
	ineligibleFor = 24 * time.Hour
)

// updateEligibility uses the result of a snapshot run to decide whether this instance may stay active. c.mu must be held.
func (c *cluster) updateEligibility(passed bool) {
	now := c.o.Now()
	switch {
	case passed:
		c.failingSince = time.Time{}
		c.ineligibleUntil = time.Time{}
	case c.failingSince.IsZero():
		c.failingSince = now
	case now.Sub(c.failingSince) >= ineligibleAfter:
		c.ineligibleUntil = now.Add(ineligibleFor)
	}
}

// unreportedMisses returns how many of the missed runs in last must be carried over into the job's next record.
//
// Normally the result is 0, because a stored record reports its own missed runs. However, last may have been reconstructed from
// a backup, for example because an instance was killed before it wrote the record. A reconstructed record is never stored, so
// its missed runs would otherwise go unreported.
func unreportedMisses(last *status.Record) int {
	if last == nil || last.Instance != "" {
		return 0
	}
	return last.Missed
}

// saveRecord writes the record of a run, even if this instance has just stopped being active. If no store accepts the record,
// it is queued in memory, and later records queue behind it.
func (o *openCluster) saveRecord(ctx context.Context, j *job, r status.Record) {
	c := o.cluster
	c.mu.Lock()
	j.unsaved = append(j.unsaved, unsavedRecord{record: r})
	j.unsaved = j.unsaved[max(0, len(j.unsaved)-maxUnsaved):]
	isLoaded := j.isLoaded
	c.mu.Unlock()

	if !isLoaded {
		c.log.Warn("cannot save this job's result yet, because the job history cannot be read", "job", r.Job, "slot", r.Slot)
		return
	}

	if err := o.flushRecords(context.WithoutCancel(ctx), j); err != nil {
		c.log.Error("cannot save this job's result to any store yet", "job", r.Job, "slot", r.Slot, "error", err)
	}
}

// flushRecords writes the unsaved records, oldest first. It stops at the first failed write and returns the error.
//
// The caller must first read the job's last stored record, and let [job.mergeRecords] drop the unsaved records that are not
// newer. The reason is that another instance may have stored a later record in the meantime. That instance did not know of the
// runs whose records are unsaved here, so it reported them as missed. Writing their records now would contradict that report.
func (o *openCluster) flushRecords(ctx context.Context, j *job) error {
	c := o.cluster
	ctx, cancel := context.WithTimeout(ctx, recordTimeout)
	defer cancel()

	for {
		u, ok := c.nextUnsaved(j)
		if !ok {
			return nil
		}

		err := o.worker.Add(ctx, u.record)
		switch {
		case errors.Is(err, ErrRecorded) && !u.wasAttempted:
			c.log.Error("another instance also ran this scheduled job", "job", j.Name, "slot", u.record.Slot)
			c.addTrouble(historyOf(j), fmt.Errorf("the job scheduled for %s was run twice: %w", u.record.Slot.Format(time.RFC3339), err))
		case errors.Is(err, ErrRecorded): // an earlier write succeeded, but its response was lost
		case err != nil:
			c.addTrouble(historyOf(j), fmt.Errorf("write the record: %w", err))
			return err
		}

		c.mu.Lock()
		j.dropUnsaved(u.record.Slot)
		c.mu.Unlock()
	}
}

// nextUnsaved returns the oldest unsaved record, and notes that a write was attempted. It returns false if all records are saved.
func (c *cluster) nextUnsaved(j *job) (u unsavedRecord, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if len(j.unsaved) == 0 {
		return unsavedRecord{}, false
	}

	u = j.unsaved[0]
	j.unsaved[0].wasAttempted = true
	return u, true
}

// hasStuckRecord reports whether a record has been unsaved for maxRecordWait. Another instance should then take over,
// because a store's mount may be broken only on this host. The cluster's mu must be held.
func (j *job) hasStuckRecord(now time.Time) bool {
	return len(j.unsaved) > 0 && now.Sub(j.unsaved[0].record.Finished) >= maxRecordWait
}

// dropUnsaved removes the unsaved records up to and including slot. The cluster's mu must be held.
func (j *job) dropUnsaved(slot time.Time) {
	j.unsaved = slices.DeleteFunc(j.unsaved, func(u unsavedRecord) bool { return !u.record.Slot.After(slot) })
}

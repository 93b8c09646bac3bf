package cronjobs

import (
	"context"
	"slices"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/schedule"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// readTimeout limits how long reading the records of a job may take.
const readTimeout = time.Minute

// job holds the runtime state of a scheduled job. The cluster's mu guards every field that changes.
type job struct {
	config.Job
	jitter time.Duration

	last        *status.Record  // the newest known run; the Record is replaced, never modified
	resultSince time.Time       // when the job began to pass or to fail, as far as is known
	unsaved     []unsavedRecord // records that no store has accepted, oldest first
	readAt      time.Time       // when the records were last read

	// failure describes this instance's failed attempts since the job last passed, or is nil. It is replaced, never modified.
	failure *status.Failure

	// notifiedSlot is the scheduled time of the last run whose failure was sent to the webhooks. It needs no lock, because only
	// the runs of this job use it, and they never overlap. The same holds for notifiedAttempt.
	notifiedSlot time.Time

	// notifiedAttempt is the failed attempt that was reported before its run had finished, or nil.
	notifiedAttempt *status.Record

	since     time.Time // when this process first loaded the job with its current schedule
	clusterID string    // etcd's cluster id when this process last finished a run of the job

	// The next four fields apply only while this instance is active.
	isLoaded  bool      // whether the job's records were read since this instance became active
	termStart time.Time // when this instance became active
	plannedAt time.Time // when the next run was last planned
	plan      plan

	runningSince time.Time // start of the current run; zero if the job is not running
	attempt      int
	nearby       nearbySlots
	recheck      recheck
	wasForChange bool // whether the last run of this instance was for a change of members; a repeat of it is, too
}

func newJob(cluster string, j config.Job, now time.Time) *job {
	return &job{Job: j, jitter: schedule.Jitter(j.Jitter, cluster+"/"+string(j.Name)), since: now.Round(0)}
}

// pastRuns returns the history from which the job's next run is planned. The cluster's mu must be held.
//
// If j.last is older than the moment when this instance became active, another instance may have run the job in between.
// pastRuns therefore ignores such an old record until the stored records have been read. For a frequent read-only job such as
// health, pastRuns ignores the old record even then. That job writes no record while its result stays the same, so its newest
// record may be much older than its last run.
func (j *job) pastRuns() pastRuns {
	p := pastRuns{last: j.last, from: j.termStart, neverRan: j.isLoaded && j.last == nil}
	if p.neverRan && !j.Name.Traits().Watch {
		// The job has no record, so also consider the scheduled times from before this instance became active. The job's first
		// run may have started at one of those times and been interrupted, which leaves no record.
		p.from = j.since
	}

	own := j.last != nil && !j.last.Slot.Add(j.jitter).Before(j.termStart)
	if !own && (!j.isLoaded || j.Name.Traits().Watch) {
		p.last = nil
	}

	if p.last != nil && j.isRescheduled() {
		p.since = j.since
	}
	return p
}

// schedule returns the schedule with its time zone, for records.
func (j *job) schedule() string {
	if zone := j.Schedule.Zone(); zone != nil {
		return j.Spec + " in " + zone.String()
	}
	return j.Spec
}

// isRescheduled reports whether j is a defrag job whose schedule has changed since its last run. The cluster's mu must be held.
//
// Such a job waits for its next scheduled time, and does not make up for times that have already passed. Suppose that a user
// edits a nightly schedule at noon. Without this rule, last night's run would seem to be missing, and a defragmentation would
// start at once. Other jobs do not disturb the cluster, so they need not wait.
func (j *job) isRescheduled() bool { return j.Name == jobname.Defrag && j.hasNewSchedule() }

// hasNewSchedule reports whether the job's schedule has changed since its last run. The cluster's mu must be held.
func (j *job) hasNewSchedule() bool {
	return j.last != nil && j.last.Schedule != "" && j.last.Schedule != j.schedule()
}

// mergeRecords updates the job with what was read from the stores. last is the newest stored record, from [Records.Last]. found
// is a record that [Records.Unrecorded] reconstructed from a newer backup. The cluster's mu must be held.
//
// The job may also have unsaved records in memory. Each record counts the runs that were missed before it. These counts may
// have been computed before last was known, so mergeRecords computes them again. If an unsaved record describes the same run as
// found, the unsaved record is used, because it has more detail.
func (j *job) mergeRecords(last, found *status.Record) {
	newest := last
	if last != nil {
		j.dropUnsaved(last.Slot)
	}

	var runs []*status.Record
	for i := range j.unsaved {
		runs = append(runs, &j.unsaved[i].record)
	}
	if found != nil && !slices.ContainsFunc(runs, func(r *status.Record) bool { return r.Slot.Equal(found.Slot) }) {
		counted := *found
		newest = &counted
		runs = append(runs, newest)
		slices.SortFunc(runs, func(a, b *status.Record) int { return a.Slot.Compare(b.Slot) })
	}

	j.recount(last, found, runs)
	if newest != nil && replaces(newest, j.last) {
		j.setLast(newest)
		if newest.Passed { // this instance may have missed a failure in between
			j.resultSince = newest.Started
		}
	}
}

// replaces reports whether r should replace last, the job's last known record. It should in two cases:
//
//   - r is for a later scheduled time.
//   - last was only reconstructed from a backup, and r is the real record of the same run.
//
// In the second case, the count of missed runs in last is not lost, because r has its own count; see [unreportedMisses].
func replaces(r, last *status.Record) bool {
	if last == nil || r.Slot.After(last.Slot) {
		return true
	}
	// r and last can describe the same run although their scheduled times differ. A slow run may start its backup after the
	// next scheduled time, and a record that is reconstructed from the backup then gets that later time. So also check whether
	// the backup started before r finished.
	during := last.Passed && !last.Started.After(r.Finished)
	sameRun := r.Slot.Equal(last.Slot) || during
	return last.Instance == "" && r.Instance != "" && sameRun
}

// recount sets the Missed field (the number of scheduled times that were skipped) in each of the given runs. The runs are
// sorted, and come after last, the last stored record.
//
// unrecorded is the result of [Records.Unrecorded], and may be nil. unrecorded.Missed counts the scheduled times that have
// no backup. It is an upper limit for the sum of Missed over all runs up to unrecorded.Slot.
func (j *job) recount(last, unrecorded *status.Record, runs []*status.Record) {
	before := last
	left := 0
	if unrecorded != nil {
		left = unrecorded.Missed
	}

	for _, r := range runs {
		if before != nil {
			r.Missed = min(j.Schedule.Between(before.Slot, r.Slot, MaxMissed)+unreportedMisses(before), MaxMissed)
		}
		if last != nil && unrecorded != nil && !r.Slot.After(unrecorded.Slot) {
			r.Missed = min(r.Missed, left)
			left -= r.Missed
		}
		before = r
	}
}

// tick records now as the time at which the job was last planned. If the clock was set back, tick also resets the times from
// which runs are planned to now. The cluster's mu must be held.
func (j *job) tick(now time.Time) {
	now = now.Round(0)

	if now.Before(j.termStart) || now.Add(status.MaxSkew).Before(j.plannedAt) {
		j.termStart = now
	}
	if now.Before(j.since) {
		j.since = now
	}

	j.plannedAt = now
}

// setLast makes r the job's last run. The cluster's mu must be held.
func (j *job) setLast(r *status.Record) {
	if j.last == nil || j.last.Passed != r.Passed {
		j.resultSince = r.Started
	}
	if r.Passed && j.failure != nil && !r.Finished.Before(j.failure.Last) {
		j.failure = nil
	}
	j.last = r
}

// readLast reads the last record of a job from the stores, and merges it into j.
func (o *openCluster) readLast(ctx context.Context, j *job) error {
	ctx, cancel := context.WithTimeout(ctx, readTimeout)
	defer cancel()

	last, err := o.worker.Last(ctx, j.Name)
	var found *status.Record
	if err == nil && j.Name == jobname.Snapshot {
		found, err = o.worker.Unrecorded(ctx, last)
	}

	o.cluster.mu.Lock()
	defer o.cluster.mu.Unlock()
	j.readAt = o.cluster.o.Now()

	// Discard the records that were just read if the job is running now. The stores may already have the backup of that run but
	// not yet its record, so the run would look like an earlier run whose record was lost.
	if err == nil && j.runningSince.IsZero() {
		j.mergeRecords(last, found)
	}
	return err
}

package cronjobs

import (
	"context"
	"slices"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/jobname"
	"github.com/etcdha/etcdha/cronjobs/schedule"
	"github.com/etcdha/etcdha/cronjobs/status"
)

// readTimeout limits how long reading the records of a job may take.
const readTimeout = time.Minute

// job holds the runtime state of a scheduled job. The cluster's mu guards every field that changes.
type job struct {
	config.Job
	jitter time.Duration

	last         *status.Record  // the newest known run; the record itself never changes
	failingSince time.Time       // when the job began to fail, as far as is known; zero if it is not failing
	unsaved      []unsavedRecord // records that no store has accepted, oldest first
	readAt       time.Time       // when the records were last read

	// notifiedSlot is the slot of the last run whose failure was sent to the webhooks. Only the job's own runs use this
	// field, and they never overlap.
	notifiedSlot time.Time

	since     time.Time // when this process first loaded the job with its current schedule
	clusterID string    // etcd's cluster id when this process last finished a run of the job

	// The next four fields apply only while this instance is active.
	isLoaded  bool      // whether the job's records were read in the current term
	termStart time.Time // start of the term
	plannedAt time.Time // when the next run was last planned
	plan      plan

	runningSince time.Time // start of the current run; zero if the job is not running
	attempt      int
	nearby       nearbySlots
	recheck      recheck
}

func newJob(cluster string, j config.Job, now time.Time) *job {
	return &job{Job: j, jitter: schedule.Jitter(j.Jitter, cluster+"/"+string(j.Name)), since: now.Round(0)}
}

// pastRuns returns the history from which the job's next run is planned. The cluster's mu must be held.
//
// If j.last is from before this instance became active, another instance may have run the job since. Such a j.last is therefore
// ignored until the stored records have been read. For a frequent read-only job such as health, it is always ignored. That job
// writes no record while its result stays the same, so its newest record may be much older than its last run.
func (j *job) pastRuns() pastRuns {
	p := pastRuns{last: j.last, from: j.termStart, neverRan: j.isLoaded && j.last == nil}
	if p.neverRan && !j.Name.Traits().Watch {
		// Also consider the scheduled times from before this instance became active. The job's first run may have been
		// interrupted then, without leaving a record.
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
// Such a job waits for its next slot instead of catching up. Otherwise, a change to a nightly schedule at noon would start a
// defragmentation at once, for last night's slot. Other jobs do not disturb the cluster, so they need not wait.
func (j *job) isRescheduled() bool {
	return j.Name == jobname.Defrag && j.last != nil && j.last.Schedule != "" && j.last.Schedule != j.schedule()
}

// mergeRecords updates the job with last, the result of [Records.Last], and found, the result of [Records.Unrecorded]. The
// cluster's mu must be held.
//
// The job may have records in memory that no store has accepted yet. Their counts of missed runs may have been computed before
// last was known, so mergeRecords computes the counts again. If such a record describes the same run as found, it is used
// instead of found, because it has more detail.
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
	}
}

// replaces reports whether r should replace last, the job's last known record. It should in two cases. Either r is for a later
// scheduled time, or last was only reconstructed from a backup and r is the real record of the same run. In the second case, no
// count of missed runs is lost, because the real record has its own; see [unreportedMisses].
func replaces(r, last *status.Record) bool {
	if last == nil || r.Slot.After(last.Slot) {
		return true
	}
	// A slow run can start its backup after the next scheduled time. The two records then have different slots, so compare
	// their times as well.
	during := last.Passed && !last.Started.After(r.Finished)
	return last.Instance == "" && r.Instance != "" && (r.Slot.Equal(last.Slot) || during)
}

// recount sets the Missed field (the number of scheduled times that were skipped) in each of the given runs. The runs are
// sorted, and come after last, the last stored record.
//
// The parameter found is the result of [Records.Unrecorded], and may be nil. found.Missed counts the scheduled times that have
// no backup. It is an upper limit for the sum of Missed over all runs up to found.Slot.
func (j *job) recount(last, found *status.Record, runs []*status.Record) {
	before := last
	left := 0
	if found != nil {
		left = found.Missed
	}

	for _, r := range runs {
		if before != nil {
			r.Missed = min(j.Schedule.Between(before.Slot, r.Slot, MaxMissed)+unreportedMisses(before), MaxMissed)
		}
		if last != nil && found != nil && !r.Slot.After(found.Slot) {
			r.Missed = min(r.Missed, left)
			left -= r.Missed
		}
		before = r
	}
}

// tick records the current time in the job. If the clock was set back, planning restarts from now. The cluster's mu must be held.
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
	j.last = r
	switch {
	case r.Passed:
		j.failingSince = time.Time{}
	case j.failingSince.IsZero():
		j.failingSince = r.Started
	}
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

	// Discard the result if a run has started in the meantime. The stores may have that run's backup, but not yet its record.
	if err == nil && j.runningSince.IsZero() {
		j.mergeRecords(last, found)
	}
	return err
}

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

// lastTimeout limits how long reading the records of a job may take.
const lastTimeout = time.Minute

// job is a job of a cluster. The cluster's mu guards every field that changes.
type job struct {
	config.Job
	jitter time.Duration

	last    *status.Record // the newest known run; the record itself never changes
	failing time.Time      // when it began to fail, as far as is known; zero: it does not fail
	unsaved []unsaved      // records that no store has accepted, oldest first
	asked   time.Time      // when the records were last read
	told    time.Time      // slot of the run for which webhooks were last told that it fails; only its runs use this, one after the other
	since   time.Time      // when this process first had the job with this schedule
	life    string         // id of the cluster when a run of this process last ended

	// In a term of this instance:
	known bool      // the records were read in this term
	from  time.Time // start of the term
	clock time.Time // time of the last decision
	plan  plan

	running time.Time // start of the current run, zero: none
	attempt int
	around  around
	recheck recheck
}

func newJob(cluster string, j config.Job, now time.Time) *job {
	return &job{Job: j, jitter: schedule.Jitter(j.Jitter, cluster+"/"+string(j.Name)), since: now.Round(0)}
}

// past returns the earlier runs that a decision considers. c.mu is held.
//
// Runs from before the term count only if the records confirm them, since other instances may have
// run the job meanwhile. Those of a watch never count, since it writes no record while nothing
// changes. If a job never ran, its run may have been interrupted in an earlier term.
func (j *job) past() past {
	p := past{last: j.last, from: j.from, never: j.known && j.last == nil}
	if p.never && !j.Name.Traits().Watch {
		p.from = j.since
	}
	own := j.last != nil && !j.last.Slot.Add(j.jitter).Before(j.from)
	if !own && (!j.known || j.Name.Traits().Watch) {
		p.last = nil
	}
	if p.last != nil && j.rescheduled() {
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

// rescheduled reports whether the job waits for its next slot, because its last run had another schedule: members must not be
// defragmented at noon because their new schedule had a slot last night. Other jobs disturb nobody. c.mu is held.
func (j *job) rescheduled() bool {
	return j.Name == jobname.Defrag && j.last != nil && j.last.Schedule != "" && j.last.Schedule != j.schedule()
}

// learned takes over the last record, and a newer run found without a record; see [Records]. c.mu is held.
//
// The missed slots of unsaved records are counted again, since some of these runs began before the
// last record was known. An unsaved record stays even if its backup was found: it says more.
func (j *job) learned(last, found *status.Record) {
	newest := last
	if last != nil {
		j.taken(last.Slot)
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
		j.note(newest)
	}
}

// replaces reports whether r tells more than the last known run: it is a later one, or the record of a run of which
// only the backup was found. Such a record counts its missed slots itself; see [unreported].
func replaces(r, last *status.Record) bool {
	if last == nil || r.Slot.After(last.Slot) {
		return true
	}
	during := last.Passed && !last.Started.After(r.Finished) // the backup of a slow run can begin in a later slot
	return last.Instance == "" && r.Instance != "" && (r.Slot.Equal(last.Slot) || during)
}

// recount counts the missed slots before each of runs, which follow last in order. Up to the
// run that was found, the total is limited to the slots without a backup.
func (j *job) recount(last, found *status.Record, runs []*status.Record) {
	before, left := last, 0
	if found != nil {
		left = found.Missed
	}
	for _, r := range runs {
		if before != nil {
			r.Missed = min(j.Schedule.Between(before.Slot, r.Slot, MaxMissed)+unreported(before), MaxMissed)
		}
		if last != nil && found != nil && !r.Slot.After(found.Slot) {
			r.Missed = min(r.Missed, left)
			left -= r.Missed
		}
		before = r
	}
}

// tick updates the clock of the job. If the clock was set back, slots count from now on. c.mu is held.
func (j *job) tick(now time.Time) {
	now = now.Round(0)
	if now.Before(j.from) || now.Add(status.MaxSkew).Before(j.clock) {
		j.from = now
	}
	if now.Before(j.since) {
		j.since = now
	}
	j.clock = now
}

// note makes r the last run. c.mu is held.
func (j *job) note(r *status.Record) {
	j.last = r
	switch {
	case r.Passed:
		j.failing = time.Time{}
	case j.failing.IsZero():
		j.failing = r.Started
	}
}

// ask reads the last record of a job.
func (o *opened) ask(ctx context.Context, j *job) error {
	ctx, cancel := context.WithTimeout(ctx, lastTimeout)
	defer cancel()
	last, err := o.worker.Last(ctx, j.Name)
	var found *status.Record
	if err == nil && j.Name == jobname.Snapshot {
		found, err = o.worker.Unrecorded(ctx, last)
	}
	o.cluster.mu.Lock()
	defer o.cluster.mu.Unlock()
	j.asked = o.cluster.o.Now()
	if err == nil && j.running.IsZero() { // the records have no run that began meanwhile, but may have its backup
		j.learned(last, found)
	}
	return err
}

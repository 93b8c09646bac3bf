package cronjobs

import (
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/jobname"
	"github.com/etcdha/etcdha/cronjobs/status"
	"github.com/etcdha/etcdha/internal/duration"
)

// MaxMissed is the largest number of missed slots that a record reports.
const MaxMissed = 10_000

// pastRuns summarizes the earlier runs of a job, for planning the next run.
type pastRuns struct {
	last     *status.Record // the newest run; nil if unknown
	neverRan bool           // whether the records confirm that the job never ran

	// needsRerun requests an immediate run, because the last run failed on another instance or backed up an earlier lineage.
	needsRerun bool

	// from is the time from which slots are considered if no last run is known.
	from time.Time

	// since is when the current schedule took effect. Earlier slots are ignored. It is zero if the last run had the
	// same schedule.
	since time.Time
}

// plan describes the next run of a job. The zero value means that no run is planned.
type plan struct {
	slot   time.Time
	at     time.Time // when the run begins; a time in the past means immediately
	missed int       // number of earlier slots that were not run

	isExtra bool // whether the run repeats a failed run outside the schedule; see [recheck]
}

// planNext decides for which slot (scheduled time) a job runs next.
//
// If several slots have passed, the job runs only for the newest, and the others count as missed. There is one exception: slots
// that passed while a successful run was still in progress all count as missed. If that run failed, the job still runs for the
// newest slot.
func planNext(j config.Job, jitter time.Duration, p pastRuns, now time.Time) plan {
	base := p.from.Add(-jitter)
	var busyUntil time.Time

	// Ignore a last run that is dated in the future. It would block the job until that date.
	if l := p.last; l != nil && !duration.IsFuture(l.Slot, now) {
		base = l.Slot
		if since := p.since.Add(-jitter); since.After(base) {
			base = since
		}
		if l.Passed && !duration.IsFuture(l.Finished, now) {
			busyUntil = l.Finished
		}
	}

	switch {
	case j.Name != jobname.Snapshot:
	case p.neverRan:
		return planFirstBackup(j, jitter, base, now)
	case p.needsRerun:
		return planNow(j, p.last, now)
	}

	slot := j.Schedule.Next(base)
	if slot.IsZero() {
		return plan{}
	}
	if at := slot.Add(jitter); at.After(now) {
		return plan{slot: slot, at: at}
	}

	// Skip ahead to the newest scheduled time that has passed. Latest returns zero if that time was years ago, and slot then
	// stays unchanged.
	if newest := j.Schedule.Latest(now.Add(-jitter)); newest.After(slot) {
		slot = newest
	}
	if slot.Add(jitter).Before(busyUntil) {
		slot = j.Schedule.Next(slot)
		if slot.IsZero() {
			return plan{}
		}
	}

	return plan{slot: slot, at: slot.Add(jitter), missed: j.Schedule.Between(base, slot, MaxMissed)}
}

// planFirstBackup plans a run for the most recent slot, so that a new cluster is backed up immediately.
func planFirstBackup(j config.Job, jitter time.Duration, base, now time.Time) plan {
	slot := j.Schedule.Latest(now.Add(-jitter))
	if slot.IsZero() {
		slot = now.Add(-jitter).Truncate(time.Second).UTC()
	}
	return plan{slot: slot, at: slot.Add(jitter), missed: j.Schedule.Between(base, slot, MaxMissed)}
}

// planNow plans an immediate run. The run counts as the run for the most recent scheduled time (slot), so that a CronJob leaves
// the same job history as a daemon. If the job has already run for that time, [planUnscheduled] plans the run instead.
func planNow(j config.Job, last *status.Record, now time.Time) plan {
	latest := j.Schedule.Latest(now)
	if latest.IsZero() || last != nil && !last.Slot.Before(latest) {
		return planUnscheduled(last, now)
	}

	p := plan{slot: latest, at: now}
	if last != nil {
		p.missed = j.Schedule.Between(last.Slot, latest, MaxMissed)
	}
	return p
}

// planUnscheduled plans a run outside the schedule. Every run needs a slot, the time that identifies it. This run's slot is the
// current second, or the first second after the last run if that is later.
//
// Two runs must not share a slot, for two reasons: only one result can be stored per slot, and any work done since a slot's
// time is credited to that slot's run. If the slot is in the future, the run waits for it, so that its backup is not older than
// the slot.
func planUnscheduled(last *status.Record, now time.Time) plan {
	p := plan{slot: now.Truncate(time.Second).UTC(), at: now}
	if last == nil {
		return p
	}

	ran := last.Slot
	if last.Finished.After(ran) {
		ran = last.Finished
	}

	free := ran.Truncate(time.Second).Add(time.Second).UTC()
	if free.After(p.slot) && !duration.IsFuture(free, now) { // a time far in the future comes from a wrong clock
		p = plan{slot: free, at: free}
	}
	return p
}

// nearbySlots caches a job's slots before and after the current time, for the status page and the metrics.
type nearbySlots struct {
	expected time.Time // see [status.Job.Expected]
	next     time.Time // when the next run begins
	from, to time.Time // the period in which these values are valid
}

func slotsAround(j config.Job, jitter time.Duration, now time.Time) nearbySlots {
	latest := j.Schedule.Latest(now.Add(-jitter))
	next := j.Schedule.Next(now.Add(-jitter))

	a := nearbySlots{next: next, from: now, to: now.Add(24 * time.Hour)}
	if !latest.IsZero() {
		a.expected = j.Schedule.Latest(latest.Add(-time.Second))
	}
	if !next.IsZero() {
		a.next = next.Add(jitter)
		a.to = a.next
	}
	return a
}

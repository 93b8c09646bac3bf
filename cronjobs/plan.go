package cronjobs

import (
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/duration"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// MaxMissed caps the count of skipped scheduled runs that a [status.Record] reports.
const MaxMissed = 10_000

// pastRuns summarizes the earlier runs of a job, for planning the next run.
type pastRuns struct {
	last     *status.Record // the newest run; nil if unknown
	neverRan bool           // whether the records confirm that the job never ran

	// needsRerun requests an immediate run. It is set if the last run failed on another instance, or if that run's backup is
	// from before the cluster was restored or recreated.
	needsRerun bool

	// from is where planning starts if no last run is known. Scheduled times before it are ignored.
	from time.Time

	// since is when the job's schedule was changed. Scheduled times before the change are ignored. since is zero if the
	// schedule has not changed since the last run.
	since time.Time
}

// plan describes the next run of a job. The zero value means that no run is planned.
type plan struct {
	slot   time.Time
	at     time.Time // when the run begins; a time in the past means immediately
	missed int       // number of earlier scheduled times at which the job did not run

	isExtra     bool // whether the run repeats a failed run outside the schedule; see [recheck]
	isForChange bool // whether the run is outside the schedule because the voters have changed
}

// planNext decides for which slot (scheduled time) a job runs next.
//
// If several slots have passed, the job runs only for the newest, and the others count as missed. If the newest slot passed
// while the previous run was still in progress, the result of that run decides. After a success, the newest slot counts as
// missed too, and the job waits for the next one. After a failure, the job still runs for the newest slot.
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

	// Skip ahead to the most recent scheduled time. Schedule.Latest does not find a time that lies years in the past, and
	// returns zero instead. In that case, slot keeps its value.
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

// planNow plans an immediate run, and attributes it to the most recent scheduled time. This gives a Kubernetes CronJob the same
// job history as the daemon. If that time already has a record, planNow falls back to [planUnscheduled].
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
// Two runs must not share a slot, for two reasons. First, only one result can be stored per slot. Second, a run treats any work
// that was done after its slot, such as a backup, as its own work. If the slot is in the future, the run waits until then, so
// that its backup is not older than the slot.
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
	// Do not wait for a time far in the future. Such a time means that the last run was recorded with a wrong clock.
	if free.After(p.slot) && !duration.IsFuture(free, now) {
		p = plan{slot: free, at: free}
	}
	return p
}

// nearbySlots caches a job's scheduled times before and after the current time, for the status page and the metrics.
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

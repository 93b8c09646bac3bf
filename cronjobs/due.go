package cronjobs

import (
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/cronjobs/jobname"
	"github.com/etcdha/etcdha/cronjobs/status"
	"github.com/etcdha/etcdha/internal/duration"
)

// MaxMissed limits how many missed slots are counted after a long time.
const MaxMissed = 10_000

// past is what is known of the earlier runs of a job.
type past struct {
	last  *status.Record // the newest run, nil: none is known
	never bool           // the records say that the job never ran
	anew  bool           // last was for an earlier lineage of the cluster, or failed on another instance: run again at once
	from  time.Time      // slots count from here if last is nil
	since time.Time      // earlier slots do not count, since last was for another schedule; zero: it was for the same one
}

// plan is the next run of a job. The zero value is none.
type plan struct {
	slot   time.Time
	at     time.Time // when the run begins; at once if that is past
	missed int       // earlier slots without a run

	isExtra bool // it repeats a failed run; see [recheck]
}

// due decides which slot of a job is run next. Of several past slots, the newest is run and the
// others are missed. If the last run passed, all slots that passed during it are missed. If it
// failed, the newest of them is run.
func due(j config.Job, jitter time.Duration, p past, now time.Time) plan {
	base, busy := p.from.Add(-jitter), time.Time{}
	if l := p.last; l != nil && !duration.IsFuture(l.Slot, now) { // else it would hold up the job until then
		base = l.Slot
		if since := p.since.Add(-jitter); since.After(base) {
			base = since
		}
		if l.Passed && !duration.IsFuture(l.Finished, now) {
			busy = l.Finished
		}
	}
	switch {
	case j.Name != jobname.Snapshot:
	case p.never:
		return firstBackup(j, jitter, base, now)
	case p.anew:
		return onceFor(j, p.last, now)
	}
	slot := j.Schedule.Next(base)
	if slot.IsZero() {
		return plan{}
	}
	if at := slot.Add(jitter); at.After(now) {
		return plan{slot: slot, at: at}
	}
	if newest := j.Schedule.Latest(now.Add(-jitter)); newest.After(slot) { // zero after years
		slot = newest
	}
	if slot.Add(jitter).Before(busy) {
		if slot = j.Schedule.Next(slot); slot.IsZero() {
			return plan{}
		}
	}
	return plan{slot: slot, at: slot.Add(jitter), missed: j.Schedule.Between(base, slot, MaxMissed)}
}

// firstBackup returns a run for the last past slot, so that a new cluster is backed up at once.
func firstBackup(j config.Job, jitter time.Duration, base, now time.Time) plan {
	slot := j.Schedule.Latest(now.Add(-jitter))
	if slot.IsZero() {
		slot = now.Add(-jitter).Truncate(time.Second).UTC()
	}
	return plan{slot: slot, at: slot.Add(jitter), missed: j.Schedule.Between(base, slot, MaxMissed)}
}

// onceFor decides for which slot a run counts that was requested now: the last slot of the schedule,
// so that a CronJob fills the same slots as a daemon. If that slot was run, the run gets its own slot.
func onceFor(j config.Job, last *status.Record, now time.Time) plan {
	latest := j.Schedule.Latest(now)
	if latest.IsZero() || last != nil && !last.Slot.Before(latest) {
		return ownSlot(last, now)
	}
	p := plan{slot: latest, at: now}
	if last != nil {
		p.missed = j.Schedule.Between(last.Slot, latest, MaxMissed)
	}
	return p
}

// ownSlot returns a slot outside the schedule: the current second, or the first second after the last
// run if that is later. Two runs must not share a slot: a slot has one record, and everything done since
// it began, such as a backup, counts for it. The run waits for that second. Otherwise its backup would be
// older than its slot.
func ownSlot(last *status.Record, now time.Time) plan {
	p := plan{slot: now.Truncate(time.Second).UTC(), at: now}
	if last == nil {
		return p
	}
	ran := last.Slot
	if last.Finished.After(ran) {
		ran = last.Finished
	}
	free := ran.Truncate(time.Second).Add(time.Second).UTC()
	if free.After(p.slot) && !duration.IsFuture(free, now) { // else a clock was wrong
		p = plan{slot: free, at: free}
	}
	return p
}

// around has the slots before and after a moment, for the page and the metrics.
type around struct {
	expected time.Time // see [status.Job]
	next     time.Time // when the next run begins
	from, to time.Time // the period in which these values are valid
}

func slotsAround(j config.Job, jitter time.Duration, now time.Time) around {
	latest := j.Schedule.Latest(now.Add(-jitter))
	next := j.Schedule.Next(now.Add(-jitter))
	a := around{next: next, from: now, to: now.Add(24 * time.Hour)}
	if !latest.IsZero() {
		a.expected = j.Schedule.Latest(latest.Add(-time.Second))
	}
	if !next.IsZero() {
		a.next = next.Add(jitter)
		a.to = a.next
	}
	return a
}

package cronjobs

import (
	"context"
	"slices"
	"time"

	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

const (
	// recheckPeriod is how often the daemon checks, for a failed job, whether one of the cluster's health problems has
	// disappeared. If so, the job is worth repeating. The check uses the last observation, so it sends no requests.
	recheckPeriod = 10 * time.Second

	// probePeriod is the time between two calls of MayPass for a failed job.
	probePeriod = time.Minute

	// warningPeriod applies when the last audit passed with warnings. It is the time between two calls of MayPass, which checks
	// whether a warning was fixed. The period is long, because warnings raise no alert, and many clusters have them
	// permanently.
	warningPeriod = 10 * time.Minute

	// putOffFor is the wait before retrying a job that was put off for lack of disk space or memory.
	putOffFor = time.Hour

	// nearSlot suppresses needless retries: a failed job is not repeated if its next scheduled run is at most this far away.
	nearSlot = time.Minute
)

// rechecker is a [Worker] that can check whether a failed job is worth repeating before its next scheduled run.
type rechecker interface {
	// MayPass reports whether the cause of a failed run seems to be gone. It checks for causes that the daemon's regular
	// observation of the members and stores cannot see. It is much cheaper than running the job again.
	MayPass(ctx context.Context, last status.Record) bool
}

// recheck holds the state for scheduling extra runs of a failed job. Only the job's own goroutine uses it.
type recheck struct {
	reasons  []string // kinds of health problems that the cluster had at the last check
	isWanted bool
	probed   time.Time
	slot     time.Time     // scheduled time of the last run
	pause    time.Duration // minimum wait before the next extra run; doubles with each extra run, to limit the cost
}

// recheck decides whether a failed job, or an audit with warnings, gets an extra run.
func (t *term) recheck(ctx context.Context, j *job, w rechecker) {
	c := t.opened.cluster
	r := &j.recheck
	c.mu.Lock()
	last := j.last
	termStart := j.termStart
	c.mu.Unlock()

	now := c.o.Now()
	probe := func(period time.Duration) bool {
		if now.Sub(r.probed) < period || now.Sub(last.Finished) < period {
			return false
		}

		ctx, cancel := context.WithTimeout(ctx, probePeriod)
		defer cancel()
		r.probed = now
		return w.MayPass(ctx, *last)
	}

	switch {
	case last == nil || last.Passed && !hasWarnings(last):
		*r = recheck{}
	case last.Passed:
		r.isWanted = probe(warningPeriod)
	case j.Name == jobname.Defrag:
		// Defragmentation disturbs the members, so a failed defrag job is not normally repeated. The exception is when MayPass
		// has just found that no member needs defragmenting any more. The repeated run then leaves the members alone, and only
		// replaces the job's failed result with a success.
		r.isWanted = probe(probePeriod)
	case c.hasImproved(j):
		r.isWanted = true
	// Repeat a run that failed before this instance became active, because it may have used another configuration or another
	// host.
	case last.Finished.Before(termStart):
		r.isWanted = true
	case last.Kind == status.KindPutOff:
		r.isWanted = r.isWanted || now.Sub(last.Finished) >= putOffFor
		r.pause = min(r.pause, putOffFor)
	case !r.isWanted:
		r.isWanted = probe(probePeriod)
	}
}

func hasWarnings(r *status.Record) bool { return r.Audit != nil && r.Audit.Count("warn") > 0 }

// hasImproved reports whether one of the cluster's health problems has disappeared since the previous call for j.
func (c *cluster) hasImproved(j *job) bool {
	now := c.o.Now()
	before := j.recheck.reasons
	j.recheck.reasons = nil
	for _, r := range status.Judge(c.status(now), now).Reasons {
		j.recheck.reasons = append(j.recheck.reasons, r.Kind)
	}

	return slices.ContainsFunc(before, func(kind string) bool { return !slices.Contains(j.recheck.reasons, kind) })
}

// isExtraDue reports whether the job should be repeated now, outside its schedule, instead of waiting for the planned run. The
// cluster's mu must be held.
func (j *job) isExtraDue(planned plan, now time.Time) bool {
	r := &j.recheck
	return r.isWanted && planned.slot.Sub(now) > nearSlot && now.Sub(r.slot) >= r.pause
}

// begin records the start of a run, and sets the pause before the next extra run.
func (r *recheck) begin(p plan) {
	r.isWanted = false
	r.slot = p.slot
	r.pause = max(2*r.pause, firstPause)
	if !p.isExtra {
		r.pause = 0
	}
}

// pause waits before the next attempt of a run. It returns early, with true, if one of the cluster's health problems disappears.
func (r *run) pause(ctx context.Context, d time.Duration) (hasImproved bool) {
	c := r.term.opened.cluster
	if _, ok := r.term.opened.worker.(rechecker); !ok {
		c.sleep(ctx, d)
		return false
	}

	for left := d; left > 0 && c.sleep(ctx, min(left, recheckPeriod)); left -= recheckPeriod {
		if c.hasImproved(r.job) {
			return true
		}
	}
	return false
}

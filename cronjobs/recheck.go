package cronjobs

import (
	"context"
	"slices"
	"time"

	"github.com/etcdha/etcdha/cronjobs/jobname"
	"github.com/etcdha/etcdha/cronjobs/status"
)

const (
	// recheckPeriod is the time between two comparisons of the verdict. They take no requests.
	recheckPeriod = 10 * time.Second
	// probePeriod is the time between two calls of MayPass for a failed job.
	probePeriod = time.Minute
	// warningPeriod takes its place for an audit with only warnings. They raise no alert, and many clusters keep some.
	warningPeriod = 10 * time.Minute
	// putOffFor is the time after which a job that was put off looks for room again.
	putOffFor = time.Hour
	// nearSlot is how near its next slot has to be, so that a failed job waits for it.
	nearSlot = time.Minute
)

// rechecker is a [Worker] whose failed jobs run again before their next slots, when the cause may be gone.
type rechecker interface {
	// MayPass reports whether a cause that no observation shows is gone. It costs much less than a run.
	MayPass(ctx context.Context, last status.Record) bool
}

// recheck is the state of the extra runs of a failed job. Only the loop of the job uses it.
type recheck struct {
	reasons  []string // the kinds in the last verdict
	isWanted bool
	probed   time.Time
	slot     time.Time     // of the last extra run
	pause    time.Duration // after it; doubles with each one, which limits their cost
}

// recheck decides whether a failed job, or an audit with warnings, gets an extra run.
func (t *term) recheck(ctx context.Context, j *job, w rechecker) {
	c, r := t.opened.cluster, &j.recheck
	c.mu.Lock()
	last, termStart := j.last, j.from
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
	case j.Name == jobname.Defrag: // it disturbs the members, unless a probe has just found nothing to do
		r.isWanted = probe(probePeriod)
	case c.hasImproved(j):
		r.isWanted = true
	case last.Finished.Before(termStart): // with another configuration, or on another host
		r.isWanted = true
	case last.Kind == status.KindPutOff:
		r.isWanted = r.isWanted || now.Sub(last.Finished) >= putOffFor
		r.pause = min(r.pause, putOffFor)
	case !r.isWanted:
		r.isWanted = probe(probePeriod)
	}
}

func hasWarnings(r *status.Record) bool { return r.Audit != nil && r.Audit.Count("warn") > 0 }

// hasImproved reports whether the verdict has lost a reason since the last call for a job.
func (c *cluster) hasImproved(j *job) bool {
	now, before := c.o.Now(), j.recheck.reasons
	j.recheck.reasons = nil
	for _, r := range status.Judge(c.status(now), now).Reasons {
		j.recheck.reasons = append(j.recheck.reasons, r.Kind)
	}
	return slices.ContainsFunc(before, func(kind string) bool { return !slices.Contains(j.recheck.reasons, kind) })
}

// isExtraDue reports whether an extra run comes before the planned one. c.mu is held.
func (j *job) isExtraDue(planned plan, now time.Time) bool {
	r := &j.recheck
	return r.isWanted && planned.slot.Sub(now) > nearSlot && now.Sub(r.slot) >= r.pause
}

// begin notes the start of a run.
func (r *recheck) begin(p plan) {
	r.isWanted, r.slot, r.pause = false, p.slot, max(2*r.pause, firstPause)
	if !p.isExtra {
		r.pause = 0
	}
}

// pause waits before the next attempt of a run. It ends early if the verdict has improved.
func (r *run) pause(ctx context.Context, d time.Duration) {
	c := r.term.opened.cluster
	if _, ok := r.term.opened.worker.(rechecker); !ok {
		c.sleep(ctx, d)
		return
	}
	for left := d; left > 0; left -= recheckPeriod {
		if !c.sleep(ctx, min(left, recheckPeriod)) || c.hasImproved(r.job) {
			return
		}
	}
}

package cronjobs

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/cronjobs/notify"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// numberWord matches a number with an optional unit. It does not match addresses or member names.
var numberWord = regexp.MustCompile(`^\(?[0-9]+(\.[0-9]+)?[a-z%]{0,3}[),;:]?$`)

// isSameError reports whether two error messages are equal apart from their numbers, which change with each occurrence.
func isSameError(a, b string) bool {
	words := func(text string) []string { return slices.DeleteFunc(strings.Fields(text), numberWord.MatchString) }
	return a == b || slices.Equal(words(a), words(b))
}

// addTrouble adds an error to the list on the status page. It replaces the earlier error of the same activity, because the errors of
// one fault differ in request ids and file names.
func (c *cluster) addTrouble(what string, err error) {
	t := status.Trouble{Time: c.o.Now(), What: what, Err: err.Error(), Hint: fail.Hint(err)}

	c.mu.Lock()
	defer c.mu.Unlock()

	var others []status.Trouble
	for _, old := range c.troubles {
		if old.What != what {
			others = append(others, old)
			continue
		}
		t.Earlier = old.Earlier + 1
		t.First = cmp.Or(old.First, old.Time)
	}
	c.troubles = append([]status.Trouble{t}, others[:min(len(others), status.MaxTroubles-1)]...)
}

// historyOf names the reading and writing of a job's records, for [status.Trouble].
func historyOf(j *job) string { return "history of " + string(j.Name) }

// reminderPeriod is how often the event for an ongoing failure is repeated, in case the earlier event was lost or forgotten.
//
// For jobs, the period is measured between the scheduled times of the runs. End times would not work: two runs of a daily job
// can end less than a day apart, and the second run would then send no reminder.
const reminderPeriod = 24 * time.Hour

// logRun logs the result of a run. A watch job, such as health, is logged at debug level unless it has a new failure.
func (c *cluster) logRun(r status.Record, isNew bool) {
	log := c.log.With("job", r.Job, "slot", r.Slot, "attempts", r.Attempts)
	if r.Missed > 0 {
		log = log.With("missed", r.Missed)
	}

	switch {
	case !r.Passed && !isNew:
		log.Debug("a job still fails", "kind", r.Kind, "error", r.Error)
	case r.Kind == status.KindPutOff:
		log.Warn("a job was put off", "reason", r.Error, "hint", r.Advice())
	case !r.Passed:
		log.Error("a job has failed", "kind", r.Kind, "error", r.Error, "hint", r.Advice())
	case r.Job.Traits().Watch:
		log.Debug("a job was done", "summary", r.Summary)
	default:
		log.Info("a job was done", "summary", r.Summary)
	}
}

// notifyAttempt reports a failed attempt as if it were the end of its run, although the run goes on. It reports one attempt per run.
func (c *cluster) notifyAttempt(j *job, attempt status.Record) {
	if j.notifiedAttempt != nil {
		return
	}

	c.mu.Lock()
	previousRun := j.last
	c.mu.Unlock()

	j.notifiedAttempt = &attempt
	if undelivered := c.notifyRun(j, previousRun, time.Time{}, attempt); undelivered {
		j.notifiedSlot = time.Time{} // so that the end of the run sends the event again
	}
}

// notifyEnd is like [cluster.notifyRun], but an attempt that was already reported takes the place of the previous run.
func (c *cluster) notifyEnd(j *job, previousRun *status.Record, failing time.Time, r status.Record) (undelivered bool) {
	if attempt := j.notifiedAttempt; attempt != nil {
		previousRun = attempt
		failing = cmp.Or(failing, attempt.Started)
		j.notifiedAttempt = nil
	}
	return c.notifyRun(j, previousRun, failing, r)
}

// notifyRun sends an event when a job begins to fail, and when it passes again. An ongoing failure is reported daily, and by
// each instance that becomes active. previousRun is nil if unknown. The result reports whether a failure event could not be
// delivered.
//
// When package daemon runs the jobs as a service, it sends its own alerts instead of these events. All instances share those
// alerts.
func (c *cluster) notifyRun(j *job, previousRun *status.Record, failing time.Time, r status.Record) (undelivered bool) {
	failed := previousRun != nil && !previousRun.Passed
	e := notify.Event{Cluster: c.config.Name, Job: string(r.Job)}

	switch {
	case r.Passed && failed:
		j.notifiedSlot = time.Time{}
		e.Kind = notify.Recovery
		e.Since = failing
		e.Text = fmt.Sprintf("%s: %s succeeds again (was: %s)", e.Cluster, e.Job, previousRun.Error)
		if r.Job == jobname.Health {
			e.Text = fmt.Sprintf("%s: the members are healthy again (was: %s)", e.Cluster, previousRun.Error)
		}
		c.send(e)
		return false
	case !r.Passed && !failed:
		j.notifiedSlot = r.Slot
		e.Kind = notify.Failure
		e.Error, e.Hint = r.Error, r.Advice()
		e.Text = fmt.Sprintf("%s: %s failed: %s", e.Cluster, e.Job, r.Error)
	case !r.Passed && r.Slot.Sub(j.notifiedSlot) >= reminderPeriod:
		j.notifiedSlot = r.Slot
		e.Kind = notify.Failure
		e.Error, e.Hint = r.Error, r.Advice()
		e.Text = fmt.Sprintf("%s: %s still fails: %s", e.Cluster, e.Job, r.Error)
	default:
		return false
	}

	return !c.sendFailure(e)
}

func (c *cluster) send(e notify.Event) { c.o.Tell(c.stamp(e)) }

// sendFailure sends a failure event. It returns false only if the delivery is known to have failed.
func (c *cluster) sendFailure(e notify.Event) bool {
	if c.o.Deliver == nil {
		c.send(e)
		return true
	}
	return c.o.Deliver(c.stamp(e))
}

// stamp returns e with the current time and the names of the instance and the cluster.
func (c *cluster) stamp(e notify.Event) notify.Event {
	e.Time = c.o.Now()
	e.Instance = c.o.Instance
	e.Cluster = c.config.Name
	return e
}

func (c *cluster) remedies() status.Remedies {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.observed.Remedies
}

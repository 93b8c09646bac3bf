package daemon

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcdha/etcdha/cronjobs/notify"
	"github.com/etcdha/etcdha/status"
)

// setUpDelay is the delay before an alert for a step that the user may be about to take after "etcdha init". It is long enough
// to guard five nodes in turn.
const setUpDelay = 15 * time.Minute

// lastingWarning is a warning that lasts until the user acts, and therefore opens an alert.
type lastingWarning struct {
	reason  string
	subject notify.Subject
	delay   time.Duration
}

var lastingWarnings = []lastingWarning{
	{status.ReasonOtherWriter, notify.Encryption, settleDelay},
	{status.ReasonOneDisk, notify.Disk, setUpDelay},
	{status.ReasonUnguarded, notify.Guard, setUpDelay},
}

func isLastingWarning(subject notify.Subject) bool {
	return slices.ContainsFunc(lastingWarnings, func(w lastingWarning) bool { return w.subject == subject })
}

// warningProblems returns a problem for each of the [lastingWarnings] that the verdict has.
func (v view) warningProblems() (all []problem) {
	causes := v.causes()
	for _, w := range lastingWarnings {
		i := slices.IndexFunc(causes, func(c status.Cause) bool { return c.Kind == w.reason })
		if i < 0 {
			continue
		}

		all = append(all, problem{reason: w.reason, delay: w.delay, isSymptom: v.isDown() || v.HasPlannedWork, Event: notify.Event{
			Kind: notify.Failure, Subject: w.subject, Error: causes[i].Text, Hint: causes[i].Hint,
			Text: fmt.Sprintf("%s is not safe: %s (seen on %s)", v.Name, causes[i].Summary, v.instance),
		}})
	}
	return all
}

// noteWarnings records for each of the [lastingWarnings] whether it may still apply. A warning also leaves the verdict while a store,
// a member or that member's daemon is out of sight.
func (v view) noteWarnings(problems []problem) {
	hasDownMember := slices.ContainsFunc(v.Members, func(m status.Member) bool { return !m.Healthy })
	seesMembers := !v.isDown() && v.InSight(v.now) && !hasDownMember
	seesAll := seesMembers && v.seesStores() && v.failedStores() == 0

	for _, w := range lastingWarnings {
		hasProblem := slices.ContainsFunc(problems, func(p problem) bool { return p.Subject == w.subject })
		if hasProblem || !seesAll || v.warned[w.subject].IsZero() {
			v.warned[w.subject] = v.now
		}
	}
}

// hasWarningEnded reports whether a warning has been absent for longer than the restart of another daemon takes.
func (v view) hasWarningEnded(subject notify.Subject) bool {
	return v.now.Sub(v.warned[subject]).Abs() >= settleDelay
}

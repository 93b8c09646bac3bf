package daemon

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/cronjobs/notify"
	"github.com/etcdha/etcdha/status"
)

const (
	// doubtWait is how long a daemon that wants to end an alert waits for another daemon to confirm that the problem still
	// exists. During this wait, the other daemons read the shared list of alerts twice.
	doubtWait = 2*dangerReadPeriod + judgePeriod/2

	// maxDoubtPause is the longest pause between two requests in which a daemon asks the other daemons to confirm an alert.
	// Each request costs two writes, so the pause doubles whenever the alert is confirmed.
	maxDoubtPause = 10 * time.Minute

	// deliveryWait is how long an event may stay undelivered before other daemons also send it.
	deliveryWait = time.Minute
)

// decision holds the next state of a cluster's alerts, and the events to send.
type decision struct {
	*alerter
	next     []alert
	events   []notify.Event
	isShared bool // the shared alert record is available, so other daemons will see this decision
}

// decide computes the next state of the alerts and the events to send. It does not modify the alerter.
func (t *alerter) decide(isShared bool) *decision {
	d := &decision{alerter: t, next: slices.Clone(t.alerts), isShared: isShared}

	for i := range d.next {
		a := &d.next[i]
		switch {
		case !a.isOpen():
		case t.self.owns(a):
			t.self.addWitness(a)
			d.review(a)
		case t.view.inheritsAlert(a):
			d.reviewInherited(a)
		}
	}

	for _, p := range t.problems {
		if t.isDue(p) {
			d.raise(p)
		}
	}

	for i := range d.next {
		if a := &d.next[i]; !a.Delivered && t.self.owns(a) {
			d.checkDelivery(a)
		}
	}

	for _, notice := range t.notices {
		d.announce(notice)
	}
	return d
}

// review confirms an open alert, ends it, or asks the other daemons whether they still see its problem.
func (d *decision) review(a *alert) {
	now := d.view.now
	isKeeper := a.Keeper == d.self.Instance
	if d.hasProblem(a.topic()) {
		if !a.Doubted.IsZero() && (isKeeper || d.view.opensAlerts()) {
			a.Keeper = d.self.Instance
			a.Doubted = time.Time{}
			a.Confirmed = now
			a.Version++
		}
		return
	}

	text, isKnown := d.view.recoveryText(a)
	switch {
	case !isKnown:
	case a.topic().isActiveOnly():
		d.end(a, text)
	case now.Sub(d.view.Since) < 2*judgePeriod: // just after a start, the job records may not be loaded yet
	case isKeeper:
		d.end(a, text)
	default:
		d.doubt(a, text)
	}
}

// reviewInherited handles an open alert that was raised for an earlier cluster, which the current cluster has replaced. It ends
// the alert, unless another daemon confirms that the problem still exists.
//
// If the current cluster has the same problem, the old alert stays open until the current cluster's own alert ends.
func (d *decision) reviewInherited(a *alert) {
	text, isKnown := d.view.recoveryText(a)
	if !isKnown || d.hasProblem(a.topic()) {
		return
	}

	d.doubt(a, text)
	// The alert has just ended. Claim it for the current cluster, so that this cluster's daemon delivers the recovery event.
	if !a.isOpen() {
		a.Witnesses = []witness{d.self.witness}
	}
}

// doubt handles an open alert whose problem this daemon does not see. It asks the other daemons to confirm the problem, and
// ends the alert if no daemon does.
func (d *decision) doubt(a *alert, text string) {
	now := d.view.now
	isUnobserved := d.view.Observed.Before(a.Since) && a.Since.Before(now) // the members were last observed before the problem began

	switch {
	case !d.isShared:
	case isUnobserved && a.Event.Subject != notify.Election:
	case a.Doubted.IsZero():
		mayBeGone := a.Confirmed.Before(d.changed) || a.Confirmed.Before(d.view.Since)
		if mayBeGone || now.Sub(a.Confirmed) >= min(a.Confirmed.Sub(a.Since), maxDoubtPause) {
			a.Doubted = now
			a.Version++
		}
	case now.Sub(a.Doubted) >= doubtWait:
		d.end(a, text)
	}
}

// end ends an alert with a recovery event.
func (d *decision) end(a *alert, text string) {
	d.send(a, notify.Event{Kind: notify.Recovery, Subject: a.Event.Subject, Job: a.Event.Job, Text: text, Since: a.Since})
}

// raise opens an alert for a problem, or adds the problem to the open alert of its topic.
func (d *decision) raise(p problem) {
	now := d.view.now
	about := topicOf(p.Event)

	a := d.findOpen(d.next, about)
	switch {
	case a == nil && d.isCovered(p):
		return
	case a == nil:
		d.next = append(d.next, alert{
			ID:    digest(fmt.Sprint(d.self.witness, about, now.UnixNano())),
			Since: cmp.Or(p.Since, d.since[keyOf(p)]), Witnesses: []witness{d.self.witness},
		})
		a = &d.next[len(d.next)-1]
	case now.Sub(a.Event.Time).Abs() >= remindAfter && a.Delivered && isLastingWarning(about.subject):
		// The user may live with such a warning, so it gets no reminder. The new time keeps the stored alert from expiring.
		a.Event.Time = now
		a.Version++
		return
	case now.Sub(a.Event.Time).Abs() >= remindAfter:
		a.Reasons = nil
	case p.reason == status.ReasonTampered && !d.hasSentTampering:
		// Send the tampering event even if the stored alert says that it was sent. An attacker who can tamper with backups can
		// also write the stored alert.
	case !about.isActiveOnly() && d.isOfOtherHost(a, p):
		a.Confirmed = time.Time{}
	case !p.mayBeOver && slices.ContainsFunc(a.Reasons, d.isStaleDown):
		// The alert still names a member as down that is no longer down. Remove that reason and send the alert again, or
		// Alertmanager would keep repeating the outdated text.
		a.Reasons = slices.DeleteFunc(slices.Clone(a.Reasons), d.isStaleDown)
	case about.isActiveOnly() && !p.isNews, slices.Contains(a.Reasons, p.reason):
		return
	}

	if !slices.Contains(a.Reasons, p.reason) {
		a.Reasons = append(slices.Clone(a.Reasons), p.reason)
	}
	if !slices.ContainsFunc(d.events, a.Event.Equal) { // if several problems are new, send only the first, which is the worst
		p.Since = time.Time{}
		d.send(a, p.Event)
	}
}

// isStaleDown reports whether an alert's reason says that a member is down, although the member has since recovered or been
// removed.
func (d *decision) isStaleDown(reason string) bool {
	return strings.HasPrefix(reason, reasonDown) && !slices.ContainsFunc(d.problems, func(p problem) bool { return p.reason == reason })
}

// isCovered reports whether the problem needs no alert of its own, because an open alert of another topic describes the same
// incident.
//
// There is one exception. If the open alert is about a job that failed because of a store, a later problem that puts the
// cluster in danger still gets its own alert.
func (d *decision) isCovered(p problem) bool {
	hasCommonCause := p.reason == reasonEtcd || p.reason == reasonStore && topicOf(p.Event).isActiveOnly()
	return hasCommonCause && slices.ContainsFunc(d.next, func(a alert) bool {
		isOtherIncident := p.reason == reasonEtcd && len(a.Reasons) > 1 || d.isOfOtherHost(&a, p)
		isOursAndOpen := a.isOpen() && d.self.owns(&a)
		return isOursAndOpen && slices.Contains(a.Reasons, p.reason) && !isOtherIncident
	})
}

// isOfOtherHost reports whether an alert describes a problem that only another host has, for example a node that was reset.
// That is the case if the daemon on that host confirmed the alert at a time when this daemon saw no problem. Such an alert must
// not suppress a later alert about an outage of the whole cluster.
func (d *decision) isOfOtherHost(a *alert, p problem) bool {
	return a.Keeper != d.self.Instance && a.Confirmed.After(d.view.Since) && a.Confirmed.Before(d.since[keyOf(p)])
}

// send queues an event and stores it as the latest event of the alert.
func (d *decision) send(a *alert, e notify.Event) {
	e.Time = d.view.now
	e.Cluster = d.view.Name
	e.Instance = d.self.Instance
	if !topicOf(e).isActiveOnly() { // Alertmanager matches a recovery to its failure by the instance name
		e.Instance = cmp.Or(a.Event.Instance, e.Instance)
	}

	a.Event = e
	a.Delivered = false
	a.Keeper = d.self.Instance
	a.Doubted = time.Time{}
	a.Version++
	d.events = append(d.events, e)
}

// checkDelivery marks an alert as delivered once a webhook has accepted its event. It also resends an event that another
// process could not deliver.
func (d *decision) checkDelivery(a *alert) {
	isDelivered, wasSent := d.outbox.state(a.Event)
	isReopened := !a.isOpen() && d.findOpen(d.next, a.topic()) != nil

	switch age := d.view.now.Sub(a.Event.Time); {
	case isDelivered || isReopened:
		a.Delivered = true
		a.Version++
	case wasSent, age < deliveryWait, age > remindAfter:
	case d.view.opensAlerts() || !a.isOpen():
		d.events = append(d.events, a.Event)
	}
}

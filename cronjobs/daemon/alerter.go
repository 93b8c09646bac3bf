package daemon

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/etcdha/etcdha/cronjobs/notify"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
	"github.com/etcdha/etcdha/storage"
)

const (
	// judgePeriod is how often the daemon checks all clusters for problems.
	judgePeriod = 10 * time.Second

	// readPeriod is how often the daemon reads the alert record. The daemon also reads the record before each change.
	readPeriod = 5 * time.Minute

	// dangerReadPeriod replaces readPeriod while this daemon may have to confirm or end an alert, and after the members or
	// daemons have changed.
	dangerReadPeriod = 2 * judgePeriod

	// writeAttempts is how many times a daemon tries to write the alert record. In a cluster of the usual size, that is
	// enough even if all other daemons write first.
	writeAttempts = 5
)

// sharedAlerts is the alert record: the list of alerts that all daemons of a cluster share.
type sharedAlerts interface {
	// read returns the recorded alerts. It fails if no store can be read.
	read(ctx context.Context) ([]alert, error)

	// write replaces the recorded alerts. It returns [storage.ErrExist] if another daemon has written since the last read.
	write(ctx context.Context, all []alert) error
}

// sender sends events to the webhooks. [notify.Notifier] implements it.
type sender interface {
	Tell(notify.Event)
	Repeat(notify.Event)
}

// alerter opens and ends the alerts of one cluster. If the shared alert record is unavailable, the alerter decides without the
// other daemons, because a duplicate alert is better than none.
type alerter struct {
	self   identity
	sender sender
	outbox outbox // the only field that other goroutines may use

	view     view
	notices  []alert
	problems []problem

	// since holds the time when each problem was first seen. It omits the symptoms of other problems.
	since map[problemKey]time.Time

	// changed is when a member or a daemon last appeared or disappeared. A daemon that is gone may have left an alert open.
	changed time.Time

	// alerts holds all known alerts, including the alerts of other clusters that have the same name.
	alerts   []alert
	lastRead time.Time

	// queued maps the ID of each alert to its last event that was passed to the sender.
	queued map[string]notify.Event

	hasSentTampering bool
}

type problemKey struct {
	topic
	reason string
}

func keyOf(p problem) problemKey { return problemKey{topicOf(p.Event), p.reason} }

func newAlerter(self witness, to sender) *alerter {
	return &alerter{
		self:   identity{self, make(map[string]bool)},
		sender: to,
		outbox: outbox{delivered: make(map[eventKey]bool)},
		view:   view{instance: self.Instance, excused: make(map[jobname.Name]time.Time), warned: make(map[notify.Subject]time.Time)},
	}
}

// update decides which alerts are due, and sends them. It decides from the current state of the cluster, and from the
// events that package cronjobs has reported.
func (t *alerter) update(ctx context.Context, c *status.Cluster, now time.Time, record sharedAlerts, reported []notify.Event) {
	t.observe(c, now.UTC())
	t.notices = t.view.notices(reported)

	// Decide on the cached alerts first. The shared record is read only if something changes or a periodic read is due.
	d := t.decide(true)
	if len(d.events) > 0 || hasNews(d.next, t.alerts) || t.isReadDue() {
		d = t.decideShared(ctx, record)
	}
	t.alerts = d.next

	t.publish(d.events)
	t.endUnrecorded(reported)

	t.hasSentTampering = slices.ContainsFunc(t.problems, func(p problem) bool {
		return p.reason == status.ReasonTampered && (t.hasSentTampering || t.isDue(p))
	})
}

// observe stores the current state of the cluster and derives its problems.
func (t *alerter) observe(c *status.Cluster, now time.Time) {
	if t.view.Cluster == nil || t.view.Here != c.Here {
		t.lastRead = time.Time{}
	}
	if t.view.Cluster != nil && !hasSameNodes(t.view.Cluster, c) {
		t.changed = now
	}

	t.view.Cluster = c
	t.view.now = now
	if t.view.isDown() || c.HasPlannedWork || !c.Here {
		t.view.disturbed = now
	}

	t.self.observe(c)
	t.problems = t.view.problems(t.findOpen(t.alerts, topic{subject: notify.Member}) != nil)
	t.problems = append(t.problems, t.view.warningProblems()...)
	t.view.noteWarnings(t.problems)

	since := make(map[problemKey]time.Time)
	for _, p := range t.problems {
		if !p.isSymptom {
			since[keyOf(p)] = cmp.Or(t.since[keyOf(p)], now)
		}
	}
	t.since = since

	// Record which jobs have an excuse for failing right now: the failure has a known cause, this instance is not the active
	// one, or etcd is down.
	for _, job := range c.Jobs {
		isExplained := slices.ContainsFunc(t.problems, func(p problem) bool {
			hasKnownCause := p.isSymptom || p.isNews || p.reason == reasonStore
			return p.Job == string(job.Name) && hasKnownCause
		})
		if isExplained || !c.Here || t.view.isDown() {
			t.view.excused[job.Name] = now
		}
	}
}

func hasSameNodes(a, b *status.Cluster) bool {
	isSame := func(x, y status.Member) bool { return x.ID == y.ID && x.Healthy == y.Healthy }
	return slices.Equal(a.Daemons, b.Daemons) && slices.EqualFunc(a.Members, b.Members, isSame)
}

// decideShared reads the shared record, decides on its alerts and writes the result back. The caller sends the events only
// afterwards.
func (t *alerter) decideShared(ctx context.Context, record sharedAlerts) (d *decision) {
	t.lastRead = t.view.now

	for range writeAttempts {
		stored, err := record.read(ctx)
		t.alerts = merge(stored, t.alerts, t.view.now)
		d = t.decide(err == nil)
		if err != nil || !hasNews(d.next, stored) {
			return d
		}

		err = record.write(ctx, d.next)
		switch {
		case err == nil:
			return d
		case !errors.Is(err, storage.ErrExist):
			return t.decide(false)
		}
	}
	return t.decide(false)
}

func (t *alerter) isReadDue() bool {
	period := readPeriod
	isConcerned := slices.ContainsFunc(t.alerts, func(a alert) bool {
		mayDecide := a.isOpen() && (t.view.Here || !a.topic().isActiveOnly())
		return mayDecide && (t.self.owns(&a) || t.view.inheritsAlert(&a))
	})
	if isConcerned || t.view.now.Sub(t.changed) < readPeriod {
		period = dangerReadPeriod
	}
	return t.view.now.Sub(t.lastRead).Abs() >= period
}

// isDue reports whether this daemon must send a problem, provided that no alert covers the problem yet.
func (t *alerter) isDue(p problem) bool {
	if p.isSymptom || !t.view.opensAlerts() {
		return false
	}

	now := t.view.now
	since := t.since[keyOf(p)]
	// If another process has just ended the alert for this problem, then this daemon's information is probably outdated.
	isOutdated := slices.ContainsFunc(t.alerts, func(a alert) bool {
		hasJustEnded := !a.isOpen() && !a.Event.Time.Before(since) && now.Sub(a.Event.Time).Abs() < settleDelay
		return hasJustEnded && a.topic() == topicOf(p.Event) && t.self.owns(&a)
	})
	return now.Sub(since).Abs() >= p.delay && !isOutdated
}

func (t *alerter) hasProblem(about topic) bool {
	return slices.ContainsFunc(t.problems, func(p problem) bool { return topicOf(p.Event) == about })
}

// findOpen returns this cluster's open alert about the given topic, or nil.
func (t *alerter) findOpen(all []alert, about topic) *alert {
	for i := range all {
		if a := &all[i]; a.isOpen() && a.topic() == about && t.self.owns(a) {
			return a
		}
	}
	return nil
}

// publish sends events to the webhooks. It also keeps Alertmanager up to date with alerts that another process has opened or
// ended.
func (t *alerter) publish(events []notify.Event) {
	var firing []topic
	queued := make(map[string]notify.Event)
	for _, a := range t.alerts {
		if a.Event.Kind == notify.Notice {
			continue
		}

		last, wasQueued := t.queued[a.ID]
		isDelivered, wasSent := t.outbox.state(last)
		isFiring := a.isOpen() && t.self.owns(&a) && t.hasProblem(a.topic())
		if isFiring {
			firing = append(firing, a.topic())
		}

		switch {
		case slices.ContainsFunc(events, a.Event.Equal), eventKeyOf(last) == eventKeyOf(a.Event):
		case isFiring:
			t.sender.Repeat(a.Event)
		case !wasQueued || t.findOpen(t.alerts, a.topic()) != nil:
			continue
		// Another process has sent the recovery, but this process's failure event is still undelivered and may arrive
		// later. Send the recovery again, so that it arrives last.
		case wasSent && !isDelivered:
			events = append(events, a.Event)
		default:
			t.sender.Repeat(a.Event)
		}
		queued[a.ID] = a.Event
	}
	t.queued = queued

	t.outbox.update(events, firing, t.view.now)
	for _, e := range events {
		t.sender.Tell(e)
	}
}

// endUnrecorded sends a job's recovery event even if no alert is stored for the job. The webhooks may still have received a
// failure event, because "daemon --once" may have sent one without storing an alert.
func (t *alerter) endUnrecorded(reported []notify.Event) {
	for _, e := range reported {
		isRecorded := slices.ContainsFunc(t.alerts, func(a alert) bool {
			isCurrent := a.isOpen() || a.Event.Time.After(e.Since)
			// Count alerts of other clusters with the same name too. A new copy of a cluster shares their job history, so it
			// mistakes their failed runs for its own, and would report a false recovery.
			return isCurrent && a.topic() == topicOf(e)
		})
		if e.Kind == notify.Recovery && e.Cluster == t.view.Name && !isRecorded {
			t.sender.Tell(e)
		}
	}
}

// outbox is the state that an [alerter] shares with the goroutines of the webhooks.
type outbox struct {
	mu sync.Mutex
	// delivered has an entry for each event that this process has sent. The value is true once a webhook has accepted the event.
	delivered map[eventKey]bool

	firing []topic
}

type eventKey struct {
	topic
	instance string
	time     time.Time
}

func eventKeyOf(e notify.Event) eventKey { return eventKey{topicOf(e), e.Instance, e.Time.UTC()} }

func (o *outbox) update(sent []notify.Event, firing []topic, now time.Time) {
	o.mu.Lock()
	defer o.mu.Unlock()

	maps.DeleteFunc(o.delivered, func(k eventKey, _ bool) bool { return now.Sub(k.time) > forgetAfter })
	for _, e := range sent {
		o.delivered[eventKeyOf(e)] = false
	}
	o.firing = firing
}

func (o *outbox) state(e notify.Event) (isDelivered, wasSent bool) {
	o.mu.Lock()
	defer o.mu.Unlock()
	isDelivered, wasSent = o.delivered[eventKeyOf(e)]
	return isDelivered, wasSent
}

// accepted notes that a webhook has accepted an event.
func (o *outbox) accepted(e notify.Event) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if _, wasSent := o.delivered[eventKeyOf(e)]; wasSent {
		o.delivered[eventKeyOf(e)] = true
	}
}

func (o *outbox) isFiring(about topic) bool {
	o.mu.Lock()
	defer o.mu.Unlock()
	return slices.Contains(o.firing, about)
}

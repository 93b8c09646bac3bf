package daemon

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/etcdha/etcdha/cronjobs/jobname"
	"github.com/etcdha/etcdha/cronjobs/notify"
	"github.com/etcdha/etcdha/cronjobs/status"
	"github.com/etcdha/etcdha/storage"
)

const (
	// judgePeriod is the time between two judgements of all clusters.
	judgePeriod = 10 * time.Second
	// readPeriod is the time between two reads of the record of alerts. It is also read before each change.
	readPeriod = 5 * time.Minute
	// dangerReadPeriod takes its place while this daemon may have to confirm or end an alert, and after a change of the nodes.
	dangerReadPeriod = 2 * judgePeriod
	// writeAttempts lets each of the other daemons of a usual cluster write first.
	writeAttempts = 5
)

// sharedAlerts is the record in which the daemons of a cluster keep its alerts.
type sharedAlerts interface {
	// read returns an error if no store can be read.
	read(ctx context.Context) ([]alert, error)
	// write returns [storage.ErrExist] if another daemon has written since the last read.
	write(ctx context.Context, all []alert) error
}

// sender is a [notify.Notifier].
type sender interface {
	Tell(notify.Event)
	Repeat(notify.Event)
}

// alerter opens and ends the alerts of one cluster. If the record cannot be used, it decides alone: two alerts are better than none.
type alerter struct {
	self   identity
	sender sender
	outbox outbox // the only field for other goroutines

	view     view
	notices  []alert
	problems []problem
	since    map[problemKey]time.Time // of the problems that are not symptoms
	changed  time.Time                // when a member or a daemon last came or went; it may have left an alert

	alerts           []alert // also those of other clusters with this name
	lastRead         time.Time
	queued           map[string]notify.Event // the last event of each alert that the sender got, by id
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
		view:   view{instance: self.Instance, excused: make(map[jobname.Name]time.Time)},
	}
}

// update takes the state of the cluster and the events that package cronjobs has reported, and sends the events that follow from them.
func (t *alerter) update(ctx context.Context, c *status.Cluster, now time.Time, record sharedAlerts, reported []notify.Event) {
	t.see(c, now.UTC())
	t.notices = t.view.notices(reported)
	d := t.decide(true)
	if len(d.events) > 0 || hasNews(d.next, t.alerts) || t.isReadDue() {
		d = t.agree(ctx, record)
	}
	t.alerts = d.next
	t.publish(d.events)
	t.endUnrecorded(reported)
	t.hasSentTampering = slices.ContainsFunc(t.problems, func(p problem) bool {
		return p.reason == status.ReasonTampered && (t.hasSentTampering || t.isDue(p))
	})
}

func (t *alerter) see(c *status.Cluster, now time.Time) {
	if t.view.Cluster == nil || t.view.Here != c.Here {
		t.lastRead = time.Time{}
	}
	if t.view.Cluster != nil && !hasSameNodes(t.view.Cluster, c) {
		t.changed = now
	}
	t.view.Cluster, t.view.now = c, now
	t.self.see(c)
	t.problems = t.view.problems(t.findOpen(t.alerts, topic{subject: notify.Member}) != nil)
	since := make(map[problemKey]time.Time)
	for _, p := range t.problems {
		if !p.isSymptom {
			since[keyOf(p)] = cmp.Or(t.since[keyOf(p)], now)
		}
	}
	t.since = since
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

// agree decides on the newest state of the record, and writes the result before its events are sent.
func (t *alerter) agree(ctx context.Context, record sharedAlerts) (d *decision) {
	t.lastRead = t.view.now
	for range writeAttempts {
		stored, err := record.read(ctx)
		t.alerts = merge(stored, t.alerts, t.view.now)
		d = t.decide(err == nil)
		if err != nil || !hasNews(d.next, stored) {
			return d
		}
		switch err := record.write(ctx, d.next); {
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
		mayDecide := a.isOpen() && (t.view.Here || !a.topic().isOfActive())
		return mayDecide && (t.self.owns(&a) || t.view.succeeds(&a))
	})
	if isConcerned || t.view.now.Sub(t.changed) < readPeriod {
		period = dangerReadPeriod
	}
	return t.view.now.Sub(t.lastRead).Abs() >= period
}

// isDue reports whether this instance has to send a problem, unless an alert has it.
func (t *alerter) isDue(p problem) bool {
	if p.isSymptom || !t.view.speaks() {
		return false
	}
	now, since := t.view.now, t.since[keyOf(p)]
	isOutdated := slices.ContainsFunc(t.alerts, func(a alert) bool { // another process has seen the end first
		hasJustEnded := !a.isOpen() && !a.Event.Time.Before(since) && now.Sub(a.Event.Time).Abs() < settleDelay
		return hasJustEnded && a.topic() == topicOf(p.Event) && t.self.owns(&a)
	})
	return now.Sub(since).Abs() >= p.delay && !isOutdated
}

func (t *alerter) hasProblem(about topic) bool {
	return slices.ContainsFunc(t.problems, func(p problem) bool { return topicOf(p.Event) == about })
}

// findOpen returns the open alert of this cluster with a topic, or nil.
func (t *alerter) findOpen(all []alert, about topic) *alert {
	for i := range all {
		if a := &all[i]; a.isOpen() && a.topic() == about && t.self.owns(a) {
			return a
		}
	}
	return nil
}

// publish sends events. It also keeps an Alertmanager up to date with alerts that another process has opened or ended.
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
		case slices.Contains(events, a.Event), eventKeyOf(last) == eventKeyOf(a.Event):
		case isFiring:
			t.sender.Repeat(a.Event)
		case !wasQueued || t.findOpen(t.alerts, a.topic()) != nil:
			continue
		case wasSent && !isDelivered: // the failure may still arrive, after the recovery from the other process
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

// endUnrecorded sends the recoveries of this cluster's jobs for which the record has no alert. A single run, or an earlier version,
// may have sent their failures.
func (t *alerter) endUnrecorded(reported []notify.Event) {
	for _, e := range reported {
		isRecorded := slices.ContainsFunc(t.alerts, func(a alert) bool {
			isCurrent := a.isOpen() || a.Event.Time.After(e.Since)
			return isCurrent && a.topic() == topicOf(e) // also of a namesake, whose failed run a new copy takes for its own
		})
		if e.Kind == notify.Recovery && e.Cluster == t.view.Name && !isRecorded {
			t.sender.Tell(e)
		}
	}
}

// outbox is the state that an [alerter] shares with the goroutines of the webhooks.
type outbox struct {
	mu        sync.Mutex
	delivered map[eventKey]bool // has the events that this process has sent
	firing    []topic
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

// Package notify sends events about failures and recoveries to webhooks. It also pings monitors after successful runs.
//
// An event is retried until the webhook accepts it or the event is too old. Each webhook has a bounded queue, and
// dropped events are counted and logged. The URL and the headers of a webhook are secret, and never appear in logs or
// errors.
package notify

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/internal/timer"
)

// Kind is the kind of an event.
type Kind string

// Kinds.
const (
	Failure   Kind = "failure"   // a job has begun to fail, or still fails a day later
	Recovery  Kind = "recovery"  // the job passes again
	Emergency Kind = "emergency" // a member has no leader, an emergency backup has failed, or the cluster has lost its data

	// Notice is one-time news. Examples are an emergency backup, a suspicious backup, a gap in the change log, and the
	// start of a new lineage (a new history of the cluster, as after a restore).
	Notice Kind = "notice"
)

// Subject says what an event is about. It is empty for the result of a job. A recovery event has the same subject as
// the failure that it ends.
type Subject string

// Subjects.
const (
	Election Subject = "election" // no daemon runs the jobs, or "etcdha daemon --once" could not start its job
	Member   Subject = "member"   // the member on the host of the instance has no leader
	Data     Subject = "data"     // the cluster has lost its data
	Backups  Subject = "backups"  // a [Notice] about the backups or the change log
	Danger   Subject = "danger"   // the instance's status page shows a danger
	Capture  Subject = "capture"  // no changes have reached a store for minutes
	Test     Subject = "test"     // a user is testing the webhook

	Encryption Subject = "encryption" // another writer saves backups that are not encrypted and signed as configured
	Disk       Subject = "disk"       // one disk holds the only member and all backups
	Guard      Subject = "guard"      // a member would bootstrap a new cluster on an empty disk
)

// Event is sent to webhooks as JSON.
type Event struct {
	Kind     Kind        `json:"kind"`
	Time     time.Time   `json:"time"`
	Instance string      `json:"instance"`
	Cluster  string      `json:"cluster"`
	Job      string      `json:"job,omitempty"`
	Subject  Subject     `json:"subject,omitempty"`
	Text     string      `json:"text"` // a summary in one line, which chat services show
	Error    string      `json:"error,omitempty"`
	Hint     advice.Hint `json:"hint,omitzero"`
	Since    time.Time   `json:"since,omitzero"` // when the failure began; set in recovery events
}

// Equal reports whether all fields of two events are the same.
func (e Event) Equal(other Event) bool { return reflect.DeepEqual(e, other) }

// NotRun returns the event for a single run (etcdha daemon --once) that failed before its job started. The caller sets
// Time and Instance.
func NotRun(cluster, job string, cause error) Event {
	return Event{
		Kind: Failure, Subject: Election, Cluster: cluster, Job: job, Error: cause.Error(), Hint: fail.Hint(cause),
		Text: fmt.Sprintf("%s: %s was not run: %s", cluster, job, cause),
	}
}

// Options configure a [Notifier].
type Options struct {
	Now func() time.Time
	Log *slog.Logger

	// Done is called with the outcome of each event, for metrics. The error is set if the webhook did not accept the
	// event within an hour, or will never accept it. Done may be nil.
	Done func(webhook string, err error)

	// Accepted is called each time a webhook accepts an event. It may be nil.
	Accepted func(Event)

	// StillTrue reports whether an unresolved failure or emergency should be sent to Alertmanager again. If StillTrue
	// is nil, no event is repeated.
	StillTrue func(Event) bool

	// Hint returns the hint that is sent for an event. If Hint is nil, the event's own hint is sent.
	Hint func(Event) advice.Hint

	// Sleep waits between attempts. The default uses a real timer.
	Sleep func(context.Context, time.Duration) error
}

// Notifier sends events to webhooks.
type Notifier struct {
	o      Options
	client *http.Client

	mu      sync.Mutex
	hooks   []*hook
	pings   []ping
	changed chan struct{} // signals Run that Use or Ping was called
}

// New returns a notifier without webhooks; see [Notifier.Use].
func New(o Options) *Notifier {
	if o.Sleep == nil {
		o.Sleep = timer.Sleep
	}
	if o.Done == nil {
		o.Done = func(string, error) {}
	}
	if o.Accepted == nil {
		o.Accepted = func(Event) {}
	}

	return &Notifier{o: o, client: newClient(tryTimeout), changed: make(chan struct{}, 1)}
}

// Use installs the webhooks of a new configuration. A webhook that keeps its name also keeps its queued
// events. The queued events of a removed webhook are dropped.
func (n *Notifier) Use(hooks []config.Webhook) {
	n.mu.Lock()
	defer n.mu.Unlock()

	old := n.hooks
	n.hooks = nil
	for _, c := range hooks {
		i := slices.IndexFunc(old, func(h *hook) bool { return h.name == c.Name })
		if i < 0 {
			n.hooks = append(n.hooks, newHook(n, c))
			continue
		}
		old[i].use(c)
		n.hooks = append(n.hooks, old[i])
	}

	for _, h := range old {
		if !slices.Contains(n.hooks, h) {
			h.stop()
		}
	}

	n.wakeUp()
}

func (n *Notifier) wakeUp() {
	select {
	case n.changed <- struct{}{}:
	default: // a change is pending already
	}
}

// Tell queues an event for every webhook, and does not block. It escapes unprintable characters in the event's text,
// because member names and server errors are untrusted input.
func (n *Notifier) Tell(e Event) {
	e.Text = text.Line(e.Text)

	n.mu.Lock()
	defer n.mu.Unlock()
	for _, h := range n.hooks {
		h.queue(e)
	}
}

// Repeat queues an event that another process has already sent. Only Alertmanager webhooks get the event, because
// Alertmanager expects repetitions.
func (n *Notifier) Repeat(e Event) {
	e.Text = text.Line(e.Text)

	n.mu.Lock()
	defer n.mu.Unlock()
	for _, h := range n.hooks {
		if h.isAlertmanager() {
			h.queue(e)
		}
	}
}

// Deliver sends an event to every webhook and waits for the results. It returns true if at least one webhook is
// configured and all webhooks accepted the event.
//
// The patience argument limits how long Deliver retries. Deliver returns at most ten seconds after that limit. It works
// without [Notifier.Run].
func (n *Notifier) Deliver(e Event, patience time.Duration) bool {
	e.Text = text.Line(e.Text)
	n.mu.Lock()
	hooks := slices.Clone(n.hooks)
	n.mu.Unlock()

	retryCtx, cancelRetries := context.WithTimeout(context.Background(), patience)
	defer cancelRetries()
	requestCtx, cancelRequests := context.WithTimeout(context.Background(), patience+tryTimeout)
	defer cancelRequests()

	failures := make([]error, len(hooks))
	var sending fail.Group
	for i, h := range hooks {
		sending.Go(func() {
			w := &queuedEvent{Event: e, queuedAt: n.o.Now()}
			failures[i] = h.deliver(retryCtx, requestCtx, w)
			h.recordOutcome(w, failures[i])
		})
	}
	sending.Wait()

	return len(hooks) > 0 && errors.Join(failures...) == nil
}

// Try sends an event to every webhook now, with one attempt.
func (n *Notifier) Try(ctx context.Context, e Event) (failed error) {
	n.mu.Lock()
	hooks := slices.Clone(n.hooks)
	n.mu.Unlock()

	for _, h := range hooks {
		if err := h.try(ctx, e); err != nil {
			failed = errors.Join(failed, fmt.Errorf("webhook %s: %w", h.name, err))
		}
	}
	return failed
}

// Run sends events and pings until ctx ends.
//
// It then makes one last attempt for each queued event, and the grace argument limits the time for these attempts. This
// also happens if ctx ended before Run was called. Events that are queued later are not sent.
func (n *Notifier) Run(ctx context.Context, grace time.Duration) {
	defer n.client.CloseIdleConnections()

	// Requests get their own context, so that they can finish after ctx has ended.
	requestCtx, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()

	var all fail.Group
	start := func() {
		for _, h := range n.unstarted() {
			all.Go(func() { h.run(ctx, requestCtx) })
		}
		for _, p := range n.takePings() {
			all.Go(func() { n.ping(requestCtx, p) })
		}
	}

	for ctx.Err() == nil {
		start()
		select {
		case <-ctx.Done():
		case <-n.changed:
		}
	}

	// Start the webhooks and pings that were added just before ctx ended.
	start()

	end := time.AfterFunc(grace, cancel)
	defer end.Stop()
	all.Wait()
}

// unstarted returns the webhooks that are not running yet, and marks them as started.
func (n *Notifier) unstarted() []*hook {
	n.mu.Lock()
	defer n.mu.Unlock()
	var hooks []*hook
	for _, h := range n.hooks {
		if !h.started {
			h.started = true
			hooks = append(hooks, h)
		}
	}
	return hooks
}

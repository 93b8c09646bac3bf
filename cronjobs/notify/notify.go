// Package notify sends events about failures and recoveries to webhooks, and pings after successful runs.
//
// It tries to send an event until the webhook accepts it or the event is too old. The queue of a webhook is
// limited; dropped events are counted and logged. The URL and the headers of a webhook are secret, and never appear in
// logs or errors.
package notify

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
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
	Notice    Kind = "notice"    // news without an end: a new lineage, a suspicious or emergency backup, or a hole in the changes
)

// Subject is what an event is about, if not the result of a job. A recovery has the subject of the events that it ends.
type Subject string

// Subjects.
const (
	Election Subject = "election" // no instance runs the jobs, or a single run could not begin
	Member   Subject = "member"   // the member on the host of the instance has no leader
	Data     Subject = "data"     // the cluster has lost its data
	Backups  Subject = "backups"  // see [Notice]
	Danger   Subject = "danger"   // the page of the instance shows a danger
	Capture  Subject = "capture"  // no changes have reached a store for minutes
	Test     Subject = "test"     // a person tries the webhook
)

// Event is sent to webhooks as JSON.
type Event struct {
	Kind     Kind      `json:"kind"`
	Time     time.Time `json:"time"`
	Instance string    `json:"instance"`
	Cluster  string    `json:"cluster"`
	Job      string    `json:"job,omitempty"`
	Subject  Subject   `json:"subject,omitempty"`
	Text     string    `json:"text"` // a summary in one line, which chat services show
	Error    string    `json:"error,omitempty"`
	Hint     string    `json:"hint,omitempty"`
	Since    time.Time `json:"since,omitzero"` // in a recovery: when the failure began
}

// NotRun returns the event of a single run that has failed before its job began. The caller adds the time and the instance.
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
	// Done is called for each event that was sent, and with an error for each that the webhook did not accept within an
	// hour or will never accept. It is for metrics, and may be nil.
	Done func(webhook string, err error)
	// Accepted is called each time that a webhook has accepted an event. It may be nil.
	Accepted func(Event)
	// StillTrue reports whether a failure or an emergency without a recovery is to be repeated to an Alertmanager. Default: none is.
	StillTrue func(Event) bool
	// Sleep waits between attempts. Default: a timer.
	Sleep func(context.Context, time.Duration) error
}

// Notifier sends events to webhooks.
type Notifier struct {
	o      Options
	client *http.Client

	mu      sync.Mutex
	hooks   []*hook
	pings   []ping
	changed chan struct{} // has an element after Use and Ping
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

// Use sets the webhooks of a new configuration. The queue of a webhook whose name remains is kept. The queue of
// a removed one is dropped.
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
			h.leave()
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

// Tell queues an event for every webhook, and does not block. Unprintable characters in its text are escaped as in the
// logs, since names of members and errors of servers come from outside.
func (n *Notifier) Tell(e Event) {
	e.Text = text.Line(e.Text)
	n.mu.Lock()
	defer n.mu.Unlock()
	for _, h := range n.hooks {
		h.queue(e)
	}
}

// Repeat is [Notifier.Tell] for an event that another process has sent. Only an Alertmanager gets it, which expects repetitions.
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

// Deliver sends an event to every webhook now, and reports whether there is a webhook and all have accepted the event. It retries
// until patience has passed, and returns at most ten seconds later. It does not need [Notifier.Run].
func (n *Notifier) Deliver(e Event, patience time.Duration) bool {
	e.Text = text.Line(e.Text)
	n.mu.Lock()
	hooks := slices.Clone(n.hooks)
	n.mu.Unlock()

	soft, cancelSoft := context.WithTimeout(context.Background(), patience)
	defer cancelSoft()
	hard, cancelHard := context.WithTimeout(context.Background(), patience+tryTimeout)
	defer cancelHard()

	failures := make([]error, len(hooks))
	var sending fail.Group
	for i, h := range hooks {
		sending.Go(func() {
			w := &waiting{Event: e, told: n.o.Now()}
			failures[i] = h.deliver(soft, hard, w)
			h.ended(w, failures[i])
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

// Run sends events and pings until ctx ends. Then it makes one last attempt for each queued event, within grace, also if ctx had
// ended before Run was called. Later events are not sent.
func (n *Notifier) Run(ctx context.Context, grace time.Duration) {
	defer n.client.CloseIdleConnections()
	// A current attempt may finish after ctx has ended.
	hard, cancel := context.WithCancel(context.WithoutCancel(ctx))
	defer cancel()
	var all fail.Group
	start := func() {
		for _, h := range n.unstarted() {
			all.Go(func() { h.run(ctx, hard) })
		}
		for _, p := range n.takePings() {
			all.Go(func() { n.ping(hard, p) })
		}
	}
	for ctx.Err() == nil {
		start()
		select {
		case <-ctx.Done():
		case <-n.changed:
		}
	}
	start() // what came just before the end
	end := time.AfterFunc(grace, cancel)
	defer end.Stop()
	all.Wait()
}

// unstarted returns the webhooks that are not running yet, and marks them as started.
func (n *Notifier) unstarted() []*hook {
	n.mu.Lock()
	defer n.mu.Unlock()
	var fresh []*hook
	for _, h := range n.hooks {
		if !h.started {
			h.started = true
			fresh = append(fresh, h)
		}
	}
	return fresh
}

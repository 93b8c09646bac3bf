package notify

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/fail"
)

const (
	// maxQueued is the capacity of a webhook's queue. It holds one failure for each of several hundred clusters, in
	// case their shared store is down.
	maxQueued = 1000

	// lateAfter is the age at which an unsent event counts as failed in the metrics. Retries continue after that.
	lateAfter = time.Hour

	// maxAge is the age at which an unsent event is dropped. If the reported failure still lasts by then, a newer event
	// reports it again.
	maxAge = 24 * time.Hour

	// The pause between attempts starts at firstPause, and doubles up to maxPause.
	firstPause = time.Second
	maxPause   = 5 * time.Minute
)

var (
	errQueueFull = errors.New("its queue is full")
	errRemoved   = errors.New("the webhook was removed from the configuration")
)

// queuedEvent is an event in the queue of one webhook.
type queuedEvent struct {
	Event
	queuedAt time.Time
	late     bool // the event has already been counted as failed
}

// hook sends events to one webhook, one at a time and in order.
type hook struct {
	*Notifier
	name       string
	started    bool            // guarded by Notifier.mu
	configured context.Context // ends when the webhook is removed from the configuration
	remove     context.CancelFunc

	mu     sync.Mutex
	config config.Webhook
	events []queuedEvent
	wake   chan struct{} // signals run that an event was queued
}

func newHook(n *Notifier, c config.Webhook) *hook {
	h := &hook{Notifier: n, name: c.Name, config: c, wake: make(chan struct{}, 1)}
	h.configured, h.remove = context.WithCancel(context.Background())
	return h
}

func (h *hook) use(c config.Webhook) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.config = c
}

// stop ends the deliveries to the webhook, and drops its queued events.
func (h *hook) stop() {
	h.remove()
	for {
		w, ok := h.pop()
		if !ok {
			return
		}
		h.recordOutcome(&w, errRemoved)
	}
}

// queue adds an event. If the queue is full, the oldest event is dropped.
func (h *hook) queue(e Event) {
	h.mu.Lock()
	var dropped []queuedEvent
	if len(h.events) == maxQueued {
		dropped = h.events[:1:1]
		h.events = h.events[1:]
	}
	h.events = append(h.events, queuedEvent{Event: e, queuedAt: h.o.Now()})
	h.mu.Unlock()

	for i := range dropped {
		h.recordOutcome(&dropped[i], errQueueFull)
	}

	select {
	case h.wake <- struct{}{}:
	default:
	}
}

func (h *hook) pop() (queuedEvent, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()

	if len(h.events) == 0 {
		return queuedEvent{}, false
	}
	w := h.events[0]
	h.events = h.events[1:]
	return w, true
}

// recordOutcome counts and logs the outcome of an event. An event that stayed unsent for lateAfter was already counted as
// failed, so its final failure is not counted again.
func (h *hook) recordOutcome(w *queuedEvent, err error) {
	if err != nil && w.late {
		return
	}

	h.o.Done(h.name, err)
	if err != nil {
		h.o.Log.Error("an event was not sent to a webhook", "webhook", h.name, "event", w.Kind, "cluster", w.Cluster,
			"job", w.Job, "error", err)
		return
	}

	h.o.Log.Info("sent an event", "webhook", h.name, "event", w.Kind, "cluster", w.Cluster,
		"about", cmp.Or(w.Job, string(w.Subject)), "text", w.Text)
	h.o.Accepted(w.Event)
}

// run sends events until ctx has ended and the queue is empty, or the webhook is removed.
func (h *hook) run(ctx, requestCtx context.Context) {
	// Retries stop when ctx ends or the webhook is removed.
	retryCtx, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(h.configured, cancel)()

	var firing []Event
	repeat := time.NewTicker(repeatEvery)
	defer repeat.Stop()

	for {
		w, ok := h.pop()
		if ok {
			firing = updateFiring(firing, w.Event)
			err := h.deliver(retryCtx, requestCtx, &w)
			h.recordOutcome(&w, err)
			continue
		}

		select {
		case <-retryCtx.Done():
			return
		case <-h.wake:
		case <-repeat.C:
			h.repeat(retryCtx, firing)
		}
	}
}

// repeatEvery is the interval at which active alerts are sent again, the same as in Prometheus. Alertmanager keeps
// alerts only in memory, and expects its clients to repeat them.
const repeatEvery = time.Minute

// updateFiring updates the list of unresolved failures and emergencies with event e. The list holds at most one event
// for each combination of cluster, subject and job.
func updateFiring(firing []Event, e Event) []Event {
	firing = slices.DeleteFunc(firing, func(old Event) bool {
		return old.Cluster == e.Cluster && old.Subject == e.Subject && old.Job == e.Job
	})
	if e.Kind == Failure || e.Kind == Emergency {
		firing = append(firing, e)
	}
	return firing
}

func (h *hook) isAlertmanager() bool {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.config.Template == "alertmanager"
}

// repeat sends the unresolved events again if the webhook is an Alertmanager. It stops at the first error, because the
// next call tries again.
func (h *hook) repeat(ctx context.Context, firing []Event) {
	if !h.isAlertmanager() || h.o.StillTrue == nil {
		return
	}

	for _, e := range firing {
		if !h.o.StillTrue(e) {
			continue
		}
		if err := h.try(ctx, e); err != nil {
			return
		}
	}
}

// deliver retries an event until the webhook accepts it, rejects it permanently, or the event is too old.
//
// When retryCtx ends, deliver makes one last attempt, unless the webhook was removed. When requestCtx ends,
// the current request is aborted.
func (h *hook) deliver(retryCtx, requestCtx context.Context, w *queuedEvent) (err error) {
	defer fail.Recover(h.o.Log, &err)

	for pause := firstPause; ; pause = min(2*pause, maxPause) {
		last := retryCtx.Err() != nil
		err := h.try(requestCtx, w.Event)
		var temporary *temporaryError
		if last || !errors.As(err, &temporary) {
			return err
		}

		// Shorten a long Retry-After delay if the event would be older than lateAfter by then. The webhook may recover
		// sooner than its header says.
		age := h.o.Now().Sub(w.queuedAt)
		if temporary.after > max(lateAfter-age, maxPause) {
			temporary.after = maxPause
		}
		wait := max(pause, temporary.after)

		if age+wait > lateAfter {
			h.recordOutcome(w, err)
			w.late = true
		}
		if age+wait > maxAge {
			return err
		}

		h.o.Log.Warn("cannot send an event to a webhook; will retry", "webhook", h.name, "event", w.Kind, "again", wait, "error", err)
		_ = h.o.Sleep(retryCtx, wait) // Sleep fails only when retryCtx ends, which the next iteration checks
		if h.configured.Err() != nil {
			return errRemoved
		}
	}
}

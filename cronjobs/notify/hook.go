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
	// maxWaiting is the capacity of a webhook's queue. It holds one failure for each of several hundred clusters, in
	// case their shared store is down.
	maxWaiting = 1000

	// lateAfter is the age at which an unsent event counts as failed in the metrics. Retries continue after that.
	lateAfter = time.Hour

	// maxAge is the age at which an unsent event is dropped. By then, a lasting failure has caused a new event.
	maxAge = 24 * time.Hour

	// The pause between attempts starts at firstPause, and doubles up to maxPause.
	firstPause = time.Second
	maxPause   = 5 * time.Minute
)

var (
	errTooMany = errors.New("its queue is full")
	errGone    = errors.New("the webhook was removed from the configuration")
)

// waiting is an event in the queue of one webhook.
type waiting struct {
	Event
	told time.Time // when the event was queued
	late bool      // the event has already been counted as failed
}

// hook sends events to one webhook, one at a time and in order.
type hook struct {
	*Notifier
	name    string
	started bool            // guarded by Notifier.mu
	there   context.Context // ends when the webhook is removed from the configuration
	remove  context.CancelFunc

	mu     sync.Mutex
	config config.Webhook
	events []waiting
	wake   chan struct{} // signals run that an event was queued
}

func newHook(n *Notifier, c config.Webhook) *hook {
	h := &hook{Notifier: n, name: c.Name, config: c, wake: make(chan struct{}, 1)}
	h.there, h.remove = context.WithCancel(context.Background())
	return h
}

func (h *hook) use(c config.Webhook) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.config = c
}

// leave stops the webhook, and drops its queue.
func (h *hook) leave() {
	h.remove()
	for {
		w, ok := h.pop()
		if !ok {
			return
		}
		h.ended(&w, errGone)
	}
}

// queue adds an event. If the queue is full, the oldest event is dropped.
func (h *hook) queue(e Event) {
	h.mu.Lock()
	var dropped []waiting
	if len(h.events) == maxWaiting {
		dropped = h.events[:1:1]
		h.events = h.events[1:]
	}
	h.events = append(h.events, waiting{Event: e, told: h.o.Now()})
	h.mu.Unlock()

	for i := range dropped {
		h.ended(&dropped[i], errTooMany)
	}

	select {
	case h.wake <- struct{}{}:
	default:
	}
}

func (h *hook) pop() (waiting, bool) {
	h.mu.Lock()
	defer h.mu.Unlock()

	if len(h.events) == 0 {
		return waiting{}, false
	}
	w := h.events[0]
	h.events = h.events[1:]
	return w, true
}

// ended counts and logs the outcome of an event. It does not count the failure of a late event a second time.
func (h *hook) ended(w *waiting, err error) {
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
func (h *hook) run(ctx, hard context.Context) {
	// Retries stop when ctx ends or the webhook is removed.
	soft, cancel := context.WithCancel(ctx)
	defer cancel()
	defer context.AfterFunc(h.there, cancel)()

	var firing []Event
	repeat := time.NewTicker(repeatEvery)
	defer repeat.Stop()

	for {
		w, ok := h.pop()
		if ok {
			firing = stillFiring(firing, w.Event)
			err := h.deliver(soft, hard, &w)
			h.ended(&w, err)
			continue
		}

		select {
		case <-soft.Done():
			return
		case <-h.wake:
		case <-repeat.C:
			h.repeat(soft, firing)
		}
	}
}

// repeatEvery is the interval at which active alerts are sent again, the same as in Prometheus. Alertmanager keeps
// alerts only in memory, and expects its clients to repeat them.
const repeatEvery = time.Minute

// stillFiring updates the list of unresolved failures and emergencies with event e. The list holds at most one event
// for each combination of cluster, subject and job.
func stillFiring(firing []Event, e Event) []Event {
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
// When soft ends, deliver makes one last attempt, unless the webhook was removed. When hard ends, the current request is aborted.
func (h *hook) deliver(soft, hard context.Context, w *waiting) (err error) {
	defer fail.Recover(h.o.Log, &err)

	for pause := firstPause; ; pause = min(2*pause, maxPause) {
		last := soft.Err() != nil
		err := h.try(hard, w.Event)
		var again *retry
		if last || !errors.As(err, &again) {
			return err
		}

		// Shorten a Retry-After delay that would make the event late. The webhook may recover earlier than it says.
		age := h.o.Now().Sub(w.told)
		if again.after > max(lateAfter-age, maxPause) {
			again.after = maxPause
		}
		wait := max(pause, again.after)

		if age+wait > lateAfter {
			h.ended(w, err)
			w.late = true
		}
		if age+wait > maxAge {
			return err
		}

		h.o.Log.Warn("cannot send an event to a webhook; will retry", "webhook", h.name, "event", w.Kind, "again", wait, "error", err)
		_ = h.o.Sleep(soft, wait) // Sleep fails only when soft ends, which the next iteration checks
		if h.there.Err() != nil {
			return errGone
		}
	}
}

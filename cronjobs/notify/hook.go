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
	// maxWaiting limits the queue of a webhook. It is enough for a failure of each of several hundred clusters whose
	// common store is down.
	maxWaiting = 1000
	// lateAfter is the age at which an unsent event counts as failed, so that the metrics show it. Attempts continue until
	// the event has the age maxAge. By then, a lasting failure has led to another event.
	lateAfter = time.Hour
	maxAge    = 24 * time.Hour
	// The pause doubles with each failed attempt.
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
	told time.Time
	late bool // it was counted as failed
}

// hook is one webhook. It gets its events one at a time, in their order.
type hook struct {
	*Notifier
	name    string
	started bool            // guarded by the notifier
	there   context.Context // ends when the webhook is removed from the configuration
	remove  context.CancelFunc

	mu     sync.Mutex
	config config.Webhook
	events []waiting
	wake   chan struct{} // has an element when there may be events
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
		dropped, h.events = h.events[:1:1], h.events[1:]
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

// ended counts and logs a completed event. An event that was late has been counted before.
func (h *hook) ended(w *waiting, err error) {
	if err != nil && w.late {
		return
	}
	h.o.Done(h.name, err)
	if err == nil {
		h.o.Log.Info("sent an event", "webhook", h.name, "event", w.Kind, "cluster", w.Cluster,
			"about", cmp.Or(w.Job, string(w.Subject)), "text", w.Text)
		h.o.Accepted(w.Event)
	}
	if err != nil {
		h.o.Log.Error("an event was not sent to a webhook", "webhook", h.name, "event", w.Kind, "cluster", w.Cluster, "job", w.Job, "error", err)
	}
}

// run sends events until ctx has ended and the queue is empty, or the webhook is removed.
func (h *hook) run(ctx, hard context.Context) {
	soft, cancel := context.WithCancel(ctx) // ends also with the webhook
	defer cancel()
	defer context.AfterFunc(h.there, cancel)()
	var firing []Event
	repeat := time.NewTicker(repeatEvery)
	defer repeat.Stop()
	for {
		if w, ok := h.pop(); ok {
			firing = stillFiring(firing, w.Event)
			h.ended(&w, h.deliver(soft, hard, &w))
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

// repeatEvery is that of Prometheus. Alertmanager keeps alerts only in memory, and expects its clients to repeat them.
const repeatEvery = time.Minute

// stillFiring returns the newest failure or emergency of each subject that has no recovery, after another event.
func stillFiring(firing []Event, e Event) []Event {
	firing = slices.DeleteFunc(firing, func(old Event) bool { return old.Cluster == e.Cluster && old.Subject == e.Subject && old.Job == e.Job })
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

// repeat sends events again if the webhook is an Alertmanager. After a failure, it waits for the next turn.
func (h *hook) repeat(ctx context.Context, firing []Event) {
	wanted := h.isAlertmanager() && h.o.StillTrue != nil
	for _, e := range firing {
		if !wanted || h.o.StillTrue(e) && h.try(ctx, e) != nil {
			return
		}
	}
}

// deliver sends an event until the webhook accepts it, refuses it for good, or the event is too old. When soft
// ends, there is one last attempt, unless the webhook was removed.
func (h *hook) deliver(soft, hard context.Context, w *waiting) (err error) {
	defer fail.Recover(h.o.Log, &err)
	for pause := firstPause; ; pause = min(2*pause, maxPause) {
		last := soft.Err() != nil
		err := h.try(hard, w.Event)
		var again *retry
		if last || !errors.As(err, &again) {
			return err
		}
		age := h.o.Now().Sub(w.told)
		if again.after > max(lateAfter-age, maxPause) { // the event would be outdated, and the webhook may recover earlier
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
		_ = h.o.Sleep(soft, wait) // its error means that soft has ended
		if h.there.Err() != nil {
			return errGone
		}
	}
}

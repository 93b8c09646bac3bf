package observe

import (
	"cmp"
	"context"
	"time"

	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/restore/source"
)

// pollInterval is the time between two reads of the stores.
const pollInterval = 2 * time.Second

// A Watch checks whether a cluster is still serving on other hosts. Reuse the same Watch for as long as this host sees no quorum.
type Watch struct {
	Kubeconfig string // path of the admin kubeconfig, or ""
	Read       func(context.Context) (source.Pulse, error)
	Now        func() time.Time
	Patience   time.Duration // limits the total wait for the stores, across all calls to Ask

	began       time.Time
	first, last source.Pulse
	hasGrown    bool
}

// Begin reads the stores for the first time. If it is called before [Watch.Ask], the wait for the Kubernetes API counts towards
// the patience.
func (w *Watch) Begin(ctx context.Context) {
	w.began = w.Now()
	w.read(ctx)
}

// Ask collects evidence from the Kubernetes API, and then from the stores. A failed request yields no evidence.
func (w *Watch) Ask(ctx context.Context) recovery.Witnesses {
	served := apiserver.ServedRevision(ctx, w.Kubeconfig)

	w.began = cmp.Or(w.began, w.Now())
	w.read(ctx)
	for served < w.last.Revision && w.expectsPulse() && timer.Sleep(ctx, pollInterval) == nil {
		w.read(ctx)
	}

	isRecent := w.Now().Before(w.last.Due) && w.Now().Sub(w.last.Time) < 2*source.PulseGap
	return recovery.Witnesses{Served: served, Stored: w.last.Revision, Grows: w.hasGrown && isRecent}
}

// expectsPulse reports whether it is worth waiting for the cluster's next write to the stores.
func (w *Watch) expectsPulse() bool {
	left := w.last.Due.Sub(w.Now())
	isDueSoon := left > 0 && left < 2*source.PulseGap
	return isDueSoon && !w.hasGrown && w.Now().Sub(w.began) < w.Patience
}

func (w *Watch) read(ctx context.Context) {
	switch next, err := w.Read(ctx); {
	case err != nil || !next.Time.After(w.last.Time):
	case w.first.Time.IsZero():
		w.first = next
		w.last = next
	default:
		// One last segment of the change log can arrive after the cluster has stopped. A new segment therefore proves
		// that the cluster is alive only if it is dated after the watch began. A second new segment proves it too, even
		// if the writer's clock is behind.
		w.hasGrown = next.Time.After(w.began) || w.last != w.first
		w.last = next
	}
}

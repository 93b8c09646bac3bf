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

const pulsePause = 2 * time.Second

// A Watch looks for signs that a cluster serves on other hosts. Use one for as long as this host sees no quorum.
type Watch struct {
	Kubeconfig string // may be ""
	Read       func(context.Context) (source.Pulse, error)
	Now        func() time.Time
	Patience   time.Duration // all calls together wait for the stores at most this long

	began       time.Time
	first, last source.Pulse
	hasGrown    bool
}

// Ask asks the server in the kubeconfig, and then the stores. A witness that fails says nothing.
func (w *Watch) Ask(ctx context.Context) recovery.Witnesses {
	served := apiserver.ServedRevision(ctx, w.Kubeconfig)
	w.began = cmp.Or(w.began, w.Now())
	w.read(ctx)
	for served < w.last.Revision && w.expectsPulse() && timer.Sleep(ctx, pulsePause) == nil {
		w.read(ctx)
	}
	isRecent := w.Now().Before(w.last.Due) && w.Now().Sub(w.last.Time) < 2*source.PulseGap
	return recovery.Witnesses{Served: served, Stored: w.last.Revision, Grows: w.hasGrown && isRecent}
}

func (w *Watch) expectsPulse() bool {
	left := w.last.Due.Sub(w.Now())
	isDueSoon := left > 0 && left < 2*source.PulseGap
	return isDueSoon && !w.hasGrown && w.Now().Sub(w.began) < w.Patience
}

func (w *Watch) read(ctx context.Context) {
	switch next, err := w.Read(ctx); {
	case err != nil || !next.Time.After(w.last.Time):
	case w.first.Time.IsZero():
		w.first, w.last = next, next
	default: // a capture can store one more segment after the end of its cluster; two show life even if its clock is behind
		w.hasGrown = next.Time.After(w.began) || w.last != w.first
		w.last = next
	}
}

package observe

import (
	"context"
	"time"

	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/restore/source"
)

const (
	// pulseGap is the minute between two segments of an idle cluster, and the time for one to reach the store.
	pulseGap   = 75 * time.Second
	pulsePause = 2 * time.Second
)

// Witnesses asks the server in a kubeconfig, which may be "", and then the stores. A witness that fails says nothing.
func Witnesses(ctx context.Context, kubeconfig string, read func() (source.Pulse, error), now func() time.Time) (w recovery.Witnesses) {
	w.Served = apiserver.ServedRevision(ctx, kubeconfig)
	began := now()
	first, err := read()
	w.Stored = first.Revision
	if err != nil || !first.IsCaptured || w.Served >= w.Stored {
		return w
	}
	// A capture can store one more segment after the end of its cluster. Two show life even if its clock is behind.
	for last := first; !w.Grows && now().Sub(began) < pulseGap && now().Sub(last.Time) < pulseGap; {
		if timer.Sleep(ctx, pulsePause) != nil {
			break
		}
		if next, err := read(); err == nil && next.Time.After(last.Time) {
			w.Stored, w.Grows = next.Revision, next.Time.After(began) || last != first
			last = next
		}
	}
	return w
}

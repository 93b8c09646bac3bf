package jobs

import (
	"context"
	"sync"
	"time"

	"github.com/etcdha/etcdha/internal/silence"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/restore/recovery"
)

// briefWitnessWait replaces [witnessWait] for a command that a person waits for. It ends before the wait for a silent member, unless
// the cluster writes its changes less often than that. A shorter look would take a host that is cut off for a cluster without quorum.
func briefWitnessWait(captureInterval time.Duration) time.Duration {
	const shortest, upload = 4 * time.Second, 2 * time.Second
	return min(max(shortest, captureInterval+upload), witnessWait)
}

// A witnessCall looks for signs that a cluster still serves elsewhere, while a command waits for the silent members. It does
// nothing in the daemon, which keeps one watch for a whole outage.
type witnessCall struct {
	ask  func(clusterID uint64) (recovery.Witnesses, error) // nil in the daemon
	stop context.CancelFunc

	once sync.Once
	call *timer.Call[recovery.Witnesses]
}

// newWitnessCall returns a call that has not started. The caller must stop it.
func (w *Worker) newWitnessCall(ctx context.Context) *witnessCall {
	ctx, stop := context.WithCancel(ctx)
	c := &witnessCall{stop: stop}
	if silence.Of(ctx).Members == nil {
		return c
	}

	c.ask = func(clusterID uint64) (recovery.Witnesses, error) {
		watch := w.newWatch(clusterID, briefWitnessWait(w.cluster.CaptureInterval))
		watch.Begin(ctx)
		return watch.Ask(ctx), nil
	}
	return c
}

// start starts the call, unless it has started before.
func (c *witnessCall) start(clusterID uint64) {
	if c.ask == nil {
		return
	}
	c.once.Do(func() { c.call = timer.Start(func() (recovery.Witnesses, error) { return c.ask(clusterID) }) })
}

// wait starts the call if necessary, and returns its evidence. It returns false in the daemon.
func (c *witnessCall) wait(ctx context.Context, clusterID uint64) (recovery.Witnesses, bool) {
	if c.ask == nil {
		return recovery.Witnesses{}, false
	}

	c.start(clusterID)
	found, _ := c.call.Wait(ctx, 0, nil) // a call that is abandoned has no evidence
	return found, true
}

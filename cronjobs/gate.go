package cronjobs

import (
	"context"
	"slices"
	"sync"
)

// gate limits how many job runs the daemon executes at once. Waiting snapshots start before other waiting jobs. Within each of
// these two groups, runs start in the order of their arrival. If the limit is two or more, one place is reserved for snapshots,
// because other jobs can run for a whole day.
type gate struct {
	mu                sync.Mutex
	limit             int
	snapshots, others lane
}

// lane tracks the running and waiting runs of one priority class: either snapshots or all other jobs.
type lane struct {
	running int
	queue   []chan struct{} // one channel per waiting run, closed when the run may start
}

func (g *gate) lane(snapshot bool) *lane {
	if snapshot {
		return &g.snapshots
	}
	return &g.others
}

// enter blocks until the gate admits the run. It returns ctx.Err() if ctx ends first.
func (g *gate) enter(ctx context.Context, snapshot bool) error {
	g.mu.Lock()
	l := g.lane(snapshot)
	in := make(chan struct{})
	l.queue = append(l.queue, in)
	g.admit()
	g.mu.Unlock()

	select {
	case <-in:
		return nil
	case <-ctx.Done():
	}

	g.mu.Lock()
	defer g.mu.Unlock()

	if i := slices.Index(l.queue, in); i >= 0 {
		l.queue = slices.Delete(l.queue, i, i+1)
	} else { // the run was admitted just as ctx ended
		l.running--
		g.admit()
	}
	return ctx.Err()
}

// leave frees the place of a finished run, and admits a waiting run if possible.
func (g *gate) leave(snapshot bool) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.lane(snapshot).running--
	g.admit()
}

// resize changes the limit. Current runs are not stopped.
func (g *gate) resize(limit int) {
	g.mu.Lock()
	defer g.mu.Unlock()
	g.limit = max(limit, 1)
	g.admit()
}

func (g *gate) admit() {
	g.snapshots.admit(g.limit - g.others.running)
	g.others.admit(min(g.limit-g.snapshots.running, max(g.limit-1, 1)))
}

// admit lets waiting runs start until limit runs are running.
func (l *lane) admit(limit int) {
	for l.running < limit && len(l.queue) > 0 {
		close(l.queue[0])
		l.queue = l.queue[1:]
		l.running++
	}
}

package cronjobs

import (
	"context"

	"github.com/etcdha/etcdha/internal/fail"
)

// openCluster is a cluster whose worker is open.
type openCluster struct {
	cluster  *cluster
	worker   Worker
	survivor Survivor // nil if there is no member on this host
}

func newOpenCluster(c *cluster, w Worker) *openCluster {
	o := &openCluster{cluster: c, worker: w}
	if c.config.Local != "" {
		o.survivor, _ = w.(Survivor)
	}
	return o
}

// run observes the cluster, watches the local member, and takes part in the election, all concurrently. It returns when
// all these tasks have ended. If a task panics, run stops the other tasks and passes the panic on.
func (o *openCluster) run() {
	c := o.cluster
	var e Elector = alwaysActive{c.o.Instance}
	if !c.config.IsOffline() { // the election needs access to etcd
		e = c.o.Elect(c.config, Candidate{
			Idle: c.isIdle, Fit: c.isEligible, CutOff: c.isCutOff, Due: c.overdueTurns, Taken: func(string) {},
		})
	}

	c.mu.Lock()
	c.elector = e
	c.mu.Unlock()

	ctx, end := context.WithCancel(c.working)
	defer end()
	var wg fail.Group

	// startTask runs f in a goroutine, and cancels the other tasks if f panics.
	startTask := func(f func()) {
		wg.Go(func() {
			returned := false
			defer func() {
				if !returned {
					end()
				}
			}()
			f()
			returned = true
		})
	}

	startTask(func() { o.observe(ctx) })
	if o.survivor != nil {
		startTask(func() { (&watcher{cluster: c, survivor: o.survivor, state: &c.watcherState}).watch(ctx) })
	}
	_, isAlone := e.(alwaysActive)
	if w, ok := o.worker.(reacher); ok && !isAlone {
		startTask(func() { c.watchReach(ctx, w) })
	}
	startTask(func() { e.Run(ctx, o.lead) })

	wg.Wait()
}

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
	if c.candidacy == nil {
		c.candidacy = newCandidacy(c)
	}
	e := c.candidacy.elector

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
	startTask(func() {
		c.candidacy.serve(ctx, o.lead)
		if !c.keepsCandidacy() {
			c.resign()
		}
	})

	wg.Wait()
}

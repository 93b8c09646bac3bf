package cronjobs

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/etcdha/etcdha/cronjobs/status"
	"github.com/etcdha/etcdha/internal/fail"
)

// Inspect observes each cluster once and returns the state of all clusters. Call it instead of [Daemon.Run]. It changes nothing
// and sends no event.
//
// The result is what a passive daemon would report if it had been running since the first backup. Unlike such a daemon, Inspect
// does not report which instance is active.
func (d *Daemon) Inspect(ctx context.Context) status.Fleet {
	var all errgroup.Group
	all.SetLimit(d.file.Concurrency)
	for _, c := range d.clusters {
		all.Go(func() error {
			c.contain("observation", func() { c.inspect(ctx) })
			return nil
		})
	}
	_ = all.Wait() // errors are recorded in each cluster's state

	fleet := d.Fleet()
	for i := range fleet.Clusters {
		c := &fleet.Clusters[i]

		// Pretend that the daemon started earlier. A newly started daemon does not yet report missing information as a problem,
		// because a later observation may supply it. Inspect observes only once, so it must report such problems at once.
		c.Since = c.Since.Add(-status.Stale)
		for _, s := range c.Stores {
			if len(s.Backups) > 0 && s.Backups[0].Started.Before(c.Since) {
				c.Since = s.Backups[0].Started
			}
		}
	}
	return fleet
}

func (c *cluster) inspect(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, observePeriod)
	defer cancel()

	w, err := c.o.Open(c.file, c.config)
	if err != nil {
		c.markNotRunning("cluster", err)
		return
	}
	defer w.Close()

	o := newOpenCluster(c, w)
	var group fail.Group
	for _, j := range c.jobs {
		// Ignore the error here, because the Observe call below reports unreadable stores.
		group.Go(func() { _ = o.readLast(ctx, j) })
	}

	c.storeObservation(w.Observe(ctx))
	group.Wait()
}

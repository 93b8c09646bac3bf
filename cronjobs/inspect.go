package cronjobs

import (
	"context"
	"os"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/etcdha/etcdha/internal/duration"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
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

		excuseNewAudit(c, editTime(d.file.Path), fleet.Now)
	}
	return fleet
}

// excuseNewAudit keeps an audit that never ran from being overdue just after an edit of the configuration. That job is added when a
// control plane grows, which may be long after the first backup. A daemon must be there to run it: a CronJob may never start.
func excuseNewAudit(c *status.Cluster, edited, now time.Time) {
	j := c.Job(jobname.Audit)
	if j == nil || j.Last != nil || len(c.Daemons) == 0 {
		return
	}

	if edited.After(j.Expected) && !duration.IsFuture(edited, now) {
		j.Expected = time.Time{}
	}
}

// editTime returns when a configuration file was last changed, or zero if that is unknown. It is unknown for a symbolic link, such as a
// file of a ConfigMap, which kubelet writes again for each pod.
func editTime(file string) time.Time {
	info, err := os.Lstat(file)
	if err != nil || !info.Mode().IsRegular() {
		return time.Time{}
	}
	return info.ModTime()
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

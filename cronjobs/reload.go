package cronjobs

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/fail"
)

// Reload reads the configuration again. Unchanged clusters are not affected. On error, the old configuration
// stays in use, and [Daemon.Fleet] shows the error.
//
// Reload returns when all clusters use the new configuration. The running jobs of changed or removed clusters
// get [Options.Grace] to finish. Other clusters do not wait for these jobs.
//
// This instance stays active for a changed cluster if its [Elector] has the method Reconfigure(config.Cluster) bool, and that
// method returns true.
func (d *Daemon) Reload() (err error) {
	d.reloading.Lock()
	defer d.reloading.Unlock()
	defer fail.Recover(d.o.Log, &err)

	file, err := d.load()
	if err == nil {
		err = d.checkChanged(file)
	}
	if err != nil {
		d.mu.Lock()
		d.reloadErr = err.Error()
		d.mu.Unlock()
		d.o.Log.Error("the new configuration was rejected", "error", err)
		// Return the error unwrapped. It already names the configuration file and its lines, or the faulty cluster.
		return err
	}

	d.o.Use(file)
	gone, replaced := d.use(file)
	d.gate.resize(file.Concurrency)
	d.o.Log.Info("the configuration was reloaded", "file", file.Path,
		"clusters", len(file.Clusters), "changed", len(replaced), "gone", len(gone))

	var group fail.Group
	for _, c := range gone {
		group.Go(func() { c.stop(d.o.Grace) })
	}
	for _, c := range replaced {
		group.Go(func() {
			c.isReplaced.Store(true)
			c.stop(d.o.Grace)
			defer c.contain("election", c.resign) // unless the new cluster has taken the candidacy over
			d.replace(file, c)
		})
	}
	group.Wait()
	return nil
}

// Rejection returns why the newest configuration was rejected, or "" if it is in use.
func (d *Daemon) Rejection() string {
	d.mu.Lock()
	defer d.mu.Unlock()
	return d.reloadErr
}

func (d *Daemon) load() (file *config.File, err error) {
	defer fail.Recover(d.o.Log, &err)
	return d.o.Load()
}

// checkChanged checks each new or changed cluster in file, so that a broken configuration never replaces a working configuration.
func (d *Daemon) checkChanged(file *config.File) error {
	d.mu.Lock()
	old := make(map[string]*cluster)
	for _, c := range d.clusters {
		old[c.config.Name] = c
	}
	d.mu.Unlock()

	errs := make(config.Errors, len(file.Clusters))
	var group fail.Group
	for i, wanted := range file.Clusters {
		if c := old[wanted.Name]; c != nil && isUnchanged(c, file, wanted) {
			continue
		}
		group.Go(func() {
			if err := d.checkCluster(file, wanted); err != nil {
				errs[i] = &config.Error{File: file.Path, Line: wanted.Line, What: err.Error(), Fix: cmp.Or(fail.Hint(err).Text,
					"the old configuration stays in use until you fix the error")}
			}
		})
	}
	group.Wait()

	errs = slices.DeleteFunc(errs, func(e *config.Error) bool { return e == nil })
	if len(errs) > 0 {
		return errs
	}
	return nil
}

func (d *Daemon) checkCluster(file *config.File, c config.Cluster) (err error) {
	defer fail.Recover(d.o.Log, &err)
	return d.o.Try(file, c)
}

// use makes file the current configuration and starts its new clusters. It returns the removed and the changed
// clusters, which the caller must stop.
func (d *Daemon) use(file *config.File) (gone, replaced []*cluster) {
	d.mu.Lock()
	defer d.mu.Unlock()

	old := make(map[string]*cluster)
	for _, c := range d.clusters {
		old[c.config.Name] = c
	}

	d.clusters = nil
	for _, wanted := range file.Clusters {
		c := old[wanted.Name]
		delete(old, wanted.Name)
		switch {
		case c == nil:
			c = newCluster(d, file, wanted)
			d.launch(c)
		case isUnchanged(c, file, wanted):
			c.retryNow()
		default:
			replaced = append(replaced, c)
		}
		d.clusters = append(d.clusters, c)
	}

	for _, c := range old {
		gone = append(gone, c)
	}

	d.file = file
	d.loaded = d.o.Now()
	d.reloadErr = ""
	return gone, replaced
}

// replace replaces the given stopped cluster with a cluster that uses the new configuration, and starts the new cluster.
func (d *Daemon) replace(file *config.File, old *cluster) {
	i := slices.IndexFunc(file.Clusters, func(c config.Cluster) bool { return c.Name == old.config.Name })
	c := newCluster(d, file, file.Clusters[i])
	c.inherit(old)
	old.passCandidacy(c)

	d.mu.Lock()
	d.clusters = slices.Clone(d.clusters) // Run may be iterating over the old slice
	d.clusters[i] = c
	d.launch(c)
	hasEnded := d.ended
	d.mu.Unlock()

	if hasEnded { // the new cluster was not started
		c.contain("election", c.resign)
	}
}

// launch starts a cluster if the daemon is running.
func (d *Daemon) launch(c *cluster) {
	if d.running && !d.ended {
		c.start()
	}
}

// isUnchanged reports whether the configuration of a cluster is unchanged.
func isUnchanged(c *cluster, file *config.File, wanted config.Cluster) bool {
	return c.file.SpoolDir == file.SpoolDir && reflect.DeepEqual(withoutLines(c.config), withoutLines(wanted))
}

// withoutLines returns a copy of c without line numbers, which shift when other parts of the configuration file are edited.
func withoutLines(c config.Cluster) config.Cluster {
	c.Line = 0
	c.Jobs = slices.Clone(c.Jobs)
	for i := range c.Jobs {
		c.Jobs[i].Line = 0
	}
	return c
}

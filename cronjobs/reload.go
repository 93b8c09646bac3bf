package cronjobs

import (
	"cmp"
	"reflect"
	"slices"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/fail"
)

// Reload reads the configuration again. Clusters that did not change are not affected. After an error,
// which Fleet shows as well, the old configuration stays in use.
//
// Reload returns when the new configuration is in use for all clusters. Before that, the runs of each changed or
// removed cluster may finish within [Options.Grace]. Other clusters do not wait for them.
func (d *Daemon) Reload() (err error) {
	d.reloading.Lock()
	defer d.reloading.Unlock()
	defer fail.Recover(d.o.Log, &err)
	file, err := d.load()
	if err == nil {
		err = d.try(file)
	}
	if err != nil {
		d.mu.Lock()
		d.fault = err.Error()
		d.mu.Unlock()
		d.o.Log.Error("the new configuration was rejected", "error", err)
		return err // it names the file and lines, or a cluster
	}
	d.o.Use(file)
	gone, replaced := d.use(file)
	d.gate.resize(file.Concurrency)
	d.o.Log.Info("the configuration was reloaded", "file", file.Path,
		"clusters", len(file.Clusters), "changed", len(replaced), "gone", len(gone))
	var ends fail.Group
	for _, c := range gone {
		ends.Go(func() { c.stop(d.o.Grace) })
	}
	for _, c := range replaced {
		ends.Go(func() {
			c.stop(d.o.Grace)
			d.replace(file, c)
		})
	}
	ends.Wait()
	return nil
}

func (d *Daemon) load() (file *config.File, err error) {
	defer fail.Recover(d.o.Log, &err)
	return d.o.Load()
}

// try checks all clusters that file changes, so that a configuration that works is never replaced by one
// that does not.
func (d *Daemon) try(file *config.File) error {
	d.mu.Lock()
	old := make(map[string]*cluster)
	for _, c := range d.clusters {
		old[c.config.Name] = c
	}
	d.mu.Unlock()
	wrong := make(config.Errors, len(file.Clusters))
	var trying fail.Group
	for i, wanted := range file.Clusters {
		if c := old[wanted.Name]; c != nil && same(c, file, wanted) {
			continue
		}
		trying.Go(func() {
			if err := d.tryOne(file, wanted); err != nil {
				wrong[i] = &config.Error{File: file.Path, Line: wanted.Line, What: err.Error(), Fix: cmp.Or(fail.Hint(err),
					"the old configuration stays in use until you fix the error")}
			}
		})
	}
	trying.Wait()
	if wrong = slices.DeleteFunc(wrong, func(e *config.Error) bool { return e == nil }); len(wrong) > 0 {
		return wrong
	}
	return nil
}

func (d *Daemon) tryOne(file *config.File, c config.Cluster) (err error) {
	defer fail.Recover(d.o.Log, &err)
	return d.o.Try(file, c)
}

// use makes file the configuration, and starts its new clusters. It returns the clusters to stop: those
// that were removed, and those that have changed.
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
		case same(c, file, wanted):
			c.hurry()
		default:
			replaced = append(replaced, c)
		}
		d.clusters = append(d.clusters, c)
	}
	for _, c := range old {
		gone = append(gone, c)
	}
	d.file, d.loaded, d.fault = file, d.o.Now(), ""
	return gone, replaced
}

// replace starts a cluster with its new configuration, after the old one was stopped.
func (d *Daemon) replace(file *config.File, old *cluster) {
	d.mu.Lock()
	defer d.mu.Unlock()
	i := slices.Index(d.clusters, old)
	c := newCluster(d, file, file.Clusters[i])
	c.inherit(old)
	d.clusters = slices.Clone(d.clusters) // Run may be stopping the old slice
	d.clusters[i] = c
	d.launch(c)
}

// launch starts a cluster if the daemon is running.
func (d *Daemon) launch(c *cluster) {
	if d.running && !d.ended {
		c.start()
	}
}

// same reports whether the configuration of a cluster is unchanged.
func same(c *cluster, file *config.File, wanted config.Cluster) bool {
	return c.file.SpoolDir == file.SpoolDir && reflect.DeepEqual(unlined(c.config), unlined(wanted))
}

// unlined removes the line numbers, which change with every line above.
func unlined(c config.Cluster) config.Cluster {
	c.Line, c.Jobs = 0, slices.Clone(c.Jobs)
	for i := range c.Jobs {
		c.Jobs[i].Line = 0
	}
	return c
}

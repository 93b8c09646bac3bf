package cronjobs

import (
	"context"
	"slices"
	"time"

	"github.com/etcdha/etcdha/cronjobs/jobname"
	"github.com/etcdha/etcdha/cronjobs/status"
	"github.com/etcdha/etcdha/internal/fail"
)

const (
	// observePeriod is the time between two observations of a cluster, and the longest that one may take.
	observePeriod = time.Minute
	// troubledPeriod takes its place for the members while one is not healthy, so that the page does not advise against a problem that is over.
	troubledPeriod = 10 * time.Second
	// activePeriod takes its place for the members on the active instance, which has to report a dead one within 90 seconds.
	activePeriod = 20 * time.Second
	// askPeriod is the shortest time between two reads of the records of a job that does not fail, to learn what others have run.
	askPeriod = 5 * time.Minute
)

// observe observes the cluster at once, each minute, and after each run; the members more often if one is not healthy,
// or if this instance is active. It returns when ctx ends or the cluster is stopped.
func (o *opened) observe(ctx context.Context) {
	c := o.cluster
	look := o.worker.Observe
	for ctx.Err() == nil && c.accepting.Err() == nil {
		c.contain("observation", func() {
			c.checkActive()
			o.observeOnce(look)
			o.catchUp()
		})
		look = o.worker.Observe
		pause := c.untilTurn(observePeriod)
		switch w, ok := o.worker.(memberObserver); {
		case !ok:
		case pause > troubledPeriod && c.troubled() && c.mayRetry():
			look, pause = w.ObserveMembers, troubledPeriod
		case pause > activePeriod && c.reportsHealth() && c.hasSpareRetry():
			look, pause = w.ObserveMembers, activePeriod
		}
		select {
		case <-time.After(pause):
		case <-c.look:
			look = o.worker.Observe
		case <-c.accepting.Done():
		case <-ctx.Done():
		}
	}
}

// memberObserver is a [Worker] that can observe the members without listing the stores, which costs requests.
type memberObserver interface {
	ObserveMembers(ctx context.Context) status.Observation
}

func (o *opened) observeOnce(look func(context.Context) status.Observation) {
	ctx, cancel := context.WithTimeout(o.cluster.accepting, observePeriod)
	defer cancel()
	seen := look(ctx)
	if o.cluster.accepting.Err() != nil { // it was interrupted
		return
	}
	before := o.cluster.saw(seen)
	o.cluster.noteVoters()
	o.cluster.tellLost()
	o.cluster.tellLineage(before)
	o.cluster.tellSuspicious(before)
	o.cluster.tellHoles(before)
}

// troubled reports whether the last observation failed, or found lost data or members that are not healthy.
func (c *cluster) troubled() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	serves := c.observed.Err == "" && c.observed.Quorum && c.observed.Lost == nil
	return !serves || slices.ContainsFunc(c.observed.Members, func(m status.Member) bool { return !m.Healthy })
}

func (c *cluster) reportsHealth() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.here && c.config.Has(jobname.Health)
}

// saw stores an observation, and returns the one before. Parts that could not be observed keep their earlier state.
func (c *cluster) saw(seen status.Observation) (before status.Cluster) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if seen.Observed.IsZero() {
		seen.Observed = c.observed.Observed
	}
	if seen.Revision == 0 {
		seen.Lost = c.observed.Lost // whether it is over is not known
	}
	if seen.Stores == nil { // see memberObserver
		seen.Stores, seen.Restore = c.observed.Stores, c.observed.Restore
		seen.ForeignStore = c.observed.ForeignStore
	}
	seen.Stores = c.stores(seen.Stores)
	for i, s := range seen.Stores {
		if s.Read.IsZero() { // not since the worker was opened
			seen.Stores[i] = c.observed.Stores[i]
			seen.Stores[i].Err, seen.Stores[i].Hint = s.Err, s.Hint
		}
	}
	before = *c.seen()
	c.observed = seen
	return before
}

// seen returns the last observation as a [status.Cluster], for its methods. c.mu is held.
func (c *cluster) seen() *status.Cluster { return &status.Cluster{Observation: c.observed} }

// unseen records why this instance does not run the cluster, and so does not observe it. The earlier observation stays: its backups become
// overdue with time, and its stores are not reported as gone.
func (c *cluster) unseen(what string, err error) {
	c.trouble(what, err)
	c.mu.Lock()
	defer c.mu.Unlock()
	c.elector, c.here = nil, false
	c.observed.Err, c.observed.Hint, c.observed.IsDown = err.Error(), fail.Hint(err), false
}

// stores returns the stores of the configuration, with their observed state.
func (c *cluster) stores(seen []status.Store) []status.Store {
	all := make([]status.Store, len(c.config.Stores))
	for i, s := range c.config.Stores {
		all[i].Name = s.Name
		if k := slices.IndexFunc(seen, func(of status.Store) bool { return of.Name == s.Name }); k >= 0 {
			all[i] = seen[k]
		}
	}
	return all
}

// urlOf returns the URL of a store, or "" if the configuration has no store of that name.
func (c *cluster) urlOf(store string) string {
	for _, s := range c.config.Stores {
		if s.Name == store {
			return s.URL
		}
	}
	return ""
}

// catchUp reads the records of what others have run. A passive instance reads the record of a job only when the job should have run
// since, so that this costs no more than the runs do. Every instance also reads it while the last run is a failure.
func (o *opened) catchUp() {
	for _, j := range o.cluster.jobs {
		if o.cluster.behind(j) {
			_ = o.ask(o.cluster.accepting, j) // the active instance reports the error, and the stores show it
		}
	}
}

// behind reports whether this instance may not know the last run of a job: the active instance has run it since, or somebody has
// repeated a failed run by hand.
func (c *cluster) behind(j *job) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	now := c.o.Now()
	switch {
	case j.last != nil && !j.last.Passed && j.running.IsZero():
		return now.Sub(j.asked) >= observePeriod-troubledPeriod
	case c.here || now.Sub(j.asked) < askPeriod:
		return false
	case j.last == nil:
		return true
	}
	next := j.Schedule.Next(j.last.Slot)
	return !next.IsZero() && !next.Add(j.jitter).After(now)
}

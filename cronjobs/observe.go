package cronjobs

import (
	"context"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

const (
	// observePeriod is the time between two observations of a cluster. It is also the timeout of an observation.
	observePeriod = time.Minute

	// troubledPeriod is how often the members are observed while a member is unhealthy. It is short, so that the status
	// page does not keep showing a resolved problem.
	troubledPeriod = 10 * time.Second

	// activePeriod is how often the active instance observes the members. The period is short enough for a dead member to be
	// reported within 90 seconds.
	activePeriod = 20 * time.Second

	// rereadPeriod is the shortest time between two reads of a job's records, unless the job is failing. The records
	// show what other instances have run.
	rereadPeriod = 5 * time.Minute
)

// observe observes the cluster immediately, then every minute and after each run. It observes the members more often if
// a member is unhealthy or this instance is active. It returns when ctx ends or the cluster is stopped.
func (o *openCluster) observe(ctx context.Context) {
	c := o.cluster
	read := o.worker.Observe
	for ctx.Err() == nil && c.accepting.Err() == nil {
		c.contain("observation", func() {
			c.checkActive()
			o.observeOnce(read)
			o.catchUp()
		})

		// Choose the scope and the time of the next observation.
		read = o.worker.Observe
		pause := c.untilNextCheck(observePeriod)
		switch w, ok := o.worker.(memberObserver); {
		case !ok:
		case pause > troubledPeriod && c.isTroubled() && c.mayRetry():
			read = w.ObserveMembers
			pause = troubledPeriod
		case pause > activePeriod && c.reportsHealth() && c.hasSpareRetry():
			read = w.ObserveMembers
			pause = activePeriod
		}

		select {
		case <-time.After(pause):
		case <-c.observeNow:
			read = o.worker.Observe
		case <-c.accepting.Done():
		case <-ctx.Done():
		}
	}
}

// memberObserver is a [Worker] that can observe only the etcd members. That is cheaper than a full observation, which also
// sends requests to list each store.
type memberObserver interface {
	ObserveMembers(ctx context.Context) status.Observation
}

func (o *openCluster) observeOnce(read func(context.Context) status.Observation) {
	ctx, cancel := context.WithTimeout(o.cluster.accepting, observePeriod)
	defer cancel()

	seen := read(ctx)
	if o.cluster.accepting.Err() != nil { // the observation was interrupted
		return
	}

	before := o.cluster.storeObservation(seen)
	o.cluster.noteVoters()
	o.cluster.notifyDataLoss()
	o.cluster.notifyNewLineage(before)
	o.cluster.notifySuspicious(before)
	o.cluster.notifyHoles(before)
}

// isTroubled reports whether the last observation failed, or found lost data or members that are not healthy.
func (c *cluster) isTroubled() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	serves := c.observed.Err == "" && c.observed.Quorum && c.observed.Lost == nil
	return !serves || slices.ContainsFunc(c.observed.Members, func(m status.Member) bool { return !m.Healthy })
}

func (c *cluster) reportsHealth() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.isActive && c.config.Has(jobname.Health)
}

// storeObservation stores a new observation and returns the previous observation. Parts that could not be observed keep
// their earlier state.
func (c *cluster) storeObservation(seen status.Observation) (before status.Cluster) {
	c.mu.Lock()
	defer c.mu.Unlock()

	if seen.Observed.IsZero() {
		seen.Observed = c.observed.Observed
	}
	if seen.Revision == 0 {
		// The cluster's revision could not be read, so it is unknown whether an earlier data loss is resolved. Keep what the
		// previous observation said about the loss.
		seen.Lost = c.observed.Lost
	}
	if seen.Stores == nil { // only the members were observed
		seen.Stores = c.observed.Stores
		seen.Restore = c.observed.Restore
		seen.ForeignStore = c.observed.ForeignStore
	}

	seen.Stores = c.stores(seen.Stores)
	for i, s := range seen.Stores {
		if s.Read.IsZero() { // the store has not been read since the worker was opened
			seen.Stores[i] = c.observed.Stores[i]
			seen.Stores[i].Err, seen.Stores[i].Hint = s.Err, s.Hint
		}
	}

	before = *c.lastSeen()
	c.observed = seen
	return before
}

// lastSeen wraps the last observation in a [status.Cluster], so that callers can use that type's methods. c.mu must be held.
func (c *cluster) lastSeen() *status.Cluster { return &status.Cluster{Observation: c.observed} }

// markNotRunning records the error that keeps this instance from running jobs for the cluster and from observing it. The last
// observation is kept, for two reasons. The status can still report the backups as overdue when they get too old, and the
// stores do not seem to have disappeared.
func (c *cluster) markNotRunning(what string, err error) {
	c.addTrouble(what, err)

	c.mu.Lock()
	defer c.mu.Unlock()

	c.elector = nil
	c.isActive = false
	c.observed.Err, c.observed.Hint = err.Error(), fail.Hint(err)
	c.observed.IsDown = false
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

// catchUp reads from the stores the results of the jobs that other instances have run. To limit requests, a passive instance
// reads a job's result only when a new run is expected. If a job's last run failed, all instances, including the active one,
// read its result regularly.
func (o *openCluster) catchUp() {
	for _, j := range o.cluster.jobs {
		if o.cluster.mayBeBehind(j) {
			// Ignore the error here. The active instance reports it, and so does the periodic check of the stores.
			_ = o.readLast(o.cluster.accepting, j)
		}
	}
}

// mayBeBehind reports whether the stores may have a newer record of a job than this instance has. The active instance
// may have run the job, or an operator may have repeated a failed run.
func (c *cluster) mayBeBehind(j *job) bool {
	c.mu.Lock()
	defer c.mu.Unlock()

	now := c.o.Now()
	switch {
	case j.last != nil && !j.last.Passed && j.runningSince.IsZero():
		return now.Sub(j.readAt) >= observePeriod-troubledPeriod
	case c.isActive || now.Sub(j.readAt) < rereadPeriod:
		return false
	case j.last == nil:
		return true
	}

	next := j.Schedule.Next(j.last.Slot)
	return !next.IsZero() && !next.Add(j.jitter).After(now)
}

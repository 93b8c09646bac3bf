package cronjobs

import (
	"slices"
	"time"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// Fleet returns the state of all clusters as this instance knows it. The daemon never modifies a result after returning it.
// Callers must not modify the result either, because it shares memory with the daemon.
func (d *Daemon) Fleet() status.Fleet {
	now := d.o.Now()

	d.mu.Lock()
	f := status.Fleet{Instance: d.o.Instance, Version: d.o.Version, Now: now,
		Config: status.Config{File: d.file.Path, Loaded: d.loaded, Err: d.reloadErr}}
	clusters := slices.Clone(d.clusters)
	d.mu.Unlock()

	for _, c := range clusters {
		s := status.Cluster{Name: c.config.Name}
		c.contain("status", func() { s = c.status(now) })
		f.Clusters = append(f.Clusters, s)
	}
	return f
}

// BackupReport returns what this instance publishes about the backups of the named cluster; see [status.Cluster.BackupReport].
func (d *Daemon) BackupReport(name string) (report status.BackupReport) {
	now := d.o.Now()

	d.mu.Lock()
	clusters := slices.Clone(d.clusters)
	d.mu.Unlock()

	for _, c := range clusters {
		if c.config.Name == name && c.isObservedInTerm() {
			c.contain("status", func() {
				s := c.status(now)
				report = s.BackupReport(now)
			})
		}
	}
	return report
}

// isObservedInTerm reports whether this instance has observed the cluster since it last became active. An earlier observation may
// show an outage that has ended.
func (c *cluster) isObservedInTerm() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return !c.observed.Observed.Before(c.activeSince)
}

// status returns the last known state of the cluster.
func (c *cluster) status(now time.Time) status.Cluster {
	active := c.active()
	troubles := c.electionTroubles()

	c.mu.Lock()
	defer c.mu.Unlock()

	s := status.Cluster{
		Name:        c.config.Name,
		Active:      active,
		Here:        c.isActive,
		Offline:     c.config.IsOffline(),
		Since:       c.since,
		Captures:    c.captureStatus(),
		Observation: c.observed,
	}
	if c.isActive {
		s.Failures = c.failures()
	}
	if c.reachErr != nil {
		s.Unreached = c.reachErr.Error()
	}

	// Report the time without an active instance only if this instance takes part in the election. Otherwise, this instance
	// cannot know whether another one is active.
	if c.elector != nil {
		s.Inactive = c.inactivity.since
	}

	s.Troubles = append(troubles, c.troubles...)
	s.Troubles = s.Troubles[:min(len(s.Troubles), status.MaxTroubles)]
	if c.emergency != nil && !c.localHasLeader {
		e := *c.emergency
		s.Emergency = &e
	}

	for _, j := range c.jobs {
		s.Jobs = append(s.Jobs, j.status(now))
	}
	return s
}

// electionTroubles returns the current problem that keeps this instance from taking part in the election.
func (c *cluster) electionTroubles() []status.Trouble {
	c.mu.Lock()
	e := c.elector
	c.mu.Unlock()
	if e == nil {
		return nil
	}

	since, err := e.Trouble()
	if err == nil {
		return nil
	}
	return []status.Trouble{{Time: since, What: "election", Err: err.Error(), Hint: fail.Hint(err)}}
}

// status returns the last known state of the job. The cluster's mu must be held.
func (j *job) status(now time.Time) status.Job {
	// Drop the monotonic clock reading, because a job's scheduled times refer to the wall clock.
	now = now.Round(0)

	// j.nearby caches the job's scheduled times around now. Recompute it if it has expired, or if the clock was set back.
	if now.Before(j.nearby.from) || !now.Before(j.nearby.to) {
		j.nearby = slotsAround(j.Job, j.jitter, now)
	}

	s := status.Job{Name: j.Name, Schedule: j.Spec, Slots: j.Schedule, Jitter: j.jitter, Next: j.nearby.next, Expected: j.nearby.expected,
		Running: j.runningSince, Attempt: j.attempt, ResultSince: j.resultSince, Rescheduled: j.isRescheduled(),
		HasNewSchedule: j.hasNewSchedule()}
	if zone := j.Schedule.Zone(); zone != nil {
		s.Zone = zone.String()
	}

	if j.runningSince.IsZero() && !j.plan.at.IsZero() {
		s.Next = j.plan.at
		if s.Next.Before(now) { // the run is due, but has not started yet
			s.Next = now
		}
	}

	if j.last != nil {
		last := *j.last
		s.Last = &last
	}
	return s
}

// Expected returns the second most recent scheduled time of each job of a cluster. A job is overdue if its last run was
// scheduled before that time; see [status.Job.Expected]. Jobs that have no such time yet are omitted.
func Expected(c config.Cluster, now time.Time) map[jobname.Name]time.Time {
	slots := make(map[jobname.Name]time.Time)
	for _, job := range c.Jobs {
		if slot := newJob(c.Name, job, now).status(now).Expected; !slot.IsZero() {
			slots[job.Name] = slot
		}
	}
	return slots
}

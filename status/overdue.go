package status

import (
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/duration"
	"github.com/etcdha/etcdha/status/jobname"
)

// This file holds the conditions that the status page and the alerts share.

// Stale is how long the daemon relies on its last reading of the members or of a store. The daemon takes these
// readings once a minute, so a reading older than Stale means that it has missed several. Stale is also the time that
// a newly started daemon gets for its first reading before it counts as hung.
const Stale = 5 * time.Minute

// isStarting reports whether this process loaded the cluster's configuration only recently. If so, the process may not
// have finished its first reading of the members and the stores.
func (c *Cluster) isStarting(now time.Time) bool { return now.Sub(c.Since) <= Stale }

// InSight reports whether the last observation of the members is recent enough to rely on.
func (c *Cluster) InSight(now time.Time) bool { return now.Sub(c.Observed) <= Stale }

// QuorumLost reports whether a recent observation found no quorum.
func (c *Cluster) QuorumLost(now time.Time) bool {
	isObserved := !c.Offline && c.Err == "" && c.InSight(now)
	return isObserved && !c.Quorum
}

// InSight reports whether the store was read recently enough to rely on.
func (s *Store) InSight(now time.Time) bool { return now.Sub(s.Read) <= Stale }

// Unsaved reports whether the stores have backups, but all of them come from an earlier history of the cluster. This
// happens after the cluster was restored, or was created again under its old name.
func (c *Cluster) Unsaved() bool { return c.Latest(Listed) != nil && c.lacksCurrentLineage() }

// newestOfCurrentLineage returns a store's newest restorable backup that has the running cluster's ID. If that ID is
// unknown, backups with any ID count.
func (c *Cluster) newestOfCurrentLineage(s *Store) *Backup {
	for _, b := range slices.Backward(s.Backups) {
		isUsable := !b.Emergency && b.Rung > Failed && !duration.IsFuture(b.Started, s.Read)
		if isUsable && c.hasLineageOf(&b) {
			return &b
		}
	}
	return nil
}

// hasLineageOf reports whether a backup has the running cluster's ID, or that ID is unknown.
func (c *Cluster) hasLineageOf(b *Backup) bool {
	return c.ID == "" || strings.HasPrefix(b.Lineage, c.ID+"-")
}

// BackupOverdue reports whether a store lacks a backup that is as recent as the snapshot schedule requires.
//
//   - A store that has never been read is overdue once the daemon has had enough time to read it.
//   - An empty store is overdue once two scheduled times have passed since this process loaded the cluster.
//   - If all stores are empty, they are also overdue as soon as a snapshot job has finished.
func (c *Cluster) BackupOverdue(s *Store, now time.Time) bool {
	job := c.Job(jobname.Snapshot)
	if job == nil {
		return false
	}
	if s.Read.IsZero() {
		return !c.isStarting(now)
	}

	newest := c.newestOfCurrentLineage(s)
	if newest == nil {
		ran := job.Last != nil && job.Last.Finished.Before(s.Read)
		return ran && c.lacksCurrentLineage() || job.Expected.After(c.Since)
	}
	return newest.Started.Before(job.Expected)
}

// lacksCurrentLineage reports whether all stores were read, and none has a restorable backup with the running cluster's
// ID.
func (c *Cluster) lacksCurrentLineage() bool {
	return !slices.ContainsFunc(c.Stores, func(s Store) bool { return s.Read.IsZero() || c.newestOfCurrentLineage(&s) != nil })
}

// Overdue reports whether a job has missed its last two scheduled runs. A failed run still counts as a run.
//
// If the job has never recorded a run, or its schedule has changed, Overdue ignores the scheduled times before this
// process loaded the cluster's configuration. Some jobs, such as health, record a run only when their result changes.
// Such jobs are never overdue.
func (c *Cluster) Overdue(j *Job) bool {
	switch {
	case j.Name.Traits().Watch:
		return false
	case j.Last == nil || j.Last.Slot.Before(j.Expected) && j.Rescheduled:
		return j.Expected.After(c.Since)
	}
	return j.Last.Slot.Before(j.Expected)
}

// Fails reports whether the last run of a job failed.
//
// There is one exception. If a verify or rehearse job failed because a backup was damaged, a later success clears the
// failure. Any backup that passes the same kind of check counts as a success, even in a manual run. The damaged backup
// itself is reported separately.
func (c *Cluster) Fails(j *Job) bool {
	if j.Last == nil || j.Last.Passed {
		return false
	}

	verified, rehearsed := c.lastProofs()
	switch {
	case j.Last.Kind != KindVerification:
		return true
	case j.Name == jobname.Verify || j.Name == jobname.VerifySample:
		return !verified.After(j.Last.Finished)
	case j.Name == jobname.Rehearse:
		return !rehearsed.After(j.Last.Finished)
	}
	return true
}

// Disproves reports whether a job fails because it found a damaged backup.
func (c *Cluster) Disproves(j *Job) bool {
	switch j.Name {
	case jobname.Verify, jobname.VerifySample, jobname.Rehearse, jobname.VerifyForeign:
		return c.Fails(j) && j.Last.Kind == KindVerification
	}
	return false
}

// Notice reports whether a finding is for information only.
func (*Cluster) Notice(f Finding) bool { return f.Severity == "notice" }

func (c *Cluster) voterCount() (n int) {
	for i := range c.Members {
		if !c.Members[i].Learner {
			n++
		}
	}
	return n
}

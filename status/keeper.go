package status

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/status/jobname"
)

// If each host has its own directory as a store, only the active daemon's host receives backups, changes and job records.
// The other hosts cannot judge them, so the active daemon publishes its judgement in etcd.

// BackupReport summarizes the state of the active daemon's stores and jobs. It is zero if the daemon has published nothing.
type BackupReport struct {
	Newest string // ID of the newest backup in the daemon's local directories
	Level  Level  // of the worst problem of the backups, the captured changes and the jobs
}

// BackupReport returns the report that this daemon publishes. Only the active daemon has a report, and only if it has a
// backup in a local directory and daemons run on other hosts. Each change of the report costs a write to etcd.
//
// After a restore, there is no report until the daemon has seen a backup of the restored cluster, or has failed to take one.
func (c *Cluster) BackupReport(now time.Time) BackupReport {
	directories := Cluster{Observation: Observation{Stores: c.directories()}}
	newest := directories.Latest(Failed)
	if !c.Here || newest == nil || !c.hasSeveralHosts() {
		return BackupReport{}
	}
	if c.awaitsFirstBackup() {
		return BackupReport{}
	}

	j := &judgement{Cluster: c, now: now}
	j.checkDataLoss()
	j.checkDisks()
	j.checkContents()
	j.checkJobs()

	return BackupReport{Newest: newest.ID, Level: worstLevel(j.reasons)}
}

// awaitsFirstBackup reports whether the cluster was restored, and the daemon is about to take its first backup. The recovery may
// have saved one since the daemon last read the stores, so the daemon does not know whether a backup is missing.
func (c *Cluster) awaitsFirstBackup() bool {
	job := c.Job(jobname.Snapshot)
	if job == nil || c.Fails(job) {
		return false
	}
	return c.Unsaved() && c.Lost == nil && c.Latest(Failed).Rung != Failed
}

func worstLevel(reasons []Reason) (worst Level) {
	for _, r := range reasons {
		worst = max(worst, r.Level)
	}
	return worst
}

// hasSeveralHosts reports whether daemons may run on more than one host.
func (c *Cluster) hasSeveralHosts() bool { return len(c.Daemons) > 1 && c.Daemons.OnlyHost() == "" }

// directories returns the stores that are local directories.
func (c *Cluster) directories() []Store {
	return slices.DeleteFunc(slices.Clone(c.Stores), func(s Store) bool { return !s.isLocal() })
}

// isLocal reports whether the store is a directory that is not known to be shared with other hosts.
func (s *Store) isLocal() bool { return s.Disk != Disk{} && !s.Disk.IsShared }

// findKeeper returns the active daemon if it keeps backups in a directory that this host does not share. Otherwise, or
// without a current report of that daemon, it returns nil.
func (c *Cluster) findKeeper(now time.Time) *Daemon {
	i := slices.IndexFunc(c.Daemons, func(d Daemon) bool { return d.Name == c.Active && d.Backups.Newest != "" })
	if i < 0 || c.Here || !c.InSight(now) {
		return nil
	}
	active := &c.Daemons[i]

	isOnThisHost := slices.ContainsFunc(c.Members, func(m Member) bool { return m.Local && m.ID == fmt.Sprintf("%x", active.Member) })
	if isOnThisHost || !slices.ContainsFunc(c.Stores, active.hasOtherDirectory) {
		return nil
	}
	return active
}

// hasOtherDirectory reports whether s, a store as this host sees it, is another directory on the daemon's host.
func (d *Daemon) hasOtherDirectory(s Store) bool {
	hasNewest := slices.ContainsFunc(s.Backups, func(b Backup) bool { return b.ID == d.Backups.Newest })
	return s.isLocal() && s.Err == "" && !hasNewest
}

// leaveStoresToKeeper removes from the judgement the stores whose current contents only the keeper sees: its directories, and the
// stores that this host cannot read. It reports the latter.
func (j *judgement) leaveStoresToKeeper() {
	rest := *j.Cluster
	rest.Stores = nil
	for _, s := range j.Stores {
		switch {
		case s.Err != "":
			j.addUnreadable(&s)
		case !j.keeper.hasOtherDirectory(s):
			rest.Stores = append(rest.Stores, s)
		case s.Name == j.Restore.Store:
			rest.Restore = Restore{}
		}
	}

	if len(rest.Stores) == 0 {
		rest.Restore = Restore{}
		rest.Jobs = nil // the stores also hold the records of the jobs
	}
	j.Cluster = &rest
}

// reliesOnKeeper reports whether the keeper's report is all that this host knows of the backups.
func (j *judgement) reliesOnKeeper() bool { return j.keeper != nil && len(j.Stores) == 0 }

// checkKeeper adds a reason if the keeper reports a worse problem than those in found. It may report the same problems, because it
// also judges the stores that this host sees.
func (j *judgement) checkKeeper(found []Reason) {
	if j.keeper == nil || j.keeper.Backups.Level <= worstLevel(found) {
		return
	}

	host := j.keeper.place()
	hint := advice.Hintf("%s has a store that this host does not see; for details, run there: %s", host, showStatus)
	j.add(j.keeper.Backups.Level, hint, "%s reports a problem with its backups or jobs", host)
	j.setNotYet()
}

// otherHostHint returns a hint that the newest backups may be on the active daemon's host, for when that daemon has no report.
// The hint is empty unless all stores are directories and another daemon is active.
func (j *judgement) otherHostHint() advice.Hint {
	hasOtherWriter := j.Active != "" && !j.Here && j.hasSeveralHosts()
	if !hasOtherWriter || len(j.directories()) < len(j.Stores) {
		return advice.Hint{}
	}
	return advice.Hintf("unless the hosts share the store's directory, only %s has the newest backups\n"+
		"if this host is not %s, check there: %s", j.Active, j.Active, showStatus)
}

// place returns the daemon's host, or its name if the host is unknown.
func (d *Daemon) place() string { return cmp.Or(d.Host, d.Name) }

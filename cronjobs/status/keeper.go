package status

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// If each host has its own directory as a store, only the active daemon's host receives backups, changes and job records.
// The other hosts cannot judge them, so the active daemon publishes its judgement in etcd.

// BackupReport is the active daemon's judgement of its stores and jobs. The zero value means that there is no report.
type BackupReport struct {
	Newest string // ID of the newest backup in the daemon's directory stores
	Level  Level  // of the worst problem of the backups, the captured changes and the jobs
}

// BackupReport returns the report that this daemon publishes. Only the active daemon has a report, and only if it has a
// backup in a directory and daemons run on other hosts. Each change of the report costs a write to etcd.
func (c *Cluster) BackupReport(now time.Time) BackupReport {
	directories := Cluster{Observation: Observation{Stores: c.directories()}}
	newest := directories.Latest(Failed)
	if !c.Here || newest == nil || !c.hasSeveralHosts() {
		return BackupReport{}
	}

	j := &judgement{Cluster: c, now: now}
	j.checkDataLoss()
	j.checkDisks()
	j.checkContents()
	j.checkJobs()

	report := BackupReport{Newest: newest.ID}
	for _, r := range j.reasons {
		report.Level = max(report.Level, r.Level)
	}
	return report
}

// hasSeveralHosts reports whether daemons may run on more than one host.
func (c *Cluster) hasSeveralHosts() bool { return len(c.Daemons) > 1 && c.Daemons.OnlyHost() == "" }

// directories returns the stores that are known to be directories.
func (c *Cluster) directories() []Store {
	return slices.DeleteFunc(slices.Clone(c.Stores), func(s Store) bool { return s.Disk == Disk{} })
}

// findKeeper returns the active daemon if it keeps backups in a directory that this host does not share. Otherwise, or
// without a current report of that daemon, it returns nil.
func (c *Cluster) findKeeper(now time.Time) *Daemon {
	i := slices.IndexFunc(c.Daemons, func(d Daemon) bool { return d.Name == c.Active && d.Backups.Newest != "" })
	if i < 0 || c.Here || !c.InSight(now) {
		return nil
	}
	active := &c.Daemons[i]

	isOnThisHost := slices.ContainsFunc(c.Members, func(m Member) bool { return m.Local && m.ID == fmt.Sprintf("%x", active.Member) })
	lacksNewest := func(s Store) bool {
		return s.Err == "" && !slices.ContainsFunc(s.Backups, func(b Backup) bool { return b.ID == active.Backups.Newest })
	}
	if isOnThisHost || !slices.ContainsFunc(c.directories(), lacksNewest) {
		return nil
	}
	return active
}

// checkKeeper replaces checkContents and checkJobs on a host that does not have the newest backups. It adds the keeper's
// judgement, and the problems that would prevent this host from taking over.
func (j *judgement) checkKeeper() {
	if level := j.keeper.Backups.Level; level > Safe {
		host := j.keeper.place()
		hint := "only " + host + " has the newest backups in its directory; for details, run there: etcdha status"
		j.add(level, hint, "%s reports a problem with its backups or jobs", host)
		j.setNotYet()
	}

	isFromDirectory := slices.ContainsFunc(j.directories(), func(s Store) bool { return s.Name == j.Restore.Store })
	switch {
	case j.KeyErr != "":
		j.addKeyError()
	case j.Restore.Unopened && !isFromDirectory: // a directory may have only backups from before a change of keys
		j.addUnopened()
	}
	j.checkStores()
}

// otherHostHint returns a hint that the newest backups may be on the active daemon's host, for when that daemon has no report.
// It returns "" unless all stores are directories and another daemon is active.
func (j *judgement) otherHostHint() string {
	hasOtherWriter := j.Active != "" && !j.Here && j.hasSeveralHosts()
	if !hasOtherWriter || len(j.directories()) < len(j.Stores) {
		return ""
	}
	return "unless the hosts share the store's directory, only " + j.Active + " has the newest backups\n" +
		"if this host is not " + j.Active + ", check there: etcdha status"
}

// place returns the daemon's host, or its name if the host is unknown.
func (d *Daemon) place() string { return cmp.Or(d.Host, d.Name) }

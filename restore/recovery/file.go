package recovery

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// SnapshotCopy is where a host gets the snapshot file of a recovery, unpacked.
const SnapshotCopy = "/var/lib/etcdha-recover-file/snapshot.db"

// FileBackup returns the backup that stands for a verified snapshot file. It has every write up to a time, which may be zero.
func FileBackup(name string, c *Content, until time.Time) *Backup {
	return &Backup{
		ID: name, IsFile: true, Opens: true, Content: c, Size: c.Size, Revision: c.Revision, Log: Log{Revision: c.Revision},
		Started: later(later(until, c.InstalledAt), unknownTime),
	}
}

func (v *View) hasFile() bool { return v.Backup != nil && v.Backup.IsFile }

// identifyFile gives a file the id of the cluster with which it shares a member: a db does not have that id. Without such a cluster,
// any other number will do.
func (v *View) identifyFile() {
	if !v.hasFile() {
		return
	}
	ids := v.Backup.Content.ids()
	v.Backup = new(*v.Backup)
	v.Backup.Cluster = cmp.Or(first(ids), 1)
	for _, h := range v.Hosts {
		if s := h.state(); s != nil && intersect(s.ids(), ids) {
			v.Backup.Cluster = cmp.Or(s.Cluster, v.Backup.Cluster)
		}
	}
}

// isNewerThanFile reports whether the cluster of the file serves a newer revision, and so has the newer list of members.
func (v *View) isNewerThanFile() bool {
	return v.hasFile() && slices.ContainsFunc(v.serving(), func(s *State) bool {
		return s.sameHistory(v.Backup.state()) && s.Revision >= v.Backup.Revision && !v.replaces(s)
	})
}

// ReplaceFlag returns the flag with which the file replaces the data of the hosts, or "" if it is restored anyway.
func (v *View) ReplaceFlag() string {
	s := v.sourceOnHosts()
	if s.way < salvages {
		return ""
	}
	return " --replace " + s.state.Fingerprint()
}

// UnusedFile says why a plan does not restore the file. It returns "" for any other plan.
func (v *View) UnusedFile() string {
	s := v.source()
	if !v.hasFile() || s.way == restores || v.hasRestored(&s) {
		return ""
	}
	newest := s.state
	if s.way == salvages {
		newest = &v.Salvage.Content.State
	}
	return fmt.Sprintf("%s (%s) is not restored, because the hosts have %s.", v.Backup.ID, v.Backup.state().describe(), newest.describe())
}

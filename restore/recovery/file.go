package recovery

import (
	"cmp"
	"fmt"
	"slices"
	"time"
)

// SnapshotCopy is the path on a host to which the unpacked snapshot file is copied.
const SnapshotCopy = "/var/lib/etcdha-recover-file/snapshot.db"

// FileBackup returns a Backup that represents a verified snapshot file. The last argument is the time up to which the file
// includes every write, or zero if that is unknown.
func FileBackup(name string, c *Content, until time.Time) *Backup {
	return &Backup{
		Snapshot: Snapshot{ID: name, Size: c.Size, Revision: c.Revision, Started: later(later(until, c.InstalledAt), unknownTime)},
		Extent:   Extent{Log: Log{Revision: c.Revision}},
		Opens:    true,
		IsFile:   true,
		Content:  c,
	}
}

func (v *View) hasFile() bool { return v.Backup != nil && v.Backup.IsFile }

// identifyFile assigns a cluster ID to a snapshot file, because a db does not store one. It uses the ID of the cluster
// that shares a member with the file, or else an arbitrary nonzero number.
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

// isNewerThanFile reports whether the running cluster has reached the snapshot file's revision. If so, the cluster has
// the more recent member list.
func (v *View) isNewerThanFile() bool {
	return v.hasFile() && slices.ContainsFunc(v.serving(), func(s *State) bool {
		return s.sameHistory(v.Backup.state()) && s.Revision >= v.Backup.Revision && !v.replaces(s)
	})
}

// ReplaceFlag returns the flag that lets the snapshot file overwrite the hosts' data, or "" if no flag is needed.
func (v *View) ReplaceFlag() string {
	s := v.sourceOnHosts()
	if s.mode < modeSalvage {
		return ""
	}
	return " --replace " + s.state.Fingerprint()
}

// UnusedFile explains why the snapshot file will not be restored. It returns "" if the file is restored, or there is no file.
func (v *View) UnusedFile() string {
	s := v.source()
	if !v.hasFile() || s.mode == modeRestore || v.hasRestored(&s) {
		return ""
	}

	newest := s.state
	if s.mode == modeSalvage {
		newest = &v.Salvage.Content.State
	}
	return fmt.Sprintf("%s (%s) is not restored, because the hosts have %s.", v.Backup.ID, v.Backup.state().describe(), newest.describe())
}

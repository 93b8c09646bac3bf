package fleet

import (
	"context"

	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/restore/recovery"
)

// confirmMembers allows secrets for the discovered hosts that are not retired, and reports whether there are new ones. It needs the
// reports of all hosts, because only one of them may have the record of a removal.
func (f *Fleet) confirmMembers(v *recovery.View) (hasNew bool) {
	for _, h := range v.Hosts {
		if c := f.connection(h); c.mayBeRetired && !v.IsRetired(h) {
			c.mayBeRetired = false
			hasNew = true
		}
	}
	return hasNew
}

// isUnsearched reports whether [Fleet.searchRetired] is due for a host.
func (c *connected) isUnsearched() bool { return c.mayBeRetired && !c.isSearched }

// searchRetired finds the newest backup in the directories of each retired host, which needs no secret. A command that has removed
// its own host has saved there.
func (f *Fleet) searchRetired(ctx context.Context) {
	r := etcdha(reportLimit, "recover", "look")
	r.Settings.Backups = remote.Backups{Cluster: f.Settings.Backups.Cluster, VerifyKeys: f.Settings.Backups.VerifyKeys}
	for _, store := range f.Settings.Backups.Stores {
		if store.IsDirectory {
			r.Settings.Backups.Stores = append(r.Settings.Backups.Stores, remote.Store{URL: store.URL})
		}
	}

	for _, c := range f.hosts {
		if !c.isUnsearched() {
			continue
		}
		c.isSearched = true
		if len(r.Settings.Backups.Stores) == 0 {
			continue
		}

		var report recovery.Host
		if err := c.decode(ctx, r, &report); err != nil {
			f.Log.Warn("cannot look for backups on "+c.report.Name, "error", err)
		}
		c.report.StrandedBackup = report.Backup
	}
}

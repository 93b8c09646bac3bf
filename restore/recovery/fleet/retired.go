package fleet

import (
	"context"

	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/restore/recovery"
)

// confirmMembers allows discovered hosts to receive secrets, unless they have left the cluster. It reports whether any
// host was newly confirmed. v must have the reports of all hosts, because a removal may be recorded on only one host.
func (f *Fleet) confirmMembers(v *recovery.View) (hasNew bool) {
	for _, h := range v.Hosts {
		if c := f.connection(h); c.mayBeRetired && !v.IsRetired(h) {
			c.mayBeRetired = false
			hasNew = true
		}
	}
	return hasNew
}

// isUnsearched reports whether [Fleet.searchRetired] has yet to search the host.
func (c *hostConn) isUnsearched() bool { return c.mayBeRetired && !c.isSearched }

// searchRetired looks for backups on the hosts that have left the cluster. On each such host, it finds the newest backup in
// the stores that are local directories. A backup can be there because an etcdha command that removes its own host from the
// cluster saves a backup on that host. The search sends no secrets to these hosts.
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

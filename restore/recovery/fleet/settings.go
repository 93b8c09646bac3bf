package fleet

import (
	"cmp"
	"context"
	"path"

	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/restore/recovery"
)

// admit determines which hosts belong to the cluster that the configuration file describes, and allows these hosts to
// receive f.Settings. It reports whether any host has newly gained this permission. If so, the caller must fetch the hosts'
// reports again.
func (f *Fleet) admit(ctx context.Context, v *recovery.View) (hasNew bool) {
	hasNew = f.confirmMembers(v)
	if f.Configured == nil {
		return hasNew
	}

	isAdmitted := func(h *recovery.Host) bool { return f.connection(h).isConfigured }
	isUnidentified := len(f.Configured.Endpoints) == 0 && len(v.HostsOf(f.Configured, isAdmitted)) == 0
	// The endpoints in the configuration may not say which cluster is meant. For example, a configuration that was copied
	// from a member may have only a loopback endpoint. In that case, take the cluster ID from the newest backup.
	if isUnidentified && f.ReadHere != nil {
		f.Configured.Cluster = cmp.Or(f.ReadHere(ctx), new(recovery.Backup)).Cluster
		f.ReadHere = nil
	}

	for _, h := range v.HostsOf(f.Configured, isAdmitted) {
		hasNew = hasNew || !isAdmitted(h)
		f.connection(h).isConfigured = true
	}
	return hasNew
}

func (f *Fleet) mayGetLogin(c *hostConn) bool { return f.Configured == nil || c.isConfigured }

// mayGetStores reports whether a host may receive the store settings and keys. If the user has named the stores explicitly,
// every host may receive them, except for hosts that have left the cluster.
func (f *Fleet) mayGetStores(c *hostConn) bool {
	return !c.mayBeRetired && (!f.StoresAreImplied || f.mayGetLogin(c))
}

func (f *Fleet) withLogin(r remote.Request, c *hostConn) remote.Request {
	if c.mayBeRetired {
		return r
	}

	if f.mayGetLogin(c) {
		r.Settings.Login = f.Settings.Login
	}
	r.Settings.Login = r.Settings.Login.WithUser(f.User, f.Password)
	return r
}

// withStores adds the backup keys and the selected stores to a request. indexes selects the stores and their order.
func (f *Fleet) withStores(r remote.Request, c *hostConn, indexes ...int) remote.Request {
	// Reserve three times the backup's size: a step may hold two copies of the db, and the db may have grown.
	if h := &c.report; h.Backup != nil {
		r.Spool = remote.Spool{Bytes: 3 * h.Backup.Size, Spare: f.spoolOf(h)}
	}

	if len(indexes) == 0 || !f.mayGetStores(c) {
		return r
	}

	backups := f.Settings.Backups
	backups.Stores = nil
	for _, i := range indexes {
		backups.Stores = append(backups.Stores, f.Settings.Backups.Stores[i])
	}
	if b := c.report.Backup; b != nil && backups.Cluster == "" { // no name was given, so use the only cluster in the stores
		backups.Cluster = b.Name
	}

	r.Settings.Backups = backups
	r.Environment = f.Credentials
	if c.isResolved {
		f.Resolve(&r)
	}
	return r
}

func (f *Fleet) spoolOf(h *recovery.Host) string {
	return path.Join(cmp.Or(f.SpoolDir, path.Dir(h.Workspace)), path.Base(h.Workspace)+"-spool")
}

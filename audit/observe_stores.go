package audit

import (
	"context"
	"errors"
	"path/filepath"
	"slices"
	"strings"

	"github.com/prometheus/procfs"

	"github.com/etcdha/etcdha/cronjobs/jobname"
	"github.com/etcdha/etcdha/cronjobs/status"
	"github.com/etcdha/etcdha/cronjobs/status/observed"
	"github.com/etcdha/etcdha/internal/clusterkeys"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage/kinds"
)

// Store is a store with backups of the cluster.
type Store struct {
	URL string

	// Open opens the store, and chooses the cluster. It may hang, as on a mount whose server is gone.
	Open func(context.Context) (*snapshot.Catalog, error)
}

// observeStores reads all stores at the same time, and abandons those that hang.
func (o *observation) observeStores(ctx context.Context, options Options) error {
	if len(options.Stores) == 0 {
		return errors.New("the backup store: pass --store")
	}
	all := make([]storeContents, len(options.Stores))
	var reading fail.Group
	for i, s := range options.Stores {
		reading.Go(func() {
			seen, err := timer.Within(ctx, options.Log, 0, func() (storeContents, error) { return s.read(ctx) })
			if err != nil { // the first backups would look like all
				seen = storeContents{}
				seen.Err, seen.Hint = err.Error(), fail.Hint(err)
			}
			seen.Name, seen.URL, seen.Read, seen.directory = s.URL, s.URL, o.at, kinds.IsDirectory(s.URL)
			if seen.directory {
				seen.mounted, seen.volume = mounted(strings.TrimPrefix(s.URL, "file://"))
			}
			all[i] = seen
		})
	}
	reading.Wait()
	for _, seen := range all {
		o.stores = append(o.stores, seen.store)
		if seen.inDatabase.at.After(o.inDatabase.at) {
			o.inDatabase = seen.inDatabase
		}
	}
	return nil
}

// remoteTypes are the types of file systems that are on other hosts.
var remoteTypes = []string{"nfs", "nfs4", "cifs", "smb3", "ceph", "9p", "lustre", "fuse.glusterfs", "fuse.sshfs", "fuse.s3fs"}

// mounted reports whether a directory is mounted from another host, or else on a volume of its own. It does not touch the directory,
// whose server may be gone.
func mounted(dir string) (remote, volume bool) {
	dir, err := filepath.Abs(dir)
	mounts, mountsErr := procfs.GetMounts()
	if err != nil || mountsErr != nil { // not Linux
		return false, false
	}
	var at procfs.MountInfo // the deepest one, and of several the last
	for _, m := range mounts {
		if within := m.MountPoint == "/" || dir == m.MountPoint || strings.HasPrefix(dir, m.MountPoint+"/"); within && len(m.MountPoint) >= len(at.MountPoint) {
			at = *m
		}
	}
	remote = slices.Contains(remoteTypes, at.FSType)
	return remote, !remote && at.MountPoint != "/"
}

// storeContents is what was observed of a store.
type storeContents struct {
	store
	inDatabase database // of the newest backup
}

// read reads the backups of a store, and looks closer at the newest one.
func (s Store) read(ctx context.Context) (seen storeContents, err error) {
	c, err := s.Open(ctx)
	if err != nil {
		return seen, err
	}
	backups, own, err := ownBackups(ctx, c)
	if err != nil {
		return seen, err
	}
	for _, b := range backups {
		seen.anyFiles = seen.anyFiles || b.Files.AreComplete() && b.Trusted()
		hasKeys := b.Files.AreComplete() && clusterkeys.Set(b.Files.Keys).Lacks() == ""
		seen.files = seen.files || hasKeys && b.Trusted()
		seen.Backups = append(seen.Backups, observed.Backup(b))
	}
	newest, err := proveNewest(ctx, c, backups, seen.Backups)
	if err != nil || newest == nil {
		return seen, err
	}
	seen.inDatabase = newDatabase(backups, newest)
	seen.lock, seen.lockErr = c.Locked(ctx, newest)
	seen.saved = lastRun(ctx, c, own, jobname.Snapshot)
	seen.tried = lastRun(ctx, c, new(snapshot.Ownership), status.RecoveryTried) // recover records it for the name
	seen.pruner = pruner(seen.saved, lastRun(ctx, c, own, jobname.Prune))
	seen.sealed = newSealed(ctx, c, newest, backups, seen.Backups)
	return seen, nil
}

// ownBackups returns the readable backups, without those of other clusters with the same name.
func ownBackups(ctx context.Context, c *snapshot.Catalog) ([]*snapshot.Backup, *snapshot.Ownership, error) {
	all, _, err := c.List(ctx)
	if err != nil || len(all) == 0 {
		return nil, nil, err
	}
	own, err := c.WhoseLive(ctx, all)
	if err != nil {
		return nil, nil, err
	}
	return slices.DeleteFunc(all, func(b *snapshot.Backup) bool { return own.IsOther(b.Cluster.Lineage) }), own, nil
}

// proveNewest reads reports only as far back as the newest backup of each rung. It returns the newest trusted ordinary backup that
// is not damaged, or nil.
func proveNewest(ctx context.Context, c *snapshot.Catalog, all []*snapshot.Backup, seen []status.Backup) (*snapshot.Backup, error) {
	var newest *snapshot.Backup
	best := status.Failed
	for i, b := range slices.Backward(all) {
		isRehearsed := !b.ReportedAt(snapshot.ReportRehearsal).IsZero()
		mayBeBetter := best < status.Verified || best < status.Rehearsed && isRehearsed
		if seen[i].Emergency || !b.Trusted() || !mayBeBetter {
			continue
		}
		err := observed.Prove(ctx, c, b, &seen[i])
		if err == nil && seen[i].Rung > best {
			err = observed.CheckObjects(ctx, c, b, &seen[i])
		}
		if err != nil {
			return nil, err
		}
		if newest == nil && seen[i].Rung > status.Failed {
			newest = b
		}
		best = max(best, seen[i].Rung)
	}
	return newest, nil
}

// newDatabase compares the newest backup with earlier ones of the same lineage: compaction removes old revisions.
func newDatabase(backups []*snapshot.Backup, newest *snapshot.Backup) database {
	d := database{at: newest.Started, members: newest.Members, stale: newest.StaleMembers}
	for _, b := range slices.Backward(backups) {
		switch {
		case b.Kind == snapshot.KindEmergency || b.Cluster != newest.Cluster || b.Revision >= newest.Revision:
		case b.CompactRevision != newest.CompactRevision:
			d.compacts = true
			return d
		default:
			d.idle = newest.Started.Sub(b.Started)
		}
	}
	return d
}

// lastRun returns the record of the last run of a job of the daemon, or a zero one.
func lastRun(ctx context.Context, c *snapshot.Catalog, own *snapshot.Ownership, job jobname.Name) (last status.Record) {
	all, err := c.OwnJobRecords(ctx, own, string(job))
	if err != nil || len(all) == 0 || c.ReadJobRecord(ctx, all[len(all)-1], &last) != nil {
		return status.Record{}
	}
	return last
}

// pruner returns the name of the daemon that ran both the last snapshot and the last prune, or "" if none is known. It
// uses the same credentials for both.
func pruner(saved, pruned status.Record) string {
	if saved.Instance != pruned.Instance || !pruned.Passed {
		return ""
	}
	return pruned.Instance
}

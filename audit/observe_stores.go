package audit

import (
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/clusterkeys"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/mountpoint"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
	"github.com/etcdha/etcdha/status/observed"
	"github.com/etcdha/etcdha/storage/kinds"
)

// Store is a store with backups of the cluster.
type Store struct {
	URL string

	// Open opens the store and returns the catalog of the cluster's backups. It may hang, for example on a dead network mount.
	Open func(context.Context) (*snapshot.Catalog, error)
}

// observeStores reads all stores concurrently, and abandons any store that hangs.
func (o *observation) observeStores(ctx context.Context, options Options) error {
	if len(options.Stores) == 0 {
		return errors.New("the backup store: pass --store")
	}

	all := make([]storeContents, len(options.Stores))
	var reading fail.Group
	for i, s := range options.Stores {
		reading.Go(func() {
			seen, err := timer.Within(ctx, options.Log, 0, func() (storeContents, error) { return s.read(ctx) })
			if err != nil { // discard a partial list of backups, which would look complete
				seen = storeContents{}
				seen.Err = err.Error()
				seen.Hint = fail.Hint(err)
			}

			seen.Name = s.URL
			seen.URL = s.URL
			seen.Read = o.at
			seen.directory = kinds.IsDirectory(s.URL)
			if seen.directory {
				kind := mountpoint.KindOf(strings.TrimPrefix(s.URL, "file://"))
				seen.mounted = kind == mountpoint.Shared
				seen.volume = kind == mountpoint.Volume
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

// storeContents is the result of reading one store.
type storeContents struct {
	store
	inDatabase database // etcd's database as of the newest backup
}

// read lists the backups in a store, and reads the details of the newest backup.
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
		seen.hasFiles = seen.hasFiles || b.Files.AreComplete() && b.Trusted()
		hasKeys := b.Files.AreComplete() && clusterkeys.Set(b.Files.Keys).Lacks() == ""
		seen.hasKeys = seen.hasKeys || hasKeys && b.Trusted()
		seen.Backups = append(seen.Backups, observed.Backup(b))
	}

	newest, err := proveNewest(ctx, c, backups, seen.Backups)
	if err != nil || newest == nil {
		return seen, err
	}

	seen.inDatabase = newDatabase(backups, newest)
	seen.lock, seen.lockErr = c.Locked(ctx, newest)
	seen.lastSave = lastRun(ctx, c, own, jobname.Snapshot)
	// The records of "etcdha recover" identify the cluster only by its name. Pass an empty Ownership, so that
	// they are not filtered by the cluster that wrote them.
	seen.lastRecovery = lastRun(ctx, c, new(snapshot.Ownership), status.RecoveryTried)
	seen.pruner = pruner(seen.lastSave, lastRun(ctx, c, own, jobname.Prune))
	seen.decryption = checkDecryption(ctx, c, newest, backups, seen.Backups)
	return seen, nil
}

// ownBackups returns the readable backups of this cluster. It omits backups of other clusters that use the same name.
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

// proveNewest returns the newest backup that is trusted, undamaged and not an emergency backup, or nil.
//
// It also records in the slice "seen" how well each backup has been verified. It stops reading the backups' reports once
// it has found the newest verified and the newest rehearsed backup.
func proveNewest(ctx context.Context, c *snapshot.Catalog, all []*snapshot.Backup, seen []status.Backup) (*snapshot.Backup, error) {
	var newest *snapshot.Backup
	best := status.Failed
	for i, b := range slices.Backward(all) {
		if seen[i].Emergency || !b.Trusted() || highestPossible(b) <= best {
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

// highestPossible returns the highest rung that the names of a backup's reports allow.
func highestPossible(b *snapshot.Backup) status.Rung {
	switch {
	case !b.ReportedAt(snapshot.ReportRehearsal).IsZero():
		return status.Rehearsed
	case b.HasFullReport():
		return status.Verified
	}
	return status.Sampled
}

// newDatabase describes etcd's database as of the newest backup. It detects compactions by comparing that backup with
// earlier backups of the same lineage.
func newDatabase(backups []*snapshot.Backup, newest *snapshot.Backup) database {
	d := database{at: newest.Started, members: newest.Members, stale: newest.StaleMembers}
	for _, b := range slices.Backward(backups) {
		switch {
		case b.Kind == snapshot.KindEmergency || b.Cluster != newest.Cluster || b.Revision >= newest.Revision:
		case b.CompactRevision != newest.CompactRevision:
			d.compacts = true
			return d
		default:
			d.uncompactedFor = newest.Started.Sub(b.Started)
		}
	}
	return d
}

// lastRun returns the record of a job's last run, or the zero record if none can be read.
func lastRun(ctx context.Context, c *snapshot.Catalog, own *snapshot.Ownership, job jobname.Name) (last status.Record) {
	all, err := c.OwnJobRecords(ctx, own, string(job))
	if err != nil || len(all) == 0 || c.ReadJobRecord(ctx, all[len(all)-1], &last) != nil {
		return status.Record{}
	}
	return last
}

// pruner returns the name of the daemon that ran both the last snapshot job and the last prune job, or "". Such a
// daemon uses the same credentials to write and to delete backups.
func pruner(saved, pruned status.Record) string {
	if saved.Instance != pruned.Instance || !pruned.Passed {
		return ""
	}
	return pruned.Instance
}

package jobs

import (
	"context"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/observed"
)

// cachedBackup holds the metadata of one backup in a store's cache.
type cachedBackup struct {
	id, lineage   string
	status.Backup        // Backup.ID is empty if the backup was never readable
	member        string // id of the member that was backed up, in hex
	cluster       string // etcd's cluster id, in hex
	history       snapshot.Period
	manifest      *snapshot.Backup  // nil if the backup was never readable
	objects       snapshot.Manifest // holds only the names and sizes of the backup's objects
	isComplete    bool              // whether the listing contained all of the backup's objects

	records int    // number of reports, holds and releases when the backup was read
	newest  string // key of the last report, hold or release
	err     error  // why the backup could not be read completely

	refused *status.Backup // see [status.Store.Refused]; nil for all other backups
}

// needsRead reports whether a backup has to be read. Objects are never overwritten, so a backup changes only if it gets
// a new report, hold or release, or if it loses an object. After a failed read, needsRead always returns true.
func (k *cachedBackup) needsRead(l snapshot.Listing) bool {
	if k == nil || k.err != nil {
		return true
	}
	return k.records != l.Records || k.newest != l.Newest || k.isComplete != l.HasObjectsOf(&k.objects)
}

func (k *cachedBackup) key() string { return k.lineage + "/" + k.id }

// readBackup reads a backup and its reports into a new cache entry. Fields that cannot be read keep their values from
// the previous entry.
func (w *Worker) readBackup(ctx context.Context, c *openedStore, l snapshot.Listing, before *cachedBackup) (k *cachedBackup) {
	if before == nil {
		before = &cachedBackup{}
	}
	k = &cachedBackup{id: l.ID, lineage: l.Lineage, records: l.Records, newest: l.Newest,
		Backup: before.Backup, member: before.member, cluster: before.cluster, history: before.history,
		manifest: before.manifest}
	defer fail.Recover(w.Log, &k.err)

	b, err := c.Read(ctx, l)
	if err != nil {
		k.err = err
		k.refused = before.refused
		if k.ID == "" && k.refused == nil && snapshot.LacksSignature(err) {
			k.refused = w.readRefused(ctx, c, l)
		}
		return k
	}

	k.member = b.Member.ID
	k.cluster = b.Cluster.ID
	k.history = b.Period()
	k.manifest = b
	k.Backup = observed.Backup(b)
	k.Mismatch = w.mismatch(l, b)

	k.Verified = before.Verified
	k.Rehearsed = before.Rehearsed
	k.Rehearsal = before.Rehearsal
	k.RehearsalTime = before.RehearsalTime
	if before.ID != "" {
		k.Rung = before.Rung
		k.Encryption = before.Encryption
	}

	k.objects = snapshot.Manifest{Stored: b.Stored, Files: b.Files}
	k.isComplete = l.HasObjectsOf(b.Manifest)
	k.err = observed.Prove(ctx, c.Catalog, b, &k.Backup)
	if k.err == nil && !k.isComplete {
		k.err = observed.CheckObjects(ctx, c.Catalog, b, &k.Backup)
	}
	return k
}

// readRefused reads a manifest without a check of its signature, to name its writer. It returns nil if that read fails.
func (w *Worker) readRefused(ctx context.Context, c *openedStore, l snapshot.Listing) *status.Backup {
	unchecked := *c.Catalog
	unchecked.VerifyKeys = nil
	b, err := unchecked.Read(ctx, l)
	if err != nil {
		return nil
	}

	refused := observed.Backup(b)
	refused.Mismatch = max(w.mismatch(l, b), status.Unsigned)
	return &refused
}

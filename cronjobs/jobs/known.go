package jobs

import (
	"context"

	"github.com/etcdha/etcdha/cronjobs/status"
	"github.com/etcdha/etcdha/cronjobs/status/observed"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
)

// known is a cached backup.
type known struct {
	id, lineage   string
	status.Backup        // its ID is empty if the backup could never be read
	member        string // id of its member, in hex
	cluster       string // etcd's id of its cluster, in hex
	history       snapshot.Period
	asConfigured  bool
	manifest      *snapshot.Backup  // nil if it could never be read
	objects       snapshot.Manifest // only the names and sizes of its objects
	isWhole       bool              // those were listed

	records int    // number of its records when it was read
	newest  string // name of the last record
	err     error  // why it could not be read completely
}

// changed reports whether a backup has to be read. Objects are never overwritten, so only new records and lost objects change it.
// A backup that could not be read is read again each time.
func (k *known) changed(l snapshot.Listing) bool {
	if k == nil || k.err != nil {
		return true
	}
	return k.records != l.Records || k.newest != l.Newest || k.isWhole != l.HasObjectsOf(&k.objects)
}

func (k *known) key() string { return k.lineage + "/" + k.id }

// know reads a backup and its reports. What cannot be read keeps the values of before.
func (w *Worker) know(ctx context.Context, c *vault, l snapshot.Listing, before *known) (k *known) {
	if before == nil {
		before = &known{}
	}
	k = &known{id: l.ID, lineage: l.Lineage, records: l.Records, newest: l.Newest,
		Backup: before.Backup, member: before.member, cluster: before.cluster, history: before.history,
		asConfigured: before.asConfigured, manifest: before.manifest}
	defer fail.Recover(w.Log, &k.err)
	b, err := c.Read(ctx, l)
	if err != nil {
		k.err = err
		return k
	}
	k.member, k.cluster, k.history, k.asConfigured = b.Member.ID, b.Cluster.ID, b.Period(), w.asConfigured(l, b)
	k.manifest = b
	k.Backup = observed.Backup(b)
	k.Verified, k.Rehearsed, k.Rehearsal, k.RehearsalTime = before.Verified, before.Rehearsed, before.Rehearsal, before.RehearsalTime
	if before.ID != "" {
		k.Rung, k.Encryption = before.Rung, before.Encryption
	}
	k.objects, k.isWhole = snapshot.Manifest{Stored: b.Stored, Files: b.Files}, l.HasObjectsOf(b.Manifest)
	k.err = observed.Prove(ctx, c.Catalog, b, &k.Backup)
	if k.err == nil && !k.isWhole {
		k.err = observed.CheckObjects(ctx, c.Catalog, b, &k.Backup)
	}
	return k
}

package observe

import (
	"context"
	"slices"
	"strconv"

	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/restore/replay"
	"github.com/etcdha/etcdha/restore/salvage"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// Backup describes the newest trusted backup. backups has it first, and then all later ones.
func Backup(ctx context.Context, catalog *snapshot.Catalog, backups []*snapshot.Backup) (*recovery.Backup, error) {
	b := backups[0]
	cluster, err := strconv.ParseUint(b.Cluster.ID, 16, 64)
	if err != nil {
		return nil, err
	}
	found := &recovery.Backup{
		ID: b.ID, Name: catalog.Cluster, Cluster: cluster, Started: b.Started, Revision: b.Revision, Size: b.DB.Size,
		Last: salvage.Position{Term: b.RaftTerm, Index: b.RaftIndex}, Opens: true, Files: b.Files != nil, Log: logAfter(ctx, catalog, backups),
	}
	for _, m := range b.Members {
		found.Members = append(found.Members, m.Name)
	}
	if b.Encryption != nil {
		found.Keys = b.Encryption.Recipients
		found.Opens, err = catalog.Decrypts(ctx, b)
	}
	return found, err
}

// logAfter returns how far the log leads from the first of the backups.
func logAfter(ctx context.Context, catalog *snapshot.Catalog, backups []*snapshot.Backup) recovery.Log {
	b := backups[0]
	log := recovery.Log{Revision: b.Revision, Until: b.Started}
	h, err := replay.Of(ctx, catalog, b)
	if err != nil {
		log.Unread = err.Error()
		return log
	}
	for _, p := range h.Periods() {
		log.Revision, log.Until = p.Last, p.Until
	}
	if _, err := h.Now(); err != nil {
		log.Damage = err.Error()
	}
	if i := slices.IndexFunc(backups, func(later *snapshot.Backup) bool {
		return later.Cluster.Lineage == b.Cluster.Lineage && !later.Trusted()
	}); i >= 0 {
		log.Suspicion = "backup " + backups[i].ID + " " + backups[i].Suspicious
	}
	return log
}

// Content returns what identifies the cluster of a verified snapshot.
func Content(ctx context.Context, db *dbfile.File, report *dbfile.Report) (*recovery.Content, error) {
	c, _, err := readDB(ctx, db)
	c.Keys = report.TotalKeys
	return c, err
}

package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strconv"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/restore/salvage"
)

// inspect fetches and verifies the chosen backup, together with the later changes from the change log. It tries each store
// in turn. If it fails in all stores, the hosts are asked to choose a backup again. This time, they skip the copies whose
// snapshot inspect has found to be damaged.
func (f *Fleet) inspect(ctx context.Context, v *recovery.View) error {
	on := v.Readers()[0]
	known := len(f.damaged)
	defer f.announce(on.Name, "fetch and verify backup "+v.Backup.ID)()

	for _, store := range append([]recovery.Store{on.Backup.Store}, on.Backup.Copies...) {
		b := *v.Backup
		b.Store = store
		b.Content, b.ContentErr = f.readContent(ctx, on, store, v.BackupArgs()...)
		err := b.ContentErr
		if err == nil {
			f.backup = &b
			return nil
		}

		// Retry without the change log, to find out whether the snapshot itself is damaged.
		if len(v.BackupArgs()) > 1 {
			b.Content, err = f.readContent(ctx, on, store, b.ID)
		}
		if errors.Is(err, fail.ErrVerification) {
			f.Log.Warn("skipping a damaged backup", "store", store.Place, "error", err)
			f.damaged = append(f.damaged, recovery.Copy{Store: store.Index, ID: b.ID})
		} else if len(on.Backup.Copies) > 0 {
			f.Log.Warn("cannot restore the backup from this store, which is one of several that have it", "store", store.Place,
				"error", b.ContentErr)
		}

		f.backup = cmp.Or(f.backup, &b)
	}

	if len(f.damaged) == known {
		return nil
	}
	f.forgetBackup()
	return f.refresh(ctx, v.Query())
}

// forgetBackup discards the chosen backup, so that the hosts reread the stores for their next report.
func (f *Fleet) forgetBackup() {
	f.backup = nil
	for _, c := range f.hosts {
		c.hasReadStores = false
	}
}

func (f *Fleet) readContent(ctx context.Context, on *recovery.Host, from recovery.Store, backup ...string) (*recovery.Content, error) {
	c := f.connection(on)
	args := append([]string{"recover", "inspect"}, backup...)

	// Cache the backup on etcd's data disk, which must have room for the restored db anyway. Do not cache it if an etcd
	// member on the host is serving data, because the disk writes would slow that member down.
	isIdle := on.Etcd.Serving == nil || on.Etcd.Serving.Empty
	c.cacheDir = ""
	if spool := f.spoolOf(on); isIdle && c.TempDir(ctx, spool) == nil {
		args = append(args, "--spool-dir="+spool)
		c.cacheDir = spool
	}

	r := f.withStores(etcdha(recovery.Restore.Limit(on.Backup.Size), args...), c, from.Index)
	r.Settings.Backups.CacheDir = c.cacheDir

	var content *recovery.Content
	err := c.decode(ctx, r, &content)
	return content, err
}

// emptyCache deletes the cached backup to free disk space.
func (c *hostConn) emptyCache(ctx context.Context) {
	if c.cacheDir != "" {
		_ = c.TempDir(ctx, c.cacheDir) // best effort: closing the connection also removes the directory
	}
	c.cacheDir = ""
}

// removeOldSpool removes any decrypted backup that an earlier recovery left on a host after a power failure.
func (f *Fleet) removeOldSpool(ctx context.Context, c *hostConn) {
	remove := remote.Command{Args: []string{"rm", "-rf", "--", f.spoolOf(&c.report)}}
	// Include the parent directories. The spool is created in a parent if the data directory does not exist.
	for dir := c.report.Workspace; dir != path.Dir(dir); dir = path.Dir(dir) {
		remove.Args = append(remove.Args, path.Join(path.Dir(dir), path.Base(f.spoolOf(&c.report))))
	}
	remove.Args = slices.Compact(remove.Args)

	if _, err := c.Run(ctx, remote.Request{Commands: []remote.Command{remove}, Limit: time.Minute}, nil); err != nil {
		f.Log.Warn("cannot remove the temporary files of an earlier recovery, which may include a decrypted backup",
			"host", c.report.Name, "error", err)
	}
}

// hasRoomForCache reports whether the disk of a salvage can also hold the cached backup, with a wide margin.
func hasRoomForCache(s *recovery.Salvage) bool {
	const (
		otherFiles = 3       // the cached backup, its temporary copy, and the salvaged snapshot
		walSize    = 1 << 30 // more than the raft log of a member usually has
		margin     = 2
	)

	if s.On.Backup == nil {
		return false
	}

	need := otherFiles * s.On.Backup.Size
	for _, h := range s.From {
		need += h.Etcd.Data.Size + walSize
	}
	return s.On.Free >= margin*need
}

// runSalvage copies the data directories to one host, and makes a snapshot there.
func (f *Fleet) runSalvage(ctx context.Context, s *recovery.Salvage) error {
	defer f.announce(s.On.Name, "copy the data directories and salvage them")()

	c := f.connection(s.On)
	copies := path.Join(s.On.Workspace, "copies")

	// The salvage compares the data with the backup. The cache saves it a second download, and must then make room for the restore.
	if !hasRoomForCache(s) {
		c.emptyCache(ctx)
	}
	defer c.emptyCache(ctx)

	if err := c.TempDir(ctx, s.On.Workspace); err != nil {
		return err
	}

	s.File = path.Join(s.On.Workspace, "salvaged.db")
	args := []string{"restore", "salvage", "--write-out=json", "--out=" + s.File, "--spool-dir=" + s.On.Workspace}
	size := int64(0)
	for i, h := range s.From {
		dir := path.Join(copies, strconv.Itoa(i))
		args = append(args, dir)
		size += h.Etcd.Data.Size
		for name, file := range h.Etcd.Data.Files {
			if err := remote.Copy(ctx, c.Host, path.Join(dir, "member", name), f.connection(h).Host, file); err != nil {
				return fail.WithHint(fmt.Errorf("copy the data of %s: %w", h.Name, err),
					"fix the error, or salvage by hand: docs/salvage.md")
			}
		}
	}

	if f.File != nil { // the snapshot file can stand in for a damaged db
		if err := f.sendFile(ctx, c); err != nil {
			return err
		}
		args = append(args, recovery.SnapshotCopy)
	}

	var result struct {
		Verdict    salvage.Verdict
		Unverified int
		Snapshot   struct {
			CertainRevision int64
			CertainTime     time.Time
		}
	}

	r := f.withStores(etcdha(recovery.Restore.Limit(size), args...), c, f.storesOf(s.On)...)
	r.Settings.Backups.CacheDir = c.cacheDir

	err := c.decode(ctx, r, &result)
	s.Verdict = result.Verdict
	s.Revision = result.Snapshot.CertainRevision
	s.Time = result.Snapshot.CertainTime
	s.Unverified = result.Unverified
	if err == nil {
		err = c.decode(ctx, etcdha(r.Limit, "recover", "inspect", s.File), &s.Content)
	}

	// Delete the copies even after a failure, because the restore needs the disk space.
	emptyErr := c.TempDir(ctx, copies)
	return cmp.Or(err, emptyErr)
}

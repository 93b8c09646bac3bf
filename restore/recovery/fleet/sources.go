package fleet

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"strconv"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/restore/recovery"
	"github.com/etcdha/etcdha/restore/recovery/remote"
	"github.com/etcdha/etcdha/restore/salvage"
)

// inspect fetches and verifies the backup with its changes. If the backup itself is damaged, the hosts look for the one before it.
func (f *Fleet) inspect(ctx context.Context, v *recovery.View) error {
	on, b := v.Readers()[0], *v.Backup
	defer f.announce(on.Name, "fetch and verify backup "+b.ID)()
	b.Content, b.ContentErr = f.readContent(ctx, on, v.BackupArgs()...)
	err := b.ContentErr
	if err != nil && len(v.BackupArgs()) > 1 {
		b.Content, err = f.readContent(ctx, on, b.ID)
	}
	if errors.Is(err, fail.ErrVerification) {
		f.Log.Warn("a damaged backup is skipped", "error", err)
		f.damaged = append(f.damaged, b.ID)
		return f.refresh(ctx, v.Query(), true)
	}
	f.backup = &b
	return nil
}

func (f *Fleet) readContent(ctx context.Context, on *recovery.Host, backup ...string) (content *recovery.Content, err error) {
	c, args := f.connection(on), append([]string{"recover", "inspect"}, backup...)
	// The disk of etcd has to have room for the db anyway, but the copy would slow down a member that serves.
	if spool := on.Workspace + "-spool"; on.Etcd.Serving == nil && c.TempDir(ctx, spool) == nil {
		args = append(args, "--spool-dir="+spool)
	}
	r := etcdha(recovery.Restore.Limit(on.Backup.Size), args...)
	r.Environment = f.Store
	err = c.decode(ctx, r, &content)
	return content, err
}

// runSalvage copies the data directories to one host, and makes a snapshot there.
func (f *Fleet) runSalvage(ctx context.Context, s *recovery.Salvage) error {
	defer f.announce(s.On.Name, "salvage copies of the data directories")()
	c, copies := f.connection(s.On), path.Join(s.On.Workspace, "copies")
	if err := c.TempDir(ctx, s.On.Workspace); err != nil {
		return err
	}
	s.File = path.Join(s.On.Workspace, "salvaged.db")
	args, size := []string{"restore", "salvage", "--write-out=json", "--out=" + s.File, "--spool-dir=" + s.On.Workspace}, int64(0)
	for i, h := range s.From {
		dir := path.Join(copies, strconv.Itoa(i))
		args, size = append(args, dir), size+h.Etcd.Data.Size
		for name, file := range h.Etcd.Data.Files {
			if err := remote.Copy(ctx, c.Conn, path.Join(dir, "member", name), f.connection(h).Conn, file); err != nil {
				return fail.WithHint(fmt.Errorf("copy the data of %s: %w", h.Name, err), "mend that, or salvage by hand: docs/power-cut.md")
			}
		}
	}
	var result struct {
		Verdict  salvage.Verdict
		Snapshot struct {
			CertainRevision int64
			CertainTime     time.Time
		}
	}
	r := etcdha(recovery.Restore.Limit(size), args...)
	r.Environment = f.Store
	err := c.decode(ctx, r, &result)
	s.Verdict, s.Revision, s.Time = result.Verdict, result.Snapshot.CertainRevision, result.Snapshot.CertainTime
	if err == nil {
		err = c.decode(ctx, etcdha(r.Limit, "recover", "inspect", s.File), &s.Content)
	}
	return cmp.Or(err, c.TempDir(ctx, copies)) // the restore needs their room
}

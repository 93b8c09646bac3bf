package replay

import (
	"cmp"
	"context"
	"errors"
	"os"

	bolt "go.etcd.io/bbolt"

	"github.com/etcdha/etcdha/internal/atomicfile"
	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
)

// reopen opens the standby that an earlier follower has left, and continues with it.
func (f *follower) reopen(ctx context.Context) error {
	state, err := readState(ctx, f.dir.db())
	if err != nil {
		return err
	}
	d, err := open(ctx, f.dir.db(), state)
	if err != nil {
		return err
	}

	f.adopt(ctx, d)
	f.Report(d.state, nil)
	return nil
}

// rebuild builds a new standby from a backup and the later changes, and replaces the old standby.
func (f *follower) rebuild(ctx context.Context, b *snapshot.Backup) (err error) {
	path := f.dir.db() + ".new"
	remove := func() { _ = os.Remove(path) }
	remove() // a killed follower may have left the file behind
	defer remove()

	if err := diskspace.Check(ctx, string(f.dir), b.DB.Size+b.DB.Size/8, "a standby needs disk space for two copies of the db"); err != nil {
		return err
	}
	state, err := fetch(ctx, f.catalog, b, path)
	if err != nil {
		return err
	}
	d, err := open(ctx, path, state)
	if err != nil {
		return err
	}

	// Even if the log cannot be applied completely, keep the new db unless the old standby is better.
	logErr := f.advance(ctx, d, false)
	old := f.state()
	switch {
	case f.db == nil || old.Mismatch != "":
	case d.state.Mismatch != "":
		return errors.Join(d.state.check(), d.close())
	case d.state.Lineage != old.Lineage:
		f.Log.Warn("switching the standby to the cluster's new lineage", "lineage", d.state.Lineage, "before", old.Lineage)
	case d.state.Revision < old.Revision:
		return errors.Join(cmp.Or(logErr, fail.Verificationf(
			"backup %s and the change log reach only revision %d, which is older than the standby's current data",
			b.ID, d.state.Revision)), d.close())
	}

	if err := f.place(ctx, d, path); err != nil {
		return errors.Join(err, d.close())
	}
	f.adopt(ctx, d)
	return logErr
}

// place syncs the db at path and renames it to become the standby.
func (f *follower) place(ctx context.Context, d *db, path string) error {
	if err := d.bolt.Update(func(tx *bolt.Tx) error { return putState(tx, d.state) }); err != nil {
		return err
	}
	if err := d.bolt.Sync(); err != nil {
		return err
	}

	if err := f.dir.withLock(ctx, func() error { return os.Rename(path, f.dir.db()) }); err != nil {
		return err
	}

	dir, err := os.Open(string(f.dir))
	if err != nil {
		return err
	}
	defer dir.Close()
	return atomicfile.Sync(dir)
}

// adopt makes d the db that the follower keeps up to date. From now on, each commit also writes d.state into the db, and is
// synced to disk. If a restore is copying the db file, the commit waits until the copy is done.
func (f *follower) adopt(ctx context.Context, d *db) {
	f.close()
	f.db = d
	d.bolt.NoSync = false
	d.bolt.NoGrowSync = false

	d.wrapCommit = func(tx *bolt.Tx, commit func() error) error {
		if err := putState(tx, d.state); err != nil {
			return err
		}
		return f.dir.withLock(ctx, commit)
	}
}

func (f *follower) close() {
	if f.db != nil {
		_ = f.db.close() // all changes are already committed
	}
}

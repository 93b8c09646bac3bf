package restore

import (
	"context"
	"fmt"
	"os"

	"github.com/etcdha/etcdha/internal/dbcopy"
	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
)

// CopyMember builds the data directory of another member of the cluster that [Restore] has just created in dataDir.
// etcd must not have been started in dataDir.
//
// All members have the same db, so CopyMember copies the db without verifying it again. If the file system can share
// blocks between files, as XFS and Btrfs can, the copy takes no time and no space.
//
// o describes the other member and must have the token of the [Result]. Options that concern the snapshot have no effect.
func CopyMember(ctx context.Context, dataDir string, o Options) error {
	ctx = diskspace.WithDefault(ctx, diskspace.Urgent)
	if o.Token == "" {
		return fail.Usagef("the cluster token is required to copy a member's data directory")
	}

	p, err := newPlan(o)
	if err != nil {
		return err
	}
	if err := p.makeCluster(); err != nil {
		return err
	}

	db := datadir.In(dataDir).DB
	fi, err := os.Stat(db)
	if err != nil {
		return err
	}

	target, err := openTarget(ctx, p.Options, Input{Size: fi.Size()})
	if err != nil {
		return err
	}
	defer target.abort()

	if err := dbcopy.Duplicate(ctx, target.dbPath(), db); err != nil {
		return fmt.Errorf("copy db: %w", err)
	}
	if err := catchPanic(func() error { return p.writeLog(target) }); err != nil {
		return err
	}

	return target.commit()
}

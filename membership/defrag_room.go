package membership

import (
	"context"
	"fmt"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
)

// commitsToFree is how many commits it can take until etcd counts the pages that a compaction has freed.
const commitsToFree = 2

var defragRoomHint = advice.Hintf("free up space on that disk, or enlarge it\nto make the copy smaller, remove the history first: %s",
	advice.Command("etcdha compact"))

// checkRoom returns an unsafe error if m's disk is on this host, and has no room for the copy of the db that a
// defragmentation writes. etcd would fill the disk, and exit when it needs its next WAL file.
func (d *defrag) checkRoom(ctx context.Context, m *Member) error {
	dir := diskspace.DataDirOf(datadir.Owner{Member: uint64(m.ID), Cluster: m.Status.ClusterID})
	if dir == "" || checkCopyFits(ctx, dir, m.Status.DBSizeInUse) == nil {
		return nil
	}

	// The reported size still includes the compacted history if nothing was written since, as during a NOSPACE alarm.
	for range commitsToFree {
		if err := d.Client.Commit(ctx, m.Endpoint); err != nil {
			return fmt.Errorf("measure the db of %s: %w", m.Label(), err)
		}
	}
	status, err := d.Client.Status(ctx, m.Endpoint)
	if err != nil {
		return fmt.Errorf("measure the db of %s: %w", m.Label(), err)
	}

	if err := checkCopyFits(ctx, dir, status.DBSizeInUse); err != nil {
		return fail.As(fail.ErrUnsafe, fmt.Errorf("%s cannot write the new copy of its db: %w", m.Label(), err))
	}
	return nil
}

// checkCopyFits returns an error unless dir has room for a new db with inUse bytes of data. The copy may use the space
// that is reserved for etcd, because it replaces a larger file.
func checkCopyFits(ctx context.Context, dir string, inUse int64) error {
	need := inUse + inUse/10 // etcd leaves a tenth of each new page empty
	err := diskspace.Check(diskspace.With(ctx, diskspace.Urgent), dir, need, "")
	return fail.WithHint(err, "%s", defragRoomHint)
}

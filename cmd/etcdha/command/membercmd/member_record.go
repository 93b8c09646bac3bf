package membercmd

import (
	"context"
	"os"

	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
)

// recordMembers saves the member list after a step, for use by a later recovery. Without --ssh, the list is saved only
// on this host.
func (r *stepReporter) recordMembers(ctx context.Context) {
	if r.rollout != nil {
		r.rollout.RecordMembers(ctx, r.seen)
		return
	}

	// Record nothing if this command runs as a step of a recovery, because the member list is still incomplete.
	if remote.IsRequest() || os.Geteuid() != 0 || etcdflags.OfHost("/").Owner().Cluster != r.seen.ClusterID {
		return
	}

	var removed []membership.Listed
	if r.lastRemoval.ID != 0 {
		removed = append(removed, membership.Listed{ID: r.lastRemoval.ID, Name: r.lastRemoval.Name, PeerURLs: r.lastRemoval.PeerURLs})
	}
	if err := host.WriteMemberRecord(host.MemberRecordFile, host.NewMemberRecord(r.seen, removed...)); err != nil {
		r.Log.Warn("cannot record the members on this host", "error", err)
	}
}

package membercmd

import (
	"context"
	"os"

	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
)

// recordMembers notes the members after a step, for a later recovery. Without --ssh, only this host can keep the record.
func (r *stepReporter) recordMembers(ctx context.Context) {
	if r.rollout != nil {
		r.rollout.RecordMembers(ctx, r.seen)
		return
	}

	// The steps of a recovery have only some of the members.
	if remote.IsRequest() || os.Geteuid() != 0 || etcdflags.OfHost("/").Owner().Cluster != r.seen.ClusterID {
		return
	}

	var removed []membership.Listed
	if r.gone.ID != 0 {
		removed = append(removed, membership.Listed{ID: r.gone.ID, Name: r.gone.Name, PeerURLs: r.gone.PeerURLs})
	}
	if err := host.WriteMemberRecord(host.MemberRecordFile, host.NewMemberRecord(r.seen, removed...)); err != nil {
		r.Log.Warn("cannot record the members on this host", "error", err)
	}
}

package restore

import (
	"context"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// Live describes a cluster that runs during a restore, and lists a member with the peer URL of the restored one.
type Live struct {
	ClusterID uint64
	Revision  int64
	IsWaiting bool     // that member has never started
	Member    *OldData // nil unless that member answers
}

// chooseIdentity sets the bump and the ids of the new cluster. report and digest are those of the db.
func (p *plan) chooseIdentity(ctx context.Context, report *dbfile.Report, digest []byte) error {
	var live *Live
	if p.FindLive != nil {
		live = p.FindLive(report)
	}
	served := p.servedData(ctx, live)

	if bump := p.bumpOfLive(live, report.Revision, digest); bump > 0 {
		p.BumpRevision = bump
	}
	if err := p.chooseBump(report.Revision, served); err != nil {
		return err
	}

	p.Token = p.chooseToken(digest)
	if err := p.makeCluster(); err != nil {
		return err
	}
	return p.checkNotRepeated(report.Revision, served)
}

// bumpOfLive returns the bump with which the other hosts have run this same restore, if their cluster is waiting for this member.
// Otherwise it returns 0. A late host would choose a higher bump, and so other ids, once the restored cluster has a backup.
func (p *plan) bumpOfLive(live *Live, revision int64, digest []byte) uint64 {
	isChosen := p.KeepRevision || p.BumpRevision > 0
	isLate := live != nil && live.IsWaiting && live.Revision > revision
	if isChosen || !isLate {
		return 0
	}

	earlier := *p
	earlier.BumpRevision = uint64(live.Revision-revision) / KubernetesBump * KubernetesBump
	earlier.Token = earlier.chooseToken(digest)
	if err := earlier.makeCluster(); err != nil || uint64(earlier.cluster.ID()) != live.ClusterID {
		return 0
	}
	return earlier.BumpRevision
}

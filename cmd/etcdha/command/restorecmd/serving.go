package restorecmd

import (
	"context"
	"slices"

	"go.etcd.io/etcd/client/pkg/v3/types"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/restore"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// A situation is how a restored member relates to the cluster that serves while the restore runs.
type situation int

const (
	// notServing means that no cluster was seen to serve with this member or this host.
	notServing situation = iota

	// memberAwaited means that the other hosts were restored and started first.
	memberAwaited

	// memberDown means that the member has failed, and the others have a quorum. It needs a join, and not a restore.
	memberDown

	// memberRuns means that the member still runs. The restore may replace the cluster later.
	memberRuns

	// separateCluster means that this host runs one of several members, and the restore has made a separate cluster.
	separateCluster
)

// A servingCluster is a cluster with a quorum, one of whose members a restore would replace.
type servingCluster struct {
	situation
	seen   *membership.Observation // nil if the situation is notServing
	member *membership.Member
}

// findLive looks briefly for a cluster that runs, and sets o.seen. It implements [restore.Options.FindLive].
func (o *restoreOptions) findLive(ctx context.Context, c *cmdline.Call, db *dbfile.Report) *restore.Live {
	o.seen = o.source.ObserveBriefly(ctx, c, slices.Concat(o.oldClientURLs(db), host.OtherClientURLs(o.own.Flags)))
	if o.seen == nil {
		return nil
	}

	m := o.seen.MemberAt(o.member.PeerURLs)
	if m == nil {
		return nil
	}

	live := &restore.Live{ClusterID: o.seen.ClusterID, Revision: o.seen.Revision(), IsWaiting: isAwaited(m)}
	if m.Status != nil {
		live.Member = &restore.OldData{Place: m.Endpoint, Revision: m.Status.Revision, MemberID: uint64(m.ID)}
	}
	return live
}

// findServing returns the observed cluster if it has a quorum, and a member with the peer URL of the restored member or of this
// host's etcd.
func (o *restoreOptions) findServing(r *restore.Result) servingCluster {
	seen := o.seen
	if seen == nil || !seen.HasQuorum && !seen.IsBusy() {
		return servingCluster{}
	}

	if m := seen.MemberAt(o.member.PeerURLs); m != nil {
		switch {
		case !o.namesMembers && len(seen.Listed()) > 1:
			return servingCluster{separateCluster, seen, m}
		case seen.ClusterID == r.ClusterID && isAwaited(m):
			return servingCluster{memberAwaited, seen, m}
		case !takesPart(seen, m) && len(seen.Listed()) > 1:
			return servingCluster{memberDown, seen, m}
		}
		return servingCluster{memberRuns, seen, m}
	}

	m := seen.MemberAt(peerURLsOf(o.own))
	switch {
	case m == nil || o.isForAnotherEtcd():
		return servingCluster{}
	case len(seen.Listed()) > 1 && !o.hasOtherMembers():
		return servingCluster{separateCluster, seen, m}
	}
	return servingCluster{memberRuns, seen, m}
}

// isAwaited reports whether a member has never started. It publishes its client URLs at its first start.
func isAwaited(m *membership.Member) bool { return len(m.ClientURLs) == 0 }

// takesPart reports whether a member works in its cluster. While the cluster is busy, no member counts as healthy.
func takesPart(seen *membership.Observation, m *membership.Member) bool {
	return seen.Health(m).IsUp() || seen.IsBusy() && m.Status != nil
}

// servingEndpoints returns the endpoints of the voters that work, except for one member, which may be nil.
func servingEndpoints(seen *membership.Observation, except *membership.Member) (endpoints []string) {
	for _, m := range seen.Listed() {
		answers := takesPart(seen, m) && m.Status != nil
		if answers && !m.Learner && m != except {
			endpoints = append(endpoints, m.Endpoint)
		}
	}
	return endpoints
}

// oldClientURLs returns the client URLs that the snapshot has for the hosts of the new members. It omits other hosts, because
// they would get the user's login.
func (o *restoreOptions) oldClientURLs(db *dbfile.Report) (urls []string) {
	members, _ := types.NewURLsMap(o.member.InitialCluster) // the restore has accepted it
	hosts := etcdclient.Hosts(members.URLs()...)

	for _, m := range db.Members {
		if !hasCommon(m.PeerURLs, members.URLs()) {
			continue
		}
		for _, url := range m.ClientURLs {
			if hasCommon(etcdclient.Hosts(url), hosts) {
				urls = append(urls, url)
			}
		}
	}
	return urls
}

// hasOtherMembers reports whether the restored cluster has more than one member.
func (o *restoreOptions) hasOtherMembers() bool {
	members, _ := types.NewURLsMap(o.member.InitialCluster) // the restore has accepted it
	return len(members) > 1
}

func peerURLsOf(own *etcdflags.Setup) []string {
	return etcdflags.Values(own.Flags, "initial-advertise-peer-urls")
}

func hasCommon(a, b []string) bool {
	return slices.ContainsFunc(a, func(item string) bool { return slices.Contains(b, item) })
}

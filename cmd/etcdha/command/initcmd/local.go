package initcmd

import (
	"context"
	"slices"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/snapshot"
)

// chooseLocal sets set.Local to the endpoint of this host's member, if that member is among the endpoints.
//
// All nodes share the configuration, so a loopback URL is preferred: on every node, it reaches that node's own member. If
// the member has no loopback URL, chooseLocal lists all voters as endpoints, and each daemon finds its own member among
// them. Endpoints that the user has given are not changed.
func (s *setup) chooseLocal(ctx context.Context, set *settings, cluster *snapshot.Cluster) {
	endpoints := set.Etcd.Endpoints
	if i := slices.IndexFunc(endpoints, etcdclient.OnLoopback); i >= 0 {
		set.Local = endpoints[i]
		return
	}

	i := slices.IndexFunc(cluster.Members, func(m *snapshot.Member) bool {
		url := set.Etcd.URL(m.Endpoint)
		return slices.Contains(endpoints, url) && host.LeadsHere(ctx, url)
	})
	if i < 0 {
		return
	}

	// Use a loopback URL only if the connection needs no user name, because etcd cannot check a password without quorum.
	if set.Etcd.User == "" {
		set.Local = s.loopbackOf(ctx, set.Etcd, cluster.ID, cluster.Members[i])
	}

	switch isGiven := len(s.etcd.Endpoints()) > 0 || s.IsSet("discovery-srv"); {
	case isGiven:
	case set.Local != "":
		set.Etcd.Endpoints = []string{set.Local}
	default:
		set.Etcd.Endpoints = votersOf(cluster)
	}
}

// loopbackOf returns the loopback URL at which a member answers, or "". It tries the URL, because the member's
// certificate may not cover it.
func (s *setup) loopbackOf(ctx context.Context, etcd etcdclient.Config, cluster uint64, m *snapshot.Member) string {
	url := host.LoopbackURL(cluster, m.ID)
	if url == "" || host.IsNotHTTPS(url) != host.IsNotHTTPS(etcd.URL(m.Endpoint)) {
		return ""
	}

	etcd.Endpoints = []string{url}
	local, err := snapshot.Connect(ctx, etcd, s.Log)
	if err != nil {
		s.Log.Debug("cannot reach etcd on its loopback URL; not using that URL", "error", err)
		return ""
	}
	defer local.Close()

	if local.Member(m.ID) == nil {
		return ""
	}
	return url
}

// votersOf returns the endpoints of the voters that have answered.
func votersOf(cluster *snapshot.Cluster) (endpoints []string) {
	for _, m := range cluster.Members {
		if !m.Status.IsLearner {
			endpoints = append(endpoints, m.Endpoint)
		}
	}
	slices.Sort(endpoints)
	return endpoints
}

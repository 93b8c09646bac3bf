package initcmd

import (
	"context"
	"slices"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/snapshot"
)

// chooseLocal names the member on this host, if it is one of the endpoints. All nodes get the file, so the loopback URL of that
// member is best. Without one, the endpoints become those of all members, and each daemon finds its own.
// Endpoints that the user has given stay.
func (s *setup) chooseLocal(ctx context.Context, set *settings, cluster *snapshot.Cluster) {
	endpoints := set.Etcd.Endpoints
	if i := slices.IndexFunc(endpoints, etcdclient.OnLoopback); i >= 0 {
		set.Local = endpoints[i]
		return
	}
	i := slices.IndexFunc(cluster.Members, func(m *snapshot.Member) bool {
		url := withScheme(set.Etcd, m.Endpoint)
		return slices.Contains(endpoints, url) && host.IsLocal(url)
	})
	if i < 0 {
		return
	}
	if set.Etcd.User == "" { // a password cannot be checked without quorum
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

// loopbackOf returns the loopback URL at which a member answers, or "". Its certificate may lack that address.
func (s *setup) loopbackOf(ctx context.Context, etcd etcdclient.Config, cluster uint64, m *snapshot.Member) string {
	url := host.LoopbackURL(cluster, m.ID)
	if url == "" || host.IsNotHTTPS(url) != host.IsNotHTTPS(withScheme(etcd, m.Endpoint)) {
		return ""
	}
	etcd.Endpoints = []string{url}
	there, err := snapshot.Connect(ctx, etcd, s.Log)
	if err != nil {
		s.Log.Debug("cannot reach etcd on its loopback URL; not using that URL", "error", err)
		return ""
	}
	defer there.Close()
	if there.Member(m.ID) == nil {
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

// Package endpoints finds the members of a configured cluster from this host, for the daemon and for the commands.
//
// The configured endpoints come first. If none of them answers, the finder tries the members that the daemon has seen, then
// the endpoints that other programs on this host use, and then the voters that a learner on this host knows.
//
// A daemon never takes member addresses from a backup. On a cloned host, the backup would list the original cluster's members,
// and the daemon would use them permanently. A process that runs one job and exits, such as a CronJob, has more ways to find
// members: see [Finder.UseFallback].
package endpoints

import (
	"cmp"
	"context"
	"log/slog"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership/host"
)

const (
	// defaultTimeout limits a request if the connection has no command timeout.
	defaultTimeout = 2 * time.Second

	// unknownCluster stands in for the cluster ID if a response has none, as with etcd's grpc-proxy.
	unknownCluster = 1
)

// Finder finds the members of one cluster. It may be used concurrently.
type Finder struct {
	cluster  *config.Cluster
	log      *slog.Logger
	fallback *fallback // nil without [Finder.UseFallback]

	mu   sync.Mutex
	seen record // the members that this process saw last

	saving    sync.Mutex
	hasWarned bool // a failure to save the record was already logged
}

// NewFinder returns a finder for a cluster. It makes no connection and reads no file.
func NewFinder(c *config.Cluster, log *slog.Logger) *Finder { return &Finder{cluster: c, log: log} }

// Known returns the configured endpoints, followed by the client URLs of the members that this process saw last.
func (f *Finder) Known() []string {
	return etcdclient.Learn(slices.Clone(f.cluster.Endpoints), f.lastSeen().URLs)
}

// Complete returns the endpoints of a connection. If none of them answers, it puts the URLs from [Finder.Others] in front.
func (f *Finder) Complete(ctx context.Context, etcd etcdclient.Config) []string {
	sources := f.sources(etcd)
	if len(sources) == 0 && f.fallback == nil {
		return slices.Concat(f.votersOfLearner(ctx, etcd).URLs, etcd.Endpoints)
	}

	// A daemon has learned the other members before its own is cut off from them. A single run has to look for them.
	asking := ctx
	if f.fallback != nil {
		asking = clientv3.WithRequireLeader(ctx)
	}

	if len(f.probe(asking, etcd, record{URLs: etcd.Endpoints}).URLs) > 0 {
		return etcd.Endpoints
	}
	return slices.Concat(f.firstAnswering(asking, etcd, sources).URLs, etcd.Endpoints)
}

// Others looks for members at URLs that are not endpoints of the connection. It returns the URLs that answer, and the ID of
// their cluster.
func (f *Finder) Others(ctx context.Context, etcd etcdclient.Config) (urls []string, clusterID uint64) {
	found := f.firstAnswering(ctx, etcd, f.sources(etcd))
	return found.URLs, found.ClusterID
}

// sources returns the lists of other endpoints to try, the best list first. The lists omit the endpoints of the connection.
func (f *Finder) sources(etcd etcdclient.Config) (all []record) {
	for _, r := range []record{f.knownMembers(etcd), {URLs: hostEndpoints(f.cluster)}} {
		r.URLs = slices.DeleteFunc(slices.Clone(r.URLs), func(url string) bool { return slices.Contains(etcd.Endpoints, url) })
		if len(r.URLs) > 0 {
			all = append(all, r)
		}
	}
	return all
}

func (f *Finder) firstAnswering(ctx context.Context, etcd etcdclient.Config, sources []record) record {
	for _, r := range sources {
		if found := f.probe(ctx, etcd, r); len(found.URLs) > 0 {
			return found
		}
	}

	if found := f.votersOfLearner(ctx, etcd); len(found.URLs) > 0 {
		return found
	}

	if f.fallback != nil {
		return f.fromFallback(ctx, etcd)
	}
	return record{}
}

// votersOfLearner returns the voters that answer, if the only endpoint is a learner on this host.
func (f *Finder) votersOfLearner(ctx context.Context, etcd etcdclient.Config) record {
	return f.probe(ctx, etcd, record{URLs: host.VotersOfLearner(ctx, f.log, etcd)})
}

// probe tries all URLs of a record, and returns the URLs at which the record's cluster answers. If the record has no cluster
// ID, the first URL that answers determines the cluster.
func (f *Finder) probe(ctx context.Context, etcd etcdclient.Config, r record) record {
	ctx, cancel := context.WithTimeout(ctx, cmp.Or(etcd.CommandTimeout, defaultTimeout))
	defer cancel()

	isOfCluster := func(a etcdclient.Reply[uint64]) bool { return a.Err == nil && a.Value == cmp.Or(r.ClusterID, a.Value) }
	answers := etcdclient.AskAll(ctx, r.URLs,
		func(ctx context.Context, url string) (uint64, error) { return f.clusterAt(ctx, etcd, url) },
		func(answers []etcdclient.Reply[uint64]) bool { return slices.ContainsFunc(answers, isOfCluster) })

	// Ignore the errors. If no member is found, the caller reports why the configured endpoints failed.
	found := record{ClusterID: r.ClusterID}
	for _, a := range answers {
		found.ClusterID = cmp.Or(found.ClusterID, a.Value)
		if a.Err == nil && a.Value == found.ClusterID {
			found.URLs = append(found.URLs, a.Endpoint)
		}
	}

	slices.Sort(found.URLs)
	return found
}

// clusterAt returns the ID of the cluster that answers at a URL. The ID is 0 after an error.
func (f *Finder) clusterAt(ctx context.Context, etcd etcdclient.Config, url string) (id uint64, err error) {
	defer fail.Recover(f.log, &err)

	client, err := etcd.DialWithin(ctx, url)
	if err != nil {
		return 0, err
	}
	defer client.Close()

	list, err := pb.NewClusterClient(client.ActiveConnection()).MemberList(ctx, &pb.MemberListRequest{}) // needs no quorum
	if err != nil {
		return 0, err
	}
	return cmp.Or(list.GetHeader().GetClusterId(), unknownCluster), nil
}

package endpoints

import (
	"cmp"
	"context"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/membership/host"
)

// FromBackup returns the cluster id, in hex, and the client URLs of the members in the newest backup of a cluster.
// It returns no URLs if there is no such backup.
type FromBackup func(context.Context) (clusterID string, urls []string)

// fallback is the last source of members for a single run, which has seen none and usually has no saved record.
type fallback struct {
	fromBackup FromBackup
	warning    sync.Once

	mu     sync.Mutex
	backup record // kept, because a store is slow and the election asks every few seconds
}

// UseFallback lets the finder look into the data directory of this host's member and, if none of its members answers, into
// the newest backup. Call it before any other method.
//
// Both may be copies from another machine, and others may write to a store. They count only if the configuration names nothing but
// loopback, and only for servers that have the same cluster id and a certificate of the cluster's CA.
func (f *Finder) UseFallback(fromBackup FromBackup) {
	c := f.cluster
	if allOnLoopback(c.Endpoints) && c.CACert != "" && !c.InsecureSkipVerify {
		f.fallback = &fallback{fromBackup: fromBackup}
	}
}

// askFallback returns the members that answer, of the data directory or else of the newest backup.
func (f *Finder) askFallback(ctx context.Context, etcd etcdclient.Config) record {
	stored := f.readDataDir(ctx)
	answering := f.probeWithTLS(ctx, etcd, stored)

	if len(answering.URLs) == 0 {
		backup := f.readBackup(ctx)
		backup.ClusterID = cmp.Or(stored.ClusterID, backup.ClusterID) // another cluster may use the same name in the store
		answering = f.probeWithTLS(ctx, etcd, backup)
	}

	if len(answering.URLs) > 0 {
		f.fallback.warning.Do(func() {
			f.log.Warn("etcd on this host is not responding: using the other members", "endpoints", strings.Join(answering.URLs, ","))
		})
	}
	return answering
}

// probeWithTLS is [Finder.probe] for the URLs that a connection lacks, and at which a server has to show a certificate.
func (f *Finder) probeWithTLS(ctx context.Context, etcd etcdclient.Config, r record) record {
	r.URLs = slices.DeleteFunc(slices.Clone(r.URLs), func(url string) bool {
		return host.IsNotHTTPS(url) || slices.Contains(etcd.Endpoints, url)
	})
	return f.probe(ctx, etcd, r)
}

// readDataDir returns an empty record unless the configuration has a member on this host.
func (f *Finder) readDataDir(ctx context.Context) record {
	if f.cluster.Local == "" {
		return record{}
	}
	dir := cmp.Or(f.cluster.DataDir, etcdflags.OfHost("/").DataDir(), datadir.Default)
	stored := host.MembersIn(ctx, f.log, dir, f.cluster.Local)

	// The host may run a second etcd with the same CA, such as one for events.
	isOfLocal := slices.ContainsFunc(stored.OwnURLs, func(own string) bool { return port(own) == port(f.cluster.Local) })
	if !isOfLocal {
		return record{}
	}
	return record{ClusterID: stored.ClusterID, URLs: stored.URLs}
}

func port(endpoint string) string { return endpoint[strings.LastIndex(endpoint, ":")+1:] }

// readBackup returns an empty record if no backup names the members.
func (f *Finder) readBackup(ctx context.Context) record {
	f.fallback.mu.Lock()
	defer f.fallback.mu.Unlock()

	if f.fallback.backup.ClusterID != 0 {
		return f.fallback.backup
	}

	hex, urls := f.fallback.fromBackup(ctx)
	id, err := strconv.ParseUint(hex, 16, 64)
	if err == nil && id != 0 {
		f.fallback.backup = record{ClusterID: id, URLs: urls}
	}
	return f.fallback.backup
}

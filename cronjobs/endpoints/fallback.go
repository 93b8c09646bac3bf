package endpoints

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strconv"
	"strings"
	"sync"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/membership/host"
)

// FromBackup returns the cluster id, in hex, and the client URLs of the members in the newest backup of a cluster.
// It returns no URLs if the stores have no backup, and an error if no store can be read.
type FromBackup func(context.Context) (clusterID string, urls []string, _ error)

// fallback is the last source of members for a single run, which has seen none and usually has no saved record.
type fallback struct {
	fromBackup FromBackup

	// Each result is logged once, because the election asks every few seconds.
	logUse     sync.Once
	logFailure sync.Once

	mu     sync.Mutex
	backup *record // nil until a store has answered
}

// UseFallback lets the finder look into the data directory of this host's member and, if none of its members answers, into
// the newest backup. Call it before any other method.
//
// Both may be copies from another machine, and others may write to a store. They count only if the configuration names nothing but
// loopback, and only for servers that have a certificate of the cluster's CA.
func (f *Finder) UseFallback(fromBackup FromBackup) {
	c := f.cluster
	if allOnLoopback(c.Endpoints) && c.CACert != "" && !c.InsecureSkipVerify {
		f.fallback = &fallback{fromBackup: fromBackup}
	}
}

// askFallback returns the members of the fallback that answer.
func (f *Finder) askFallback(ctx context.Context, etcd etcdclient.Config) record {
	found, err := f.searchFallback(ctx, etcd)

	switch {
	case len(found.URLs) > 0:
		f.fallback.logUse.Do(func() {
			f.log.Warn("etcd on this host is not serving: using the other members", "endpoints", strings.Join(found.URLs, ","))
		})
	case err != nil && ctx.Err() == nil:
		f.fallback.logFailure.Do(func() { f.log.Warn("cannot use another member either", "error", err, "hint", fail.Hint(err)) })
	}
	return found
}

// searchFallback returns the members that answer, or else why none does. Both are empty if no other member is known.
func (f *Finder) searchFallback(ctx context.Context, etcd etcdclient.Config) (record, error) {
	stored := othersWithTLS(f.readDataDir(ctx), etcd)
	if found := f.probe(ctx, etcd, stored); len(found.URLs) > 0 {
		return found, nil
	}

	backup, storeErr := f.readBackup(ctx)
	backup = othersWithTLS(backup, etcd)
	if found := f.probe(ctx, etcd, backup); len(found.URLs) > 0 {
		return found, nil
	}

	// A restore has given the cluster a new id. This comes last, because a member that lost its disk may run as a new cluster, too.
	all := slices.Compact(slices.Sorted(slices.Values(slices.Concat(stored.URLs, backup.URLs))))
	if found := f.probe(ctx, etcd, record{URLs: all}); len(found.URLs) > 0 {
		return found, nil
	}

	return record{}, errors.Join(storeErr, f.whySilent(ctx, etcd, all))
}

// othersWithTLS leaves the URLs that a connection lacks, and at which a server has to show a certificate.
func othersWithTLS(r record, etcd etcdclient.Config) record {
	r.URLs = slices.DeleteFunc(slices.Clone(r.URLs), func(url string) bool {
		return host.IsNotHTTPS(url) || slices.Contains(etcd.Endpoints, url)
	})
	return r
}

// whySilent returns the error of each URL.
func (f *Finder) whySilent(ctx context.Context, etcd etcdclient.Config, urls []string) error {
	failures := make([]error, len(urls))
	var asking fail.Group
	for i, url := range urls {
		asking.Go(func() {
			request, cancel := context.WithTimeout(ctx, defaultTimeout)
			defer cancel()

			if _, err := f.clusterAt(request, etcd, url); err != nil {
				failures[i] = etcd.Diagnose(ctx, url, err)
			}
		})
	}
	asking.Wait()
	return errors.Join(failures...)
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
func (f *Finder) readBackup(ctx context.Context) (record, error) {
	f.fallback.mu.Lock()
	defer f.fallback.mu.Unlock()

	if f.fallback.backup == nil {
		hex, urls, err := f.fallback.fromBackup(ctx)
		if err != nil {
			return record{}, err
		}
		id, _ := strconv.ParseUint(hex, 16, 64) // 0 allows any cluster
		f.fallback.backup = &record{ClusterID: id, URLs: urls}
	}
	return *f.fallback.backup, nil
}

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

// FromBackup returns the cluster ID, in hex, and the client URLs of the members in the newest backup of a cluster. It returns
// no URLs if the stores have no backup, and an error if no store can be read.
type FromBackup func(context.Context) (clusterID string, urls []string, _ error)

// fallback is the last resort for finding members in a process that runs one job and exits. Unlike a daemon, such a process has
// not seen any members before, and usually finds no saved member list.
type fallback struct {
	fromBackup FromBackup

	// Each result is logged once, because the election asks every few seconds.
	logUse     sync.Once
	logFailure sync.Once

	mu     sync.Mutex
	backup *record // nil until a store has answered
}

// UseFallback gives the finder two more sources of members: first the data directory of this host's member, and then the
// newest backup. Call it before any other method.
//
// Both sources may be copies from another machine, and other people may be able to write to a store. The finder therefore uses
// them only if all configured endpoints are on loopback, and accepts only servers with a certificate from the cluster's CA.
func (f *Finder) UseFallback(fromBackup FromBackup) {
	c := f.cluster
	if allOnLoopback(c.Endpoints) && c.CACert != "" && !c.InsecureSkipVerify {
		f.fallback = &fallback{fromBackup: fromBackup}
	}
}

// fromFallback looks up member URLs in the local data directory or the newest backup. It returns the URLs that respond, and
// logs the result.
func (f *Finder) fromFallback(ctx context.Context, etcd etcdclient.Config) record {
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

// searchFallback returns the members that respond, or an error that explains why none responds. Both results are empty if no
// other member is known.
func (f *Finder) searchFallback(ctx context.Context, etcd etcdclient.Config) (record, error) {
	local := f.readDataDir(ctx)
	stored := othersWithTLS(record{ClusterID: local.ClusterID, URLs: local.URLs}, etcd)
	if found := f.probe(ctx, etcd, stored); len(found.URLs) > 0 {
		return found, nil
	}

	backup, storeErr := f.readBackup(ctx)
	peers := peersOfThisHost(ctx, backup.URLs, local.OwnURLs, etcd.Endpoints, ownAddresses(backup.URLs))
	if peers == nil && len(backup.URLs) > 0 {
		storeErr = errNotListed
	}

	backup.URLs = peers
	backup = othersWithTLS(backup, etcd)
	if found := f.probe(ctx, etcd, backup); len(found.URLs) > 0 {
		return found, nil
	}

	// Accept any cluster ID, because a restore gives the cluster a new ID. This attempt comes last, because a member that lost
	// its disk may also run as a new cluster.
	all := slices.Concat(stored.URLs, backup.URLs)
	slices.Sort(all)
	all = slices.Compact(all)
	if found := f.probe(ctx, etcd, record{URLs: all}); len(found.URLs) > 0 {
		return found, nil
	}

	return record{}, errors.Join(storeErr, f.diagnoseAll(ctx, etcd, all))
}

var errNotListed = errors.New("the newest backup lists no member on this host, so its members may be of another cluster")

// peersOfThisHost returns the client URLs of a cluster's other members. It returns none unless the configured member belongs to
// that cluster, because another cluster may share the store and the CA.
//
// ownURLs are those of this host's member, or nil if unknown. The member is then recognized by an address of this host, and
// the port of an endpoint.
func peersOfThisHost(ctx context.Context, urls, ownURLs, endpoints, addresses []string) []string {
	if !allOnLoopback(urls) { // every host has the same loopback URLs
		urls = slices.DeleteFunc(slices.Clone(urls), etcdclient.OnLoopback)
	}

	isOwn := func(url string) bool {
		if len(ownURLs) > 0 {
			return slices.Contains(ownURLs, url)
		}
		hasPort := slices.ContainsFunc(endpoints, func(endpoint string) bool { return port(endpoint) == port(url) })
		return hasPort && (etcdclient.OnLoopback(url) || host.IsAt(ctx, url, addresses))
	}

	if identifying, _ := etcdclient.Identifying(urls, ownURLs); !slices.ContainsFunc(identifying, isOwn) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(urls), isOwn)
}

// othersWithTLS returns r with only the HTTPS URLs that are not in etcd.Endpoints. Other URLs are dropped, because their
// servers need not prove their identity with a certificate.
func othersWithTLS(r record, etcd etcdclient.Config) record {
	r.URLs = slices.DeleteFunc(slices.Clone(r.URLs), func(url string) bool {
		return host.IsNotHTTPS(url) || slices.Contains(etcd.Endpoints, url)
	})
	return r
}

// diagnoseAll connects to each URL and returns the joined errors.
func (f *Finder) diagnoseAll(ctx context.Context, etcd etcdclient.Config, urls []string) error {
	failures := make([]error, len(urls))
	var requests fail.Group
	for i, url := range urls {
		requests.Go(func() {
			request, cancel := context.WithTimeout(ctx, defaultTimeout)
			defer cancel()

			if _, err := f.clusterAt(request, etcd, url); err != nil {
				failures[i] = etcd.Diagnose(ctx, url, err)
			}
		})
	}
	requests.Wait()
	return errors.Join(failures...)
}

// readDataDir returns the members that are listed in the local member's data directory. The result is empty if the
// configuration has no member on this host.
func (f *Finder) readDataDir(ctx context.Context) host.StoredMembers {
	if f.cluster.Local == "" {
		return host.StoredMembers{}
	}

	dir := cmp.Or(f.cluster.DataDir, etcdflags.OfHost("/").DataDir(), datadir.Default)
	stored := host.MembersIn(ctx, f.log, dir, f.cluster.Local)

	// Compare the ports to make sure that the data directory belongs to the configured member. The host may run a second etcd
	// with the same CA, for example for Kubernetes events.
	isOfLocal := slices.ContainsFunc(stored.OwnURLs, func(own string) bool { return port(own) == port(f.cluster.Local) })
	if !isOfLocal {
		return host.StoredMembers{}
	}
	return stored
}

func port(endpoint string) string { return endpoint[strings.LastIndex(endpoint, ":")+1:] }

// readBackup returns the members that are listed in the newest backup. The record is empty if no backup lists members.
func (f *Finder) readBackup(ctx context.Context) (record, error) {
	f.fallback.mu.Lock()
	defer f.fallback.mu.Unlock()

	if f.fallback.backup == nil {
		hex, urls, err := f.fallback.fromBackup(ctx)
		if err != nil {
			return record{}, err
		}
		id, _ := strconv.ParseUint(hex, 16, 64) // an invalid ID becomes 0, which matches any cluster
		f.fallback.backup = &record{ClusterID: id, URLs: urls}
	}
	return *f.fallback.backup, nil
}

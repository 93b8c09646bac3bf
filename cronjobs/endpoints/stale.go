package endpoints

import (
	"context"
	"slices"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership"
)

// Stale returns the configured endpoints that lead to no member. If any member does not answer, Stale returns nothing,
// because a silent endpoint may be another address of that member.
//
// An endpoint at which another cluster answers is not stale. A separate finding reports that case.
func (f *Finder) Stale(ctx context.Context, etcd etcdclient.Config, o *membership.Observation) []string {
	suspects := slices.Clone(f.cluster.Endpoints)
	for _, m := range o.Listed() {
		if m.Status == nil {
			return nil
		}
		suspects = slices.DeleteFunc(suspects, func(url string) bool { return url == m.Endpoint || slices.Contains(m.ClientURLs, url) })
	}

	// An endpoint at which a server answers is not stale. Probe the remaining suspects, and set those that answer to "".
	var probing fail.Group
	for i, url := range suspects {
		probing.Go(func() {
			if found := f.probe(ctx, etcd, record{URLs: []string{url}}); len(found.URLs) > 0 || etcd.IsLearner(ctx, url) {
				suspects[i] = ""
			}
		})
	}
	probing.Wait()

	if ctx.Err() != nil || !o.HasQuorum {
		return nil
	}
	return slices.DeleteFunc(suspects, func(url string) bool { return url == "" })
}

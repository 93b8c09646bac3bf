package endpoints

import (
	"context"
	"slices"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership"
)

// Stale returns the endpoints of the file that lead to no member. It returns none while a member does not answer, because any
// endpoint may be another address of that member. An endpoint at which another cluster answers has its own finding.
func (f *Finder) Stale(ctx context.Context, etcd etcdclient.Config, o *membership.Observation) []string {
	suspects := slices.Clone(f.cluster.Endpoints)
	for _, m := range o.Listed() {
		if m.Status == nil {
			return nil
		}
		suspects = slices.DeleteFunc(suspects, func(url string) bool { return url == m.Endpoint || slices.Contains(m.ClientURLs, url) })
	}
	var probing fail.Group
	for i, url := range suspects {
		probing.Go(func() {
			if found := f.probe(ctx, etcd, record{URLs: []string{url}}); len(found.URLs) > 0 {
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

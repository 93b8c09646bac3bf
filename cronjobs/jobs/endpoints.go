package jobs

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/membership"
)

// withFallback calls ask with the configured endpoints. If the call fails, it calls ask again with other responding
// members. ask must accept only the cluster with the given id, or any cluster if id is 0.
//
// The configuration may name only the local member, and the active instance must still reach the cluster when that
// member is down.
func withFallback[T any](ctx context.Context, w *Worker, ask func(urls []string, id uint64) (T, error)) (T, error) {
	got, err := ask(w.cluster.Endpoints, 0)
	if err == nil || ctx.Err() != nil {
		return got, err
	}

	if others, id := w.finder.Others(ctx, w.etcd); len(others) > 0 {
		if again, err := ask(others, id); err == nil {
			return again, nil
		}
	}
	// The other members did not help, so return the original error from the configured endpoints.
	return got, err
}

// staleFindings returns a finding for the configured endpoints at which no member responds. isAll reports whether every
// configured endpoint is stale.
func (w *Worker) staleFindings(ctx context.Context, o *membership.Observation) (found []membership.Finding, isAll bool) {
	stale := w.finder.Stale(ctx, w.etcd, o)
	if len(stale) == 0 {
		return nil, false
	}

	var current []string
	for _, m := range o.Listed() {
		if !m.Learner && len(m.ClientURLs) > 0 {
			current = append(current, fmt.Sprintf("%q", m.ClientURLs[0]))
		}
	}
	slices.Sort(current)

	remedy := "in the configuration on each node, set endpoints: [" + strings.Join(current, ", ") + "]"
	if slices.Contains(stale, w.cluster.Local) {
		remedy += ", and remove local"
	}
	if slices.ContainsFunc(stale, etcdclient.OnLoopback) {
		remedy = "if this node has left the control plane, " + advice.CleanUp + "\notherwise, " + remedy
	}

	text := fmt.Sprintf("no member is responding at the configured %s %s", english.PluralWord(len(stale), "endpoint", ""),
		strings.Join(stale, ", "))
	f := membership.Finding{Severity: membership.Warning, Code: finding.EndpointStale, Text: text, Remedy: advice.Prose(remedy)}
	return []membership.Finding{f}, len(stale) == len(w.cluster.Endpoints)
}

// findMembers adds other known members to the registry's endpoints. It does nothing if the registry's last request succeeded.
func (r *Registry) findMembers(ctx context.Context) {
	if r.isConnected.Load() {
		return
	}

	config := r.config.Load()
	etcd := config.etcd
	etcd.CommandTimeout = registryRequest / 2
	r.endpoints.Add(config.finder.Complete(ctx, etcd))
}

// learnMembers sets the registry's endpoints to the configured endpoints and the URLs of the current members. Former
// members are dropped, because their addresses may later belong to another cluster.
func (r *Registry) learnMembers(members []*pb.Member) {
	current := slices.Clone(r.config.Load().etcd.Endpoints)
	for _, m := range members {
		current = append(current, m.ClientURLs...)
	}

	r.endpoints.Learn(current)
	r.endpoints.Retain(current)
}

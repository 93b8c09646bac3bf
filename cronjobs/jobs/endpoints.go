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

// anywhere calls ask with the endpoints of the configuration. If that fails, it calls ask again with other members that answer. The
// configuration may name only the member on each host, and the active instance must still see the cluster when its own member is down.
// The answer has to be that of the cluster with the given id. 0 allows any.
func anywhere[T any](ctx context.Context, w *Worker, ask func(urls []string, id uint64) (T, error)) (T, error) {
	got, err := ask(w.cluster.Endpoints, 0)
	if err == nil || ctx.Err() != nil {
		return got, err
	}
	if others, id := w.finder.Others(ctx, w.etcd); len(others) > 0 {
		if again, err := ask(others, id); err == nil {
			return again, nil
		}
	}
	return got, err // the first error is about the configured endpoints
}

// staleFindings reports the configured endpoints that lead to no member. isAll means that none is left.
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
	f := membership.Finding{Severity: membership.Warning, Code: finding.EndpointStale, Text: text, Remedy: remedy}
	return []membership.Finding{f}, len(stale) == len(w.cluster.Endpoints)
}

// findMembers adds other members to the endpoints of the election, unless its last request has succeeded.
func (r *Registry) findMembers(ctx context.Context) {
	if r.isConnected.Load() {
		return
	}
	etcd := r.etcd
	etcd.CommandTimeout = registryRequest / 2
	r.endpoints.Add(r.finder.Complete(ctx, etcd))
}

// learnMembers updates the endpoints of the election. The address of a former member may later belong to another cluster.
func (r *Registry) learnMembers(members []*pb.Member) {
	current := slices.Clone(r.etcd.Endpoints)
	for _, m := range members {
		current = append(current, m.ClientURLs...)
	}
	r.endpoints.Learn(current)
	r.endpoints.Retain(current)
}

package rollout

import (
	"cmp"
	"context"
	"errors"
	"net"
	"path"
	"strings"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/provision"
)

// This file finds out which members the cluster has, even if etcd does not answer.

// findMembers loads the member list. If the cluster does not respond, it reads the list from the db file on an
// endpoint's host. This is necessary after certificates have expired or a restart was interrupted.
func (r *Restarts) findMembers(ctx context.Context, _ *Work) error {
	if err := r.observe(ctx); errors.Is(err, fail.ErrUsage) {
		return err
	}

	for _, argument := range r.Members {
		// Parse is called for its side effect: the session remembers the ssh user and port in the argument.
		r.Session.Parse(argument)
	}
	if r.observeErr == nil {
		_, _ = r.readJournal(ctx) // only needed to mention unfinished work in the plan
	}
	if err := r.reachLocal(ctx); err != nil || r.observeErr == nil {
		return err
	}

	for _, endpoint := range r.endpoints {
		if stored := r.storedMembers(ctx, endpoint); stored != nil {
			r.setObservation(stored)
			return nil
		}
	}
	return r.observeErr
}

// storedMembers reads the member list from the db file of the etcd that listens on an endpoint. It returns nil on any
// failure, because the earlier error from etcd is more useful to the user.
func (r *Restarts) storedMembers(ctx context.Context, endpoint string) *membership.Observation {
	address, port, _ := net.SplitHostPort(path.Base(endpoint))
	h, _ := r.hostOf(ctx, address, address)
	if h == nil || !strings.Contains(cmp.Or(h.setting("listen-client-urls"), host.DefaultEndpoint), ":"+port) {
		return nil
	}

	listed, _ := provision.ListMembers.On(ctx, h, provision.None{})
	if len(listed) == 0 {
		return nil
	}

	stored := &membership.Observation{ClusterID: h.Etcd.Owner.Cluster}
	for _, m := range listed {
		stored.Members = append(stored.Members, membership.Member{Listed: m})
	}
	return stored
}

// observe refreshes the observation of the cluster. It keeps the previous observation if the cluster does not respond.
func (r *Restarts) observe(ctx context.Context) error {
	client := r.Connect()
	defer client.Close()

	seen, err := membership.Observe(ctx, client, r.observeOptions())
	r.observeErr = err
	if err == nil {
		r.setObservation(seen)
	}
	return err
}

func (r *Restarts) setObservation(seen *membership.Observation) {
	r.seen = seen
	for _, m := range seen.Listed() {
		r.endpoints = etcdclient.Learn(r.endpoints, m.ClientURLs)
	}
}

func (r *Restarts) observeOptions() membership.ObserveOptions {
	return membership.ObserveOptions{Endpoints: r.endpoints, ClusterID: r.seen.ClusterID, Now: r.Now, Sleep: r.Sleep, TryPeers: true}
}

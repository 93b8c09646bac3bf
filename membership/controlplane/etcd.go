// Package controlplane connects the packages apiserver and membership, which do not import each other. [Etcd] gives
// package apiserver access to the etcd members. [Apiservers] gives package membership access to the kube-apiservers.
package controlplane

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/apiserver"
)

// lockKey is the key of the lock that lets only one apiserver restart at a time. It differs from the membership lock,
// because a removal holds the membership lock while it waits for the apiservers.
const lockKey = apiserver.Prefix + "apiserver"

// Etcd is the etcd cluster that an apiserver uses. It implements [apiserver.Cluster].
type Etcd struct {
	Registry *apiserver.EtcdRegistry

	client  *membership.EtcdClient
	observe membership.ObserveOptions
}

// Open returns an Etcd that connects with config. prefix is the --etcd-prefix of the apiserver, or "" for the default.
// config.Endpoints overrides o.Endpoints. The caller must close the result.
func Open(config etcdclient.Config, prefix string, o membership.ObserveOptions) *Etcd {
	client := membership.Connect(config, o.Now)
	o.Endpoints = config.Endpoints
	return &Etcd{apiserver.NewRegistry(client.Conn, config.Endpoints, prefix), client, o}
}

// Close ends all connections.
func (e *Etcd) Close() { e.client.Close() }

// errNoQuorum means that etcd has no quorum, so the member list may be outdated.
var errNoQuorum = errors.New("etcd has no quorum, so the member list may be out of date")

// Observe implements [apiserver.Cluster].
func (e *Etcd) Observe(ctx context.Context) (*apiserver.Membership, error) {
	o, err := membership.Observe(ctx, e.client, e.observe)
	if err != nil {
		return nil, err
	}

	if err := e.checkSameHistory(o); err != nil {
		return nil, err
	}
	if !o.HasQuorum {
		return nil, errNoQuorum
	}

	marks, revision, err := e.Registry.Withdrawals(ctx)
	if err != nil {
		return nil, fmt.Errorf("read which members are marked for removal: %w", err)
	}

	m := membersFor(o, marks, revision)
	m.IsChanging = o.IsRollingOut
	return m, nil
}

// SharedFlags returns the flags that give a new member the same settings as the existing members.
func (e *Etcd) SharedFlags(ctx context.Context) ([]string, error) {
	o, err := membership.Observe(ctx, e.client, e.observe)
	if err != nil {
		return nil, err
	}
	if !o.HasQuorum {
		return nil, errNoQuorum
	}
	return membership.NewMember(o, 0, "").Flags, nil
}

// checkSameHistory returns an error if the etcd servers of the apiserver belong to different clusters or histories. The
// correct member list is unknown in that case.
func (e *Etcd) checkSameHistory(o *membership.Observation) error {
	// Ignore another cluster unless it answered at one of the configured endpoints. Such a cluster may have been found by
	// accident: a member may advertise a loopback client URL, and on the apiserver's host that URL may lead to an
	// unrelated etcd.
	o.Foreign = slices.DeleteFunc(o.Foreign, func(f membership.Foreign) bool { return !slices.Contains(e.observe.Endpoints, f.Endpoint) })

	for _, f := range membership.Findings(o) {
		switch f.Code {
		case finding.TwoClusters, finding.OtherCluster, finding.HistoriesDiffer:
			return fail.WithHint(fail.Unsafef("%s", f.Text), "%s", f.Remedy)
		}
	}
	return nil
}

// membersFor converts an observation and the removal marks to an [apiserver.Membership].
func membersFor(o *membership.Observation, marks []apiserver.Withdrawal, revision int64) *apiserver.Membership {
	withdrawn := make(map[uint64]bool)
	for _, mark := range marks {
		withdrawn[mark.ID] = true
	}

	out := &apiserver.Membership{ClusterID: o.ClusterID, Revision: revision}
	for _, m := range o.Listed() {
		member := apiserver.Member{
			ID: uint64(m.ID), Name: m.Name, ClientURLs: m.ClientURLs, Learner: m.Learner,
			Healthy: o.Health(m) == membership.Healthy, Withdrawn: withdrawn[uint64(m.ID)],
		}
		if !member.Healthy {
			member.Trouble = Trouble(o, m)
		}
		out.Members = append(out.Members, member)
	}

	return out
}

// Trouble returns why a member is not healthy.
func Trouble(o *membership.Observation, m *membership.Member) string {
	if m.Err != nil {
		return m.Err.Error()
	}
	return string(o.Health(m))
}

// Lock implements [apiserver.Cluster].
func (e *Etcd) Lock(ctx context.Context, h apiserver.Holder, wait func(holder string)) (apiserver.Lock, error) {
	o := membership.LockOptions{Key: lockKey, Endpoints: e.observe.Endpoints, Who: h.Who, Owner: h.Owner, TTL: apiserver.LockTTL}
	return e.client.WaitLock(ctx, o, func(locked *membership.LockedError) {
		wait(fmt.Sprintf("%s, since %s", locked.Who, locked.Since.UTC().Format(time.RFC3339)))
	})
}

package audit

import (
	"context"
	"slices"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
)

// judgeCluster detects an etcd that has bootstrapped a separate cluster. Such an etcd is the cause of the other
// findings on its host.
func judgeCluster(o *observation, r *Result) {
	judgeMembers(o, r)

	if _, missing := o.missing[kubernetes]; !missing && len(o.nodes) == 0 && slices.ContainsFunc(o.clients, client.isKubelet) {
		r.down(advice.Hintf("query each apiserver: %s\nif an apiserver lists no nodes, "+
			"stop the etcd that this apiserver uses: docs/disasters.md", advice.Command("kubectl get nodes --server https://ADDRESS:6443")),
			"Kubernetes has no nodes, although a kubelet is running on this host: an apiserver is using an etcd that does not have your data")
	}
}

// observeOtherMembers observes etcd a second time if Kubernetes has etcd Pods that are not members of the cluster that was
// observed first. Of the two observations, it keeps the one with more members.
//
// The first observation can miss the real cluster in two cases: this host's etcd has bootstrapped a separate cluster, or
// this host's apiserver lists only removed members.
func (o *observation) observeOtherMembers(ctx context.Context, options Options) error {
	var unknown []string
	for _, c := range o.components {
		if value, _ := c.setting("advertise-client-urls"); c.name == etcdName && c.node != o.thisHost.name {
			unknown = append(unknown, slices.DeleteFunc(etcdservers.Split(value), isLoopbackURL)...)
		}
	}
	if o.etcd != nil {
		unknown = slices.DeleteFunc(unknown, func(url string) bool {
			return slices.ContainsFunc(o.etcd.Members, func(m membership.Member) bool { return slices.Contains(m.ClientURLs, url) })
		})
	}

	if options.Etcd == nil || len(unknown) == 0 {
		return nil
	}

	other := observation{at: o.at, thisHost: o.thisHost, nodes: o.nodes}
	options.Endpoints = append(unknown, options.Endpoints...) // the first answer decides which cluster is observed
	if err := other.observeEtcd(ctx, options); err != nil {
		return err
	}

	if o.etcd == nil || len(other.etcd.Members) > len(o.etcd.Members) {
		o.etcd, o.etcdPorts = other.etcd, other.etcdPorts
	}
	return nil
}

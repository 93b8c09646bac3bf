package controlplane

import (
	"context"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/apiserver"
)

// TellOutdated shows the user each running apiserver whose list of etcd servers lacks a voter, and the command that fixes
// the list. If hasNewAddress is set, it also shows the apiservers whose lists are unknown. It skips an apiserver that uses
// only the etcd on its own host, which needs no change. It also skips an apiserver whose list "etcdha apiserver follow"
// keeps up to date.
func (a *Apiservers) TellOutdated(ctx context.Context, o *membership.Observation, hasNewAddress bool) {
	endpoints, err := a.Registry.Endpoints(ctx)
	if err != nil && hasNewAddress {
		a.Tell(advice.Hintf("The kube-apiservers' server lists were not checked: %v", err))
	}

	for _, e := range endpoints {
		var fault string
		switch r := e.Report; {
		case e.Address == "":
		case r != nil && (r.Topology == apiserver.Stacked || r.Followed(a.Now())):
		case r != nil && r.ClusterID == o.ClusterID:
			if missing := missingVoters(r, o); len(missing) > 0 {
				fault = "has an outdated server list that is missing " + strings.Join(missing, ", ")
			}
		case hasNewAddress:
			fault = "has not reported its server list, which may be outdated"
		}

		if fault != "" {
			a.Tell(advice.Hintf("The kube-apiserver of %s %s:", e.Label(), fault))
			a.Tell(advice.Hintf("  %s", a.rewireCommand(&e, endpoints, nil)))
		}
	}
}

func missingVoters(r *apiserver.Report, o *membership.Observation) (names []string) {
	for _, m := range o.Listed() {
		if !m.Learner && !uses(r, m) {
			names = append(names, m.Label())
		}
	}
	return names
}

// uses reports whether the apiserver that wrote report r uses member m. It compares URLs as well as member ids. The report
// may predate the replacement of a member, and the replacement has a new id at the same address.
func uses(r *apiserver.Report, m *membership.Member) bool {
	isListed := func(url string) bool { return apiserver.SameServers(r.Servers, append([]string{url}, r.Servers...)) }
	isStackedOn := func(address string) bool {
		return r.Topology == apiserver.Stacked && slices.Contains(r.Addresses, address)
	}

	return slices.Contains(r.Members, uint64(m.ID)) || slices.ContainsFunc(m.ClientURLs, isListed) ||
		slices.ContainsFunc(etcdclient.Hosts(m.ClientURLs...), isStackedOn)
}

package controlplane_test

import (
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/apiserver"
)

func TestOutdatedListsAreNamed(t *testing.T) {
	o := &membership.Observation{ClusterID: clusterID, Members: []membership.Member{
		{Listed: membership.Listed{ID: 1, Name: "m1"}},
		{Listed: membership.Listed{ID: 2, Name: "m2", ClientURLs: []string{"https://m2:2379"}}},
		{Listed: membership.Listed{ID: 3, Name: "m3", Learner: true}},
	}}
	stacked, replaced := on("stacked", false, 1), on("replaced", false, 1, 9)
	stacked.Topology, replaced.Servers = apiserver.Stacked, []string{"https://m1:2379", "https://m2:2379"}
	r := &registry{apiservers: []apiserver.Endpoint{{Address: "unknown"}, {Report: new(on("stopped", false, 1))}}}
	for _, report := range []apiserver.Report{on("behind", false, 1), on("current", false, 1, 2), on("agent", true, 1), stacked, replaced} {
		r.apiservers = append(r.apiservers, apiserver.Endpoint{Address: report.Host, Report: &report})
	}

	lines := []string{
		"The kube-apiserver of unknown has not reported its server list, which may be outdated:",
		"  etcdha apiserver rewire --from-members  # on unknown",
		"The kube-apiserver of behind has an outdated server list that is missing m2:",
		"  etcdha apiserver rewire --from-members  # on behind",
	}
	for hasNewAddress, want := range map[bool][]string{true: lines, false: lines[2:]} {
		a, told := newApiservers(r)
		a.TellOutdated(t.Context(), o, hasNewAddress)
		if diff := cmp.Diff(want, *told); diff != "" {
			t.Error(diff)
		}
	}
}

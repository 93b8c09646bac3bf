package controlplane_test

import (
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/controlplane"
	"github.com/etcdha/etcdha/membership/membershiptest"
)

func TestApiserversThatUseTooFewMembers(t *testing.T) {
	c := membershiptest.New(t, "m1 leader\nm2\nm3")
	o, err := membership.Observe(t.Context(), c, membership.ObserveOptions{Endpoints: c.Endpoints(), Now: c.Now, Sleep: c.Sleep})
	expect.NoError(t, err)

	using := func(address string, names ...string) apiserver.Endpoint {
		report := &apiserver.Report{Host: address, ClusterID: o.ClusterID}
		for _, name := range names {
			report.Members = append(report.Members, uint64(c.ID(name)))
		}
		return apiserver.Endpoint{Address: address, Report: report}
	}

	for name, c := range map[string]struct {
		apiservers []apiserver.Endpoint
		findings   int
	}{
		"one member":           {[]apiserver.Endpoint{using("a", "m1"), using("b", "m1")}, 1},
		"the other is stopped": {[]apiserver.Endpoint{using("a", "m1"), using("", "m2")}, 1},
		"two members":          {[]apiserver.Endpoint{using("a", "m1", "m2")}, 0},
		"stacked":              {[]apiserver.Endpoint{using("a", "m1"), using("b", "m2")}, 0},
		"a list is unknown":    {[]apiserver.Endpoint{using("a", "m1"), {Address: "b"}}, 0},
		"without Kubernetes":   {nil, 0},
	} {
		if found := controlplane.FindUnused(t.Context(), &registry{apiservers: c.apiservers}, o, nil); len(found) != c.findings {
			t.Errorf("%s: %+v", name, found)
		}
	}
}

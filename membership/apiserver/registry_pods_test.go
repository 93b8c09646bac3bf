package apiserver

import (
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

// The pod of a stacked apiserver shows that it uses only the member of its own host. So the removal of another member does not
// wait for it, even if etcdha has never run on that host.
func TestPodShowsTheServers(t *testing.T) {
	members := &Membership{ClusterID: 0xc1, Members: []Member{
		{ID: 1, Name: "cp1", ClientURLs: []string{"https://192.0.2.10:2379"}},
		{ID: 2, Name: "cp2", ClientURLs: []string{"https://192.0.2.11:2379"}},
		{ID: 3, Name: "cp3", ClientURLs: []string{"https://192.0.2.12:2379"}},
	}}
	pod := string(stored(t, "pod.pb"))
	list := func(servers string) string { // of the same length, since protobuf has lengths
		const stacked = "https://127.0.0.1:2379"
		return strings.Replace(pod, stacked, servers+strings.Repeat(",", len(stacked)-len(servers)), 1)
	}
	for name, c := range map[string]struct {
		value string
		want  []uint64 // nil: nothing is known
	}{
		"its own member":         {pod, []uint64{1}},
		"the member of another":  {strings.Replace(pod, "https://127.0.0.1:2379", "https://192.0.2.12:237", 1), nil}, // no member has this URL
		"a name, perhaps of all": {list("https://etcd:2379"), nil},
		"encrypted at rest":      {"k8s:enc:aescbc:v1:key1:\x01", nil},
		"half of it":             {pod[:len(pod)/2], nil},
	} {
		r, port := podReport(&mvccpb.KeyValue{Value: []byte(c.value)}, members)
		if (r == nil) != (c.want == nil) {
			t.Errorf("%s: got the report %+v, want the members %v", name, r, c.want)
			continue
		}
		if r == nil {
			continue
		}
		expect.Equal(t, name+": members", r.Members, c.want)
		expect.Equal(t, name+": port", port, "6443")
		e := []Endpoint{{Address: "192.0.2.10", Report: r}}
		for id, waits := range map[uint64]int{1: 1, 3: 0} {
			if got := Unconfirmed(e, 0xc1, Withdrawal{ID: id, Revision: 4711}, nil); len(got) != waits || e[0].Label() != "cp1 (192.0.2.10)" {
				t.Errorf("%s: the removal of %d waits for %+v", name, id, got)
			}
		}
	}
}

// An apiserver without a report gets one from its pod. Two apiservers can share an address, so its port has to match, too.
func TestRegistryReadsPods(t *testing.T) {
	e := startEtcd(t, "one")
	r := NewRegistry(ways{e.endpoint: e}.conn, []string{e.endpoint}, "")
	put(t, e, "/registry/"+leasesPrefix+"192.0.2.10", "")
	put(t, e, "/registry/"+podsPrefix+"cp1", string(stored(t, "pod.pb")))

	found, err := r.Endpoints(t.Context())
	expect.NoError(t, err)
	if len(found) != 1 || found[0].Report == nil {
		t.Fatalf("got the endpoints %+v, want one, with a report", found)
	}
	expect.Equal(t, "host", found[0].Report.Host, "cp1")
	expect.Equal(t, "topology", found[0].Report.Topology, Stacked)
	expect.Equal(t, "number of members", len(found[0].Report.Members), 1)

	put(t, e, "/registry/"+endpointsKey, string(stored(t, "endpoints.pb")))
	if found, err = r.Endpoints(t.Context()); err != nil {
		t.Errorf("on another port: %+v, %v", found, err)
	} else if diff := cmp.Diff([]Endpoint{{Address: "192.0.2.10", Port: 47581}}, found, cmp.AllowUnexported(Endpoint{})); diff != "" {
		t.Errorf("endpoints on another port (-want +got):\n%s", diff)
	}
}

func TestPodOfADeletedNodeNamesNoHost(t *testing.T) {
	e := startEtcd(t, "one")
	r := NewRegistry(ways{e.endpoint: e}.conn, []string{e.endpoint}, "")
	put(t, e, "/registry/"+podsPrefix+"cp1", string(stored(t, "pod.pb")))
	put(t, e, "/registry/minions/cp10", "")
	if hosts := r.PodHosts(t.Context()); len(hosts) > 0 {
		t.Errorf("without the Node: %v", hosts)
	}
	put(t, e, "/registry/minions/cp1", "")
	if hosts := r.PodHosts(t.Context()); !slices.Equal(hosts, []string{"192.0.2.10"}) {
		t.Errorf("with the Node: %v", hosts)
	}
}

// A pod also counts if the last report is of the cluster before a restore, or if somebody has once rewired the apiserver by
// hand and the list is still the same. The topology is that of the report.
func TestPodCountsBesideAReport(t *testing.T) {
	e := startEtcd(t, "one")
	r := NewRegistry(ways{e.endpoint: e}.conn, []string{e.endpoint}, "")
	put(t, e, "/registry/"+leasesPrefix+"192.0.2.10", "")
	put(t, e, "/registry/"+podsPrefix+"cp1", string(stored(t, "pod.pb")))

	found, err := r.Endpoints(t.Context())
	expect.NoError(t, err)
	if len(found) != 1 || found[0].Report == nil {
		t.Fatalf("got the endpoints %+v, want one, with a report", found)
	}
	here, own := found[0].Report.ClusterID, found[0].Report.Members[0]

	for name, c := range map[string]struct {
		cluster uint64
		agent   bool
		server  string
		counts  bool
	}{
		"of the cluster before a restore":      {here + 1, true, "https://192.0.2.99:2379", true},
		"by hand":                              {here, false, "https://127.0.0.1:2379", true},
		"by hand, and the list is changed":     {here, false, "https://192.0.2.99:2379", false},
		"by an agent, which will report again": {here, true, "https://127.0.0.1:2379", false},
	} {
		last := Report{
			Host:      "cp1",
			Addresses: []string{"192.0.2.10"},
			File:      "/a.yaml",
			Topology:  External,
			Servers:   []string{c.server},
			ClusterID: c.cluster,
			Members:   []uint64{own},
			Agent:     c.agent,
		}
		if err := r.Report(t.Context(), last); err != nil {
			t.Fatal(err)
		}

		found, err := r.Endpoints(t.Context())
		if err != nil || len(found) != 1 {
			t.Fatalf("%s: got the endpoints %+v and the error %v, want one endpoint", name, found, err)
		}
		if got := found[0].Report.Topology; got != External {
			t.Fatalf("%s: got the topology %v, want %v", name, got, External)
		}
		for id, confirmed := range map[uint64]bool{own: false, own + 1: c.counts} {
			if got := Unconfirmed(found, here, Withdrawal{ID: id, Revision: 4711}, nil); (len(got) == 0) != confirmed {
				t.Errorf("%s: the removal of %x waits for %+v", name, id, got)
			}
		}
	}
}

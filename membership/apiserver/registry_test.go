package apiserver

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/etcd/api/v3/mvccpb"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestUnconfirmed(t *testing.T) {
	mark := Withdrawal{ID: 0xa3, Name: "m3", Revision: 100}
	const cluster = 0xc1
	report := func(change func(*Report)) *Report {
		r := &Report{
			Host:      "cp-1",
			Addresses: []string{"192.0.2.21", "2001:db8::21"},
			ClusterID: cluster,
			Members:   []uint64{0xa1, 0xa2},
			Revision:  101,
		}
		if change != nil {
			change(r)
		}
		return r
	}

	for name, c := range map[string]struct {
		report  *Report
		excused []string
		want    bool // the host is unconfirmed
	}{
		"it was seen without the member": {report: report(nil)},
		"nobody has reported":            {want: true},
		"it had not seen the mark":       {report: report(func(r *Report) { r.Revision = 99 }), want: true},
		"it had just seen the mark":      {report: report(func(r *Report) { r.Revision = 100 })},
		"it reported of another cluster": {report: report(func(r *Report) { r.ClusterID = 0xc2 }), want: true},
		"its list still has the member":  {report: report(func(r *Report) { r.Members = append(r.Members, 0xa3) }), want: true},
		"its list has nothing else": {
			report: report(func(r *Report) { r.Topology, r.Members = Stacked, []uint64{0xa3} }),
			want:   true,
		},
		"excused by its address":                 {excused: []string{"cp-9", "192.0.2.21"}},
		"excused by its name":                    {report: report(func(r *Report) { r.Revision = 99 }), excused: []string{"CP-1"}},
		"excused by another address of its host": {report: report(func(r *Report) { r.Revision = 99 }), excused: []string{"2001:DB8:0::21"}},
		"another host is excused": {
			report:  report(func(r *Report) { r.Revision = 99 }),
			excused: []string{"cp-2", "192.0.2.22", ""},
			want:    true,
		},
		"a name is no beginning of another": {
			report:  report(func(r *Report) { r.Revision = 99 }),
			excused: []string{"cp", "192.0.2.2"},
			want:    true,
		},
		"nobody has reported, another is excused": {excused: []string{"cp-1"}, want: true},
		"its report names no members":             {report: report(func(r *Report) { r.Members = nil }), want: true},
	} {
		e := Endpoint{Address: "192.0.2.21", Port: 6443, Report: c.report}
		got := Unconfirmed([]Endpoint{e}, cluster, mark, c.excused)
		var want []Endpoint
		if c.want {
			want = []Endpoint{e}
		}
		expect.Equal(t, name, got, want)
	}

	// An apiserver that is not in default/kubernetes is restarting, or its host is down.
	gone := Endpoint{Report: report(func(r *Report) { r.Revision = 99 })}
	here := Endpoint{Address: "192.0.2.22", Report: report(func(r *Report) { r.Host = "cp-2" })}
	if got := Unconfirmed([]Endpoint{here, gone}, cluster, mark, nil); len(got) != 1 || got[0].Label() != "cp-1" {
		t.Errorf("of two: %+v", got)
	}
	if got := Unconfirmed(nil, cluster, mark, nil); len(got) != 0 {
		t.Errorf("without apiservers: %+v", got)
	}
}

func TestEndpointLabelAndHostPort(t *testing.T) {
	for _, c := range []struct {
		endpoint Endpoint
		label    string
		hostPort string
	}{
		{Endpoint{Address: "192.0.2.21", Port: 6443}, "192.0.2.21", "192.0.2.21:6443"},
		{Endpoint{Address: "2001:db8::21", Port: 6443, Report: &Report{Host: "cp-1"}}, "cp-1 (2001:db8::21)", "[2001:db8::21]:6443"},
		{Endpoint{Report: &Report{Host: "cp-1"}}, "cp-1", ":0"},
		{Endpoint{Address: "192.0.2.21", Port: 1, Report: &Report{Host: "192.0.2.21"}}, "192.0.2.21", "192.0.2.21:1"},
	} {
		if c.endpoint.Label() != c.label || c.endpoint.HostPort() != c.hostPort {
			t.Errorf("%+v is called %q, at %q", c.endpoint, c.endpoint.Label(), c.endpoint.HostPort())
		}
	}
}

// stored reads an object as kube-apiserver 1.36.3 has stored it; see testdata/registry/README.
func stored(t testing.TB, name string) []byte {
	t.Helper()
	data, err := os.ReadFile(filepath.Join("testdata/registry", name))
	if err != nil {
		t.Fatal(err)
	}
	return data
}

func TestDecodeEndpoints(t *testing.T) {
	for name, want := range map[string][]Endpoint{
		"endpoints.pb":     {{Address: "192.0.2.10", Port: 47581}},
		"endpoints.json":   {{Address: "192.0.2.10", Port: 46169}},
		"masterlease.pb":   {{Address: "192.0.2.10"}},
		"masterlease.json": {{Address: "192.0.2.10"}},
	} {
		got, err := decodeEndpoints(stored(t, name))
		if err != nil {
			t.Errorf("%s: %+v, %v", name, got, err)
		} else if diff := cmp.Diff(want, got, cmp.AllowUnexported(Endpoint{})); diff != "" {
			t.Errorf("%s: endpoints (-want +got):\n%s", name, diff)
		}
	}

	// Several subsets, and an address that is not ready, which still uses etcd.
	const json = `{"kind":"Endpoints","subsets":[
		{"addresses":[{"ip":"10.0.0.1"},{"ip":"10.0.0.2"}],"ports":[{"name":"https","port":6443}]},
		{"notReadyAddresses":[{"ip":"10.0.0.3"}],"ports":[{"name":"https","port":6444}]}]}`
	want := []Endpoint{{Address: "10.0.0.1", Port: 6443}, {Address: "10.0.0.2", Port: 6443}, {Address: "10.0.0.3", Port: 6444}}
	if got, err := decodeEndpoints([]byte(json)); err != nil {
		t.Errorf("JSON: %+v, %v", got, err)
	} else if diff := cmp.Diff(want, got, cmp.AllowUnexported(Endpoint{})); diff != "" {
		t.Errorf("endpoints from JSON (-want +got):\n%s", diff)
	}
	if got, err := decodeEndpoints(inProtobuf(t, json)); err != nil {
		t.Errorf("protobuf: %+v, %v", got, err)
	} else if diff := cmp.Diff(want, got, cmp.AllowUnexported(Endpoint{})); diff != "" {
		t.Errorf("endpoints from protobuf (-want +got):\n%s", diff)
	}
}

func TestEndpointsThatCannotBeRead(t *testing.T) {
	whole := stored(t, "endpoints.pb")
	for name, value := range map[string]string{
		"encrypted":       "k8s:enc:aescbc:v1:key1:\x01\x02",
		"CBOR":            "\xd9\xd9\xf7\xa0",
		"half":            string(whole[:len(whole)/2]),
		"no object":       "k8s\x00",
		"half, JSON":      `{"subsets":[`,
		"empty":           "",
		"a field too far": "k8s\x00\x12\xff\xff\xff\xff\x0f",
	} {
		_, err := registeredEndpoints([]*mvccpb.KeyValue{{Key: []byte(endpointsKey), Value: []byte(value)}}, nil)
		if !errors.Is(err, fail.ErrUnsafe) || !strings.Contains(err.Error(), endpointsKey) {
			t.Errorf("%s: %v", name, err)
		}
		// The keys of the leases are never encrypted.
		got, err := registeredEndpoints([]*mvccpb.KeyValue{{Key: []byte(endpointsKey), Value: []byte(value)}},
			[]*mvccpb.KeyValue{{Key: []byte("/registry/masterleases/192.0.2.10"), Value: []byte("k8s:enc:")}})
		if want := []Endpoint{{Address: "192.0.2.10"}}; err != nil {
			t.Errorf("%s, with a lease: %+v, %v", name, got, err)
		} else if diff := cmp.Diff(want, got, cmp.AllowUnexported(Endpoint{})); diff != "" {
			t.Errorf("%s: endpoints with a lease (-want +got):\n%s", name, diff)
		}
	}
}

// The leases come first: an apiserver that has just started has a lease, and is not in the endpoints yet.
func TestApiserversWithLease(t *testing.T) {
	lease := func(address string) *mvccpb.KeyValue { return &mvccpb.KeyValue{Key: []byte(leasesPrefix + address)} }
	got, err := registeredEndpoints([]*mvccpb.KeyValue{{Key: []byte(endpointsKey), Value: stored(t, "endpoints.pb")}},
		[]*mvccpb.KeyValue{lease("192.0.2.10"), lease("192.0.2.11"), lease("2001:db8::1")})
	want := []Endpoint{{Address: "192.0.2.10", Port: 47581}, {Address: "192.0.2.11", Port: 47581}, {Address: "2001:db8::1", Port: 47581}}
	if err != nil {
		t.Errorf("%+v, %v", got, err)
	} else if diff := cmp.Diff(want, got, cmp.AllowUnexported(Endpoint{})); diff != "" {
		t.Errorf("endpoints (-want +got):\n%s", diff)
	}

	// Two apiservers share an address, so the holder of the lease is ambiguous.
	shared := `{"kind":"Endpoints","subsets":[{"addresses":[{"ip":"10.0.0.1"}],` +
		`"ports":[{"port":6443}]},{"addresses":[{"ip":"10.0.0.1"}],"ports":[{"port":6444}]}]}`
	got, err = registeredEndpoints([]*mvccpb.KeyValue{{Key: []byte(endpointsKey), Value: []byte(shared)}},
		[]*mvccpb.KeyValue{lease("10.0.0.1")})
	if want := []Endpoint{{Address: "10.0.0.1", Port: 6443}, {Address: "10.0.0.1", Port: 6444}}; err != nil {
		t.Errorf("%+v, %v", got, err)
	} else if diff := cmp.Diff(want, got, cmp.AllowUnexported(Endpoint{})); diff != "" {
		t.Errorf("endpoints (-want +got):\n%s", diff)
	}
}

// Any stored bytes are decoded or refused.
func FuzzDecodeEndpoints(f *testing.F) {
	for _, name := range []string{"endpoints.pb", "endpoints.json", "masterlease.pb", "masterlease.json"} {
		f.Add(stored(f, name))
	}
	f.Add(inProtobuf(f, `{"subsets":[{"notReadyAddresses":[{"ip":"10.0.0.3"}],"ports":[{"port":6443}]}]}`))
	f.Fuzz(func(t *testing.T, value []byte) {
		got, err := decodeEndpoints(value)
		if err != nil && got != nil {
			t.Errorf("endpoints %+v and the error %v", got, err)
		}
		for _, e := range got {
			if e.Port < 0 || e.Port > 65535 {
				t.Errorf("port %d", e.Port)
			}
		}
	})
}

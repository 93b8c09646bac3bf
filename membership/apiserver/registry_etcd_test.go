package apiserver

import (
	"errors"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

var morning = time.Date(2026, 11, 21, 3, 0, 0, 0, time.UTC)

// Marks and reports in a real etcd with the stored objects of a real kube-apiserver.
func TestRegistry(t *testing.T) {
	e := startEtcd(t, "one")
	r := NewRegistry(ways{e.endpoint: e}.conn, []string{"http://127.0.0.1:1", e.endpoint}, "")
	if found, err := r.Endpoints(t.Context()); err != nil || len(found) != 0 {
		t.Errorf("without Kubernetes: %+v, %v", found, err)
	}
	marks, revision, err := r.Withdrawals(t.Context())
	expect.ErrorIs(t, err, nil)
	expect.Equal(t, "marks at first", marks, nil)
	if revision == 0 {
		t.Error("got the revision 0, want that of the cluster")
	}
	put(t, e, "/registry/"+endpointsKey, string(stored(t, "endpoints.pb")))
	put(t, e, "/registry/"+leasesPrefix+"192.0.2.10", string(stored(t, "masterlease.pb")))
	if found, err := r.Endpoints(t.Context()); err != nil {
		t.Errorf("with Kubernetes: %+v, %v", found, err)
	} else if diff := cmp.Diff([]Endpoint{{Address: "192.0.2.10", Port: 47581}}, found, cmp.AllowUnexported(Endpoint{})); diff != "" {
		t.Errorf("endpoints with Kubernetes (-want +got):\n%s", diff)
	}

	m3 := Withdrawal{ID: 0x133fa8dea51b8a15, Name: "m3", Who: "ops@cp-1", Since: morning}
	if err := r.Withdraw(t.Context(), m3, Withdrawal{ID: 7, Name: "m4", Since: morning}); err != nil {
		t.Fatal(err)
	}
	if value := get(t, e, "etcdha/withdrawn/133fa8dea51b8a15"); value != `{"name":"m3","who":"ops@cp-1","since":"2026-11-21T03:00:00Z"}` {
		t.Errorf("the mark is %s", value)
	}
	put(t, e, "etcdha/withdrawn/8", "not JSON") // an invalid value still marks the member
	put(t, e, "etcdha/withdrawn/m9", "{}")      // ignored, because m9 is not an id
	marks, revision, err = r.Withdrawals(t.Context())
	expect.NoError(t, err)
	if len(marks) != 3 {
		t.Fatalf("got the marks %+v, want 3", marks)
	}
	if marks[2].ID != 8 {
		t.Fatalf("got the marks %+v, want the id 8 last", marks)
	}
	m3.Revision = marks[0].Revision
	if m3.Revision == 0 || m3.Revision >= revision {
		t.Errorf("got the first mark at revision %d, want one above 0 and below %d", m3.Revision, revision)
	}
	expect.Equal(t, "revision of the second mark", marks[1].Revision, m3.Revision)
	if !reflect.DeepEqual(marks[0], m3) {
		t.Errorf("first mark (-want +got):\n%s", cmp.Diff(m3, marks[0]))
	}

	report := Report{
		Host:      "cp-1",
		Addresses: []string{"192.0.2.10"},
		File:      "/etc/kubernetes/manifests/kube-apiserver.yaml",
		Topology:  External,
		Servers:   []string{"https://192.0.2.1:2379"},
		ClusterID: clusterID(t, e),
		Members:   []uint64{0xa1, 1<<64 - 1},
		Agent:     true,
		At:        morning,
		Revision:  revision,
	}
	if err := r.Report(t.Context(), report); err != nil {
		t.Fatal(err)
	}
	found, err := r.Endpoints(t.Context())
	expect.NoError(t, err)
	if len(found) != 1 || found[0].Report == nil {
		t.Fatalf("got the endpoints %+v, want one, with a report", found)
	}
	if !reflect.DeepEqual(*found[0].Report, report) {
		t.Errorf("report (-want +got):\n%s", cmp.Diff(report, *found[0].Report))
	}
	if left := Unconfirmed(found, report.ClusterID, m3, nil); len(left) != 0 {
		t.Errorf("not confirmed: %+v", left)
	}
	// After a new mark, a new confirmation is needed.
	if err := r.Withdraw(t.Context(), m3); err != nil {
		t.Fatal(err)
	}
	if marks, _, err = r.Withdrawals(t.Context()); err != nil || len(Unconfirmed(found, report.ClusterID, marks[0], nil)) != 1 {
		t.Errorf("after a new mark: %+v, %v", marks, err)
	}
	if err := r.Readmit(t.Context(), m3.ID, 7, 8, 9); err != nil {
		t.Fatal(err)
	}
	if marks, _, err = r.Withdrawals(t.Context()); err != nil || len(marks) != 0 {
		t.Errorf("in the end: %+v, %v", marks, err)
	}
}

// Forget deletes only the given report.
func TestRegistryForgets(t *testing.T) {
	e := startEtcd(t, "one")
	r := NewRegistry(ways{e.endpoint: e}.conn, []string{e.endpoint}, "")
	id := clusterID(t, e)
	for _, host := range []string{"cp-1", "cp-2"} {
		if err := r.Report(t.Context(), Report{Host: host, File: "/a.yaml", ClusterID: id, Members: []uint64{1}}); err != nil {
			t.Fatal(err)
		}
	}
	if err := r.Forget(t.Context(), Report{Host: "cp-1", File: "/a.yaml"}); err != nil {
		t.Fatal(err)
	}
	found, err := r.Endpoints(t.Context())
	expect.NoError(t, err)
	if len(found) != 1 {
		t.Fatalf("got the endpoints %+v, want 1", found)
	}
	expect.Equal(t, "remaining endpoint", found[0].Label(), "cp-2")
}

// Several Kubernetes clusters can share an etcd, each with its own prefix.
func TestRegistryReadsBelowThePrefix(t *testing.T) {
	e := startEtcd(t, "one")
	put(t, e, "/registry/"+leasesPrefix+"192.0.2.10", "")
	put(t, e, "/second/"+leasesPrefix+"192.0.2.20", "")
	for prefix, want := range map[string][]Endpoint{
		"": {{Address: "192.0.2.10"}}, "/registry": {{Address: "192.0.2.10"}},
		"/second": {{Address: "192.0.2.20"}}, "second/": {{Address: "192.0.2.20"}}, "/third": nil,
	} {
		r := NewRegistry(ways{e.endpoint: e}.conn, []string{e.endpoint}, prefix)
		found, err := r.Endpoints(t.Context())
		if err != nil {
			t.Errorf("%q: %+v, %v", prefix, found, err)
		} else if diff := cmp.Diff(want, found, cmp.AllowUnexported(Endpoint{})); diff != "" {
			t.Errorf("%s: endpoints (-want +got):\n%s", prefix, diff)
		}
		if kept, err := r.Kubernetes(t.Context()); err != nil || kept != (want != nil) {
			t.Errorf("%q: Kubernetes is kept there: %v, %v", prefix, kept, err)
		}
	}
}

func clusterID(t *testing.T, e *etcd) uint64 {
	t.Helper()
	members, err := e.client.MemberList(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return members.Header.ClusterId
}

func put(t *testing.T, e *etcd, key, value string) {
	t.Helper()
	if _, err := e.client.Put(t.Context(), key, value); err != nil {
		t.Fatal(err)
	}
}

func get(t *testing.T, e *etcd, key string) string {
	t.Helper()
	r, err := e.client.Get(t.Context(), key)
	if err != nil || len(r.Kvs) != 1 {
		t.Fatalf("%s: %v, %v", key, r, err)
	}
	return string(r.Kvs[0].Value)
}

// A removal may begin at the endpoint of the removed member. The mark is then deleted through another member.
func TestRegistryFindsOtherMembers(t *testing.T) {
	e := startEtcd(t, "one")
	other := *e
	w := ways{"http://localhost:2379": &other} // all members are on this host
	r := NewRegistry(w.conn, []string{"http://localhost:2379"}, "")
	if err := r.Withdraw(t.Context(), Withdrawal{ID: 7, Name: "m1"}); err != nil {
		t.Fatal(err)
	}
	members, err := e.client.MemberList(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	other.closed = true
	if err := r.Readmit(t.Context(), 7); !errors.Is(err, errClosed) {
		t.Errorf("without a member: %v", err)
	}

	w[members.Members[0].ClientURLs[0]] = e // the URL that the member advertises
	if err := r.Readmit(t.Context(), 7); err != nil {
		t.Errorf("through another member: %v", err)
	}
	if marks, _, err := r.Withdrawals(t.Context()); err != nil || len(marks) != 0 {
		t.Errorf("%+v, %v", marks, err)
	}
}

// Nothing is written to an endpoint of another cluster.
func TestRegistryKeepsToOneCluster(t *testing.T) {
	one, two := startEtcd(t, "one"), startEtcd(t, "two")
	r := NewRegistry(ways{one.endpoint: one, two.endpoint: two}.conn, []string{one.endpoint, two.endpoint}, "")
	if _, _, err := r.Withdrawals(t.Context()); err != nil {
		t.Fatal(err)
	}
	one.closed = true
	err := r.Withdraw(t.Context(), Withdrawal{ID: 7, Name: "m1"})
	expect.ErrorIs(t, err, errClosed)
	expect.Contains(t, err, two.endpoint+" belongs to cluster ")
	if r, err := two.client.Get(t.Context(), "etcdha/withdrawn/7"); err != nil || r.Count != 0 {
		t.Errorf("the other cluster has %v, %v", r, err)
	}
}

func TestRegistryInAnAlarm(t *testing.T) {
	e := startEtcd(t, "one")
	r := NewRegistry(ways{e.endpoint: e}.conn, []string{e.endpoint}, "")
	if err := r.Withdraw(t.Context(), Withdrawal{ID: 7, Name: "m1"}); err != nil {
		t.Fatal(err)
	}

	if _, err := pb.NewMaintenanceClient(e.client.ActiveConnection()).Alarm(t.Context(), &pb.AlarmRequest{
		Action: pb.AlarmRequest_ACTIVATE, Alarm: pb.AlarmType_NOSPACE}); err != nil {
		t.Fatal(err)
	}

	if err := r.Withdraw(t.Context(), Withdrawal{ID: 8, Name: "m2"}); !errors.Is(err, ErrAlarmed) {
		t.Errorf("a mark: %v", err)
	}
	if marks, _, err := r.Withdrawals(t.Context()); err != nil || len(marks) != 1 {
		t.Errorf("read the marks: %+v, %v", marks, err)
	}
	if err := r.Readmit(t.Context(), 7); err != nil {
		t.Errorf("delete a mark: %v", err)
	}
}

func TestInvalidReports(t *testing.T) {
	e := startEtcd(t, "one")
	r := NewRegistry(ways{e.endpoint: e}.conn, []string{e.endpoint}, "")
	for host, file := range map[string]string{"": "/a", "a/b": "/a", "a": "b"} {
		if err := r.Report(t.Context(), Report{Host: host, File: file}); !errors.Is(err, fail.ErrUsage) {
			t.Errorf("host %q, file %q: %v", host, file, err)
		}
	}
	put(t, e, "etcdha/apiserver/cp-1", "not JSON")
	if _, err := r.Endpoints(t.Context()); err == nil || !strings.HasPrefix(err.Error(), "read etcdha/apiserver/cp-1: ") {
		t.Errorf("an unreadable report: %v", err)
	}
}

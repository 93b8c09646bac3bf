package controlplane_test

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/apiserver"
	"github.com/etcdha/etcdha/membership/controlplane"
	"github.com/etcdha/etcdha/membership/quorum"
)

const clusterID = 77

var (
	began = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)
	m3    = membership.Listed{ID: 3, Name: "m3"}
)

// registry is an [apiserver.Registry] in memory.
type registry struct {
	revision   int64
	marks      []apiserver.Withdrawal
	apiservers []apiserver.Endpoint
	kubernetes bool
	alarmed    error // of writes
}

func (r *registry) Withdraw(_ context.Context, marks ...apiserver.Withdrawal) error {
	if r.alarmed != nil {
		return r.alarmed
	}
	r.revision++
	for _, m := range marks {
		_ = r.Readmit(context.Background(), m.ID)
		m.Revision = r.revision
		r.marks = append(r.marks, m)
	}
	return nil
}

func (r *registry) Readmit(_ context.Context, ids ...uint64) error {
	r.marks = slices.DeleteFunc(r.marks, func(m apiserver.Withdrawal) bool { return slices.Contains(ids, m.ID) })
	return nil
}

func (r *registry) Withdrawals(context.Context) ([]apiserver.Withdrawal, int64, error) {
	return slices.Clone(r.marks), r.revision, nil
}

func (r *registry) Report(_ context.Context, report apiserver.Report) error {
	_ = r.Forget(context.Background(), report)
	r.apiservers = append(r.apiservers, apiserver.Endpoint{Report: &report})
	return nil
}

func (r *registry) Forget(_ context.Context, report apiserver.Report) error {
	r.apiservers = slices.DeleteFunc(r.apiservers, func(e apiserver.Endpoint) bool {
		return e.Report != nil && e.Report.Host == report.Host && e.Report.File == report.File
	})
	return nil
}

func (r *registry) Endpoints(context.Context) ([]apiserver.Endpoint, error) {
	return slices.Clone(r.apiservers), nil
}

func (r *registry) Kubernetes(context.Context) (bool, error) { return r.kubernetes, nil }

// on returns the report of a host whose apiserver uses these members.
func on(host string, agent bool, members ...uint64) apiserver.Report {
	return apiserver.Report{
		Host: host, File: "/etc/kubernetes/manifests/kube-apiserver.yaml", Topology: apiserver.External,
		ClusterID: clusterID, Members: members, Agent: agent, At: began,
	}
}

func newApiservers(r *registry, excused ...string) (*controlplane.Apiservers, *[]string) {
	var told []string
	return controlplane.NewApiservers(controlplane.Options{
		Registry: r, Excused: excused, Who: "alice", Now: func() time.Time { return began },
		Tell: func(line advice.Hint) { told = append(told, line.Text) },
	}), &told
}

// A removal waits until every apiserver has reported that it does not use the member, and says what to run
// on hosts without an agent.
func TestRemovalWaitsForApiservers(t *testing.T) {
	r := &registry{}
	late := on("cp-4", true, 1, 3)
	late.At = began.Add(-24 * time.Hour)
	stacked := on("cp-5", true, 3)
	stacked.Topology = apiserver.Stacked
	for _, report := range []apiserver.Report{on("cp-1", true, 1, 3), on("cp-2", false, 1, 3), late, stacked} {
		_ = r.Report(t.Context(), report)
	}
	r.apiservers = append(r.apiservers, apiserver.Endpoint{Address: "192.0.2.3", Port: 6443})
	a, _ := newApiservers(r)

	foreseen, err := a.Foresee(t.Context(), clusterID, []membership.Listed{m3})
	if err != nil || len(r.marks) > 0 {
		t.Fatalf("marks %v, %v", r.marks, err)
	}
	used, ok := errors.AsType[*membership.StillUsed](a.Withdraw(t.Context(), clusterID, []membership.Listed{m3}))
	if !ok {
		t.Fatalf("waits for %+v, and foresaw %+v", used, foreseen)
	} else if diff := cmp.Diff(foreseen, used); diff != "" {
		t.Fatalf("hosts that are awaited and foreseen (-want +got):\n%s", diff)
	}
	if want := []string{"cp-1", "cp-2", "cp-4", "cp-5", "192.0.2.3"}; !slices.Equal(used.Hosts, want) ||
		!slices.Equal(used.Members, []string{"m3"}) {
		t.Errorf("%+v", used)
	}
	want := []advice.Command{
		"etcdha apiserver rewire --from-members  # on cp-2",
		"etcdha apiserver rewire --from-members  # on cp-4, whose agent has not reported since 2026-02-28T12:00:00Z",
		"etcdha apiserver rewire --topology external  # on cp-5; or, if that apiserver is being removed too, " +
			"repeat this command with --unconfirmed cp-5",
		"etcdha apiserver rewire --from-members  # on 192.0.2.3",
	}
	if diff := cmp.Diff(want, used.Type); diff != "" {
		t.Errorf("lines to run (-want +got):\n%s", diff)
	}

	r.apiservers = nil
	for i := range 5 {
		report := on(fmt.Sprintf("cp-%d", i+1), true, 1)
		report.Revision = r.revision
		_ = r.Report(t.Context(), report)
	}
	if err := a.Withdraw(t.Context(), clusterID, []membership.Listed{m3}); err != nil {
		t.Errorf("all have confirmed: %v", err)
	}
	_ = r.Withdraw(t.Context(), apiserver.Withdrawal{ID: 2, Who: "bob"})
	expect.ErrorIs(t, a.Readmit(t.Context(), []quorum.ID{2, 3}), nil)
	if len(r.marks) != 1 || r.marks[0].Who != "bob" {
		t.Errorf("got the marks %+v, want only that of bob", r.marks)
	}
}

// A mark of a run that was just killed still counts. An older one is replaced, because apiservers may use the
// member again since then.
func TestMarkOfAKilledRunCountsOnlyIfRecent(t *testing.T) {
	for age, kept := range map[time.Duration]bool{time.Minute: true, time.Hour: false} {
		r := &registry{}
		_ = r.Withdraw(t.Context(), apiserver.Withdrawal{ID: 3, Who: "killed", Since: began.Add(-age)})
		confirmed := on("cp-1", true, 1)
		confirmed.Revision = r.revision
		_ = r.Report(t.Context(), confirmed)
		a, _ := newApiservers(r)
		if err := a.Withdraw(t.Context(), clusterID, []membership.Listed{m3}); (err == nil) != kept || (r.marks[0].Who == "killed") != kept {
			t.Errorf("after %s: %v, %+v", age, err, r.marks)
		}
	}
}

// The operator can excuse the host of an apiserver. If it has left for good, its report is deleted.
func TestExcusedHosts(t *testing.T) {
	r := &registry{}
	_ = r.Report(t.Context(), on("cp-1", true, 3))
	mistyped, _ := newApiservers(r, "cp-11")
	err := mistyped.CheckExcused(t.Context())
	if !errors.Is(err, fail.ErrUsage) || fail.Hint(err).Text != "the known kube-apiservers are cp-1" {
		t.Errorf("%v, hint %q", err, fail.Hint(err))
	}
	a, _ := newApiservers(r, "cp-1")
	if err := errors.Join(a.CheckExcused(t.Context()), a.Withdraw(t.Context(), clusterID, []membership.Listed{m3})); err != nil {
		t.Error(err)
	}
	if a.Forget(t.Context()); len(r.apiservers) > 0 {
		t.Errorf("left: %+v", r.apiservers)
	}
}

func TestAnEtcdWithoutApiservers(t *testing.T) {
	r := &registry{kubernetes: true}
	a, told := newApiservers(r)
	for range 2 {
		if err := a.Withdraw(t.Context(), clusterID, []membership.Listed{m3}); err != nil || len(r.marks) > 0 {
			t.Errorf("%v, marks %+v", err, r.marks)
		}
	}
	if len(*told) != 1 || !strings.Contains((*told)[0], "no kube-apiserver was found") {
		t.Errorf("told %q", *told)
	}
}

// An alarm forbids marks. Package membership knows what that means for its steps.
func TestWithdrawFailsDuringAnAlarm(t *testing.T) {
	r := &registry{alarmed: apiserver.ErrAlarmed}
	_ = r.Report(t.Context(), on("cp-1", true, 1, 3))
	a, _ := newApiservers(r)
	if err := a.Withdraw(t.Context(), clusterID, []membership.Listed{m3}); !errors.Is(err, membership.ErrAlarmed) {
		t.Error(err)
	}
}

func TestFindWithdrawn(t *testing.T) {
	r := &registry{}
	_ = r.Withdraw(t.Context(), apiserver.Withdrawal{ID: 3, Who: "alice", Since: began}, apiserver.Withdrawal{ID: 9, Who: "bob"})
	o := &membership.Observation{HasQuorum: true, Members: []membership.Member{{Listed: m3}}}
	found := controlplane.FindWithdrawn(t.Context(), r, o)
	if len(found) != 1 || found[0].Text != "m3 was marked for removal by alice at 2026-03-01T12:00:00Z. "+
		"The mark tells kube-apiservers to stop using the member" {
		t.Errorf("%+v", found)
	}
	if o.HasQuorum = false; len(controlplane.FindWithdrawn(t.Context(), r, o)) > 0 {
		t.Error("the marks may be outdated")
	}
}

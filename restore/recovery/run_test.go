package recovery

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
)

// A model is an [Executor] whose hosts do what a plan predicts.
type model struct {
	view *View
	// during is called for each host of a step. If it returns an error, the step has no effect there.
	during func(*Step, *Host) error
	frozen bool // waits do not end

	mu    sync.Mutex
	now   time.Time
	taken []string
}

var errNotApproved = errors.New("not approved")

// recover runs a recovery that approves only its first plan.
func (m *model) recover(ctx context.Context) (*View, error) {
	r := &Recovery{
		Executor: m,
		Now:      func() time.Time { return m.now },
		Did:      func(s *Step, _ time.Duration, _ string, _ error) { m.taken = append(m.taken, s.Label()) },
	}
	r.Sleep = func(_ context.Context, d time.Duration) error { m.now = m.now.Add(d); return nil }
	r.Waiting = func(s *Step, _ time.Duration) {
		if !m.frozen {
			m.apply(s, s.On...)
		}
	}
	r.Approve = func(v *View, again bool) (*Plan, error) {
		if again {
			return nil, errNotApproved
		}
		return v.Plan()
	}
	return r.Run(ctx)
}

func (m *model) apply(step *Step, on ...*Host) {
	own := *step
	own.On = m.view.where(func(h *Host) bool {
		return slices.ContainsFunc(on, func(other *Host) bool { return other.Name == h.Name })
	})
	m.view = m.view.predict(&own)
}

func (m *model) Observe(context.Context) (*View, error) { return m.view.observed().clone(), nil }

func (m *model) SetRoster(_ context.Context, r *Roster) error {
	for _, h := range m.view.Hosts {
		h.Roster = r
	}
	return nil
}

func (m *model) SetRolledBack(_ context.Context, r *Rollback) error {
	for _, h := range m.view.Hosts {
		h.RolledBack = r
	}
	return nil
}

func (m *model) Run(_ context.Context, step *Step, on *Host, _ time.Duration) (string, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(step.On) == 0 {
		return "the last line\n", nil
	}
	err := m.during(step, on)
	if err == nil {
		m.apply(step, on)
	}
	if step.Kind == SavePresent {
		return fmt.Sprintf(`{"id": "present", "revision": %d}`, m.view.source().state.Revision), err
	}
	return "", err
}

// Whatever the hosts have, no step can bootstrap a cluster or mix two, the newest data come back, and in the end everything serves.
func TestEveryPlanIsSafe(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	disks := []string{"whole", "whole off", "whole damaged off", "behind", "behind off", "empty",
		"empty off", "founded", "founded off", "founded bare", "empty expired", "behind expired"}
	for range rounds.Of(300, 30) {
		var hosts []string
		for range 1 + random.IntN(5) {
			hosts = append(hosts, disks[random.IntN(len(disks))])
		}
		m, newest := &model{view: world(strings.Join(hosts, ", "))}, int64(500)
		if random.IntN(3) == 0 {
			m.view.loseStore()
			newest = 0
		}
		for _, h := range m.view.where(hasOurData) {
			newest = max(newest, h.Etcd.Data.Revision)
		}
		m.during = func(step *Step, on *Host) error { return m.view.checkStep(step, on, newest) }
		_, err := m.recover(t.Context())
		serving := m.view.where(func(h *Host) bool { return h.Etcd.Serving != nil && h.Etcd.Serving.UID == "ours" && h.APIServer.Ready })
		refused, recovered := err != nil && len(m.taken) == 0, err == nil && len(serving) == len(hosts)
		what := fmt.Sprintf("%q, backup %t: %v after %q", hosts, m.view.Backup != nil, err, m.taken)
		if newest == 0 && !refused {
			t.Fatalf("%s; want a refusal before the first step", what)
		}
		if newest > 0 && !recovered {
			t.Fatalf("%s; want all hosts to serve, and %d do", what, len(serving))
		}
	}
}

func hasOurData(h *Host) bool { return h.Etcd.Data != nil && h.Etcd.Data.UID == "ours" }

func (v *View) checkStep(step *Step, on *Host, newest int64) error {
	some := func(is func(*Host) bool) bool { return slices.ContainsFunc(v.Hosts, is) }
	switch {
	case step.Kind == StartEtcd && !hasOurData(on):
		return errors.New("it starts without the data of the cluster")
	case step.Kind == Restore && some(func(h *Host) bool { return h.Etcd.Enabled || h.APIServer.Enabled }):
		return errors.New("something runs during the restore")
	case step.Kind == Restore && v.risks().Loss.Revision != newest:
		return errors.New("older data are restored")
	case step.Kind == StartAPIServer && some(func(h *Host) bool {
		return h.APIServer.Enabled && h.Etcd.Serving != nil && h.Etcd.Serving.UID != "ours"
	}):
		return errors.New("kube-apiservers use two clusters")
	}
	return nil
}

// The hosts change during the first step, so that the approved plan is no longer enough.
func TestOnlyTheApprovedPlanRuns(t *testing.T) {
	for name, c := range map[string]struct {
		hosts  string
		change func(*View)
	}{
		"a greater loss":     {"whole off, empty, empty", func(v *View) { v.Hosts[0].Etcd.Data = nil }},
		"a restore":          {"whole off, whole off, empty", func(v *View) { v.Hosts[1].Etcd.Data = nil }},
		"another step":       {"whole, whole, empty", func(v *View) { v.Hosts[1].Certificates = []Certificate{{Expired: true}} }},
		"one more lost host": {"empty, empty, empty", func(v *View) { v.Unreachable = []*Unreachable{{Addresses: []string{"m4"}, Named: true}} }},
	} {
		m := &model{view: world(c.hosts)}
		m.during = func(*Step, *Host) error { c.change(m.view); return nil }
		if _, err := m.recover(t.Context()); !errors.Is(err, errNotApproved) || len(m.taken) != 1 {
			t.Errorf("%s: %v after %q", name, err, m.taken)
		}
	}
}

// While the members join, the agent of a kube-apiserver may give it only the members that have joined so far.
func TestAnAgentDoesNotStopARecovery(t *testing.T) {
	for members := 2; members <= 5; members++ {
		for agent := range members {
			m := &model{view: world(strings.Repeat("empty, ", members-1) + "empty")}
			var all []string
			for i := range members {
				all = append(all, member(i+1).ClientURLs...)
			}
			for _, h := range m.view.Hosts {
				h.APIServer.Stacked = false
				h.APIServer.Servers = all
			}
			m.during = func(step *Step, _ *Host) error {
				if step.Kind == Join {
					m.view.Hosts[agent].APIServer.Servers = all[:1]
				}
				return nil
			}

			v, err := m.recover(t.Context())
			expect.NoError(t, err)
			expect.Equal(t, "servers of the agent's kube-apiserver", v.Hosts[agent].APIServer.Servers, all)
		}
	}
}

func TestAnEtcdThatDoesNotStartIsLeftOut(t *testing.T) {
	m := &model{view: world("whole off, whole off, whole off"), during: func(_ *Step, on *Host) error {
		return map[string]error{"m2": errors.New("unknown flag")}[on.Name]
	}}
	v, err := m.recover(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	if got := fmt.Sprint(m.taken, v.Diagnosis(), v.LeftOut()); got != "[m1, m2, m3: start etcd]"+
		"The cluster serves requests without m2.[m2: unknown flag]" {
		t.Error(got)
	}
}

func TestTimeoutShowsEtcdLogAndDoesNotRestore(t *testing.T) {
	m := &model{view: world("whole off"), frozen: true, during: func(*Step, *Host) error { return nil }}
	_, err := m.recover(t.Context())
	if got := fmt.Sprint(m.taken,
		err); got != "[m1: start etcd] m1: wait for etcd: still not serving requests after 3m0s\n  m1: the last line" {
		t.Error(got)
	}
}

// A call fails after its restore. The next one knows the other members, and what was lost.
func TestAnInterruptedRecoveryGoesOn(t *testing.T) {
	failures := map[Kind]error{Join: context.Canceled}
	m := &model{view: world("empty off, empty off"), during: func(s *Step, _ *Host) error { return failures[s.Kind] }}
	if _, err := m.recover(t.Context()); !errors.Is(err, context.Canceled) {
		t.Fatal(err)
	}

	clear(failures)
	m.view.Hosts[0].Service = ServiceMissing
	v, err := m.recover(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	if len(v.Services().Missing) == 0 {
		t.Error("the missing service is not reported")
	}
	if got := fmt.Sprintln(v.Diagnosis(), v.Loss().DescribeLoss(v.Began)); got != "The cluster serves, with 2 voters. "+
		"writes after 2026-02-02 00:00:00 UTC (revision 500) may be lost\n" {
		t.Error(got)
	}
}

func TestAFailedComparisonIsRepeated(t *testing.T) {
	slow := errors.New("no answer in time")
	for failures, want := range map[int]error{maxAttempts - 1: nil, maxAttempts: slow} {
		attempts := 0
		m := &model{view: world("empty off, empty off"), during: func(s *Step, _ *Host) error {
			if s.Kind != Compare {
				return nil
			}
			attempts++
			if attempts > failures {
				return nil
			}
			return slow
		}}
		if _, err := m.recover(t.Context()); !errors.Is(err, want) || attempts != maxAttempts {
			t.Errorf("%d failures: %v after %q", failures, err, m.taken)
		}
	}
}

// A join fails, and leaves a learner. That is removed, so that the next host can join.
func TestAFailedJoinDoesNotKeepOthersOut(t *testing.T) {
	m := &model{view: world("empty, empty, empty")}
	m.during = func(step *Step, on *Host) error {
		if step.Kind != Join || on.Name != "m2" {
			return nil
		}
		s, learner := m.view.source().state, member(2)
		learner.IsLearner, m.view.Hosts[1].Etcd.Enabled = true, true
		m.view.setMembers(s, append(s.Members, learner))
		return errors.New("no space")
	}
	v, err := m.recover(t.Context())
	if err != nil || fmt.Sprint(v.Diagnosis(), v.LeftOut()) != "The cluster serves requests without m2.[m2: no space]" {
		t.Errorf("%v after %q", err, m.taken)
	}
}

// etcdutl gives a restored member that URL, unless it is told another one.
func TestTheOnlyMemberServesWithLocalhostAsItsPeerURL(t *testing.T) {
	v := world("whole")
	v.Hosts[0].Etcd.Serving.Members[0].PeerURLs = []string{"http://localhost:2380"}
	if got := v.Diagnosis(); got != "The cluster serves, with 1 voter." {
		t.Error(got)
	}
}

func TestANewHostDoesNotJoinTheClusterOfAnInstaller(t *testing.T) {
	v := world("empty off, whole, whole")
	v.Hosts[1].Etcd.Manager = "k3s"
	if _, err := v.Plan(); fmt.Sprint(err) != "k3s manages etcd on m2, so etcdha will not change this cluster" {
		t.Error(err)
	}
}

func TestAHostWithItsOwnStoreGetsABackupIfItCan(t *testing.T) {
	m := &model{view: world("empty off, empty off, empty off")}
	for _, h := range m.view.Hosts[1:] {
		h.Backup, h.Service = &Backup{ID: "backup of " + h.Name, Cluster: 7}, ServiceRuns
	}

	var savers []string
	full := m.view.Hosts[2].Name
	m.during = func(step *Step, on *Host) error {
		if step.Kind != Save {
			return nil
		}

		savers = append(savers, on.Name)
		if on.Name == full {
			return errors.New("no space left on device")
		}
		return nil
	}

	if _, err := m.recover(t.Context()); err != nil {
		t.Errorf("one full store has ended the recovery: %v", err)
	}
	if len(savers) != 3 {
		t.Errorf("the hosts that saved are %q, want each of the three once", savers)
	}
}

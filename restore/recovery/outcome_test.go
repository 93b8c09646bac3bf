package recovery

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
)

// burn makes the last hosts unreachable.
func (v *View) burn(count int) {
	for range count {
		v.loseLogin(len(v.Hosts)-1, Blocked)
	}
}

func TestTasksLeadBackToAllVoters(t *testing.T) {
	const (
		addTwo       = "etcdha member add HOST1 HOST2 --ssh --control-plane"
		loadBalancer = "etcdha loadbalancer --render haproxy"
	)
	unchanged := func(*View) {}
	declareGone := func(v *View) { v.Gone = []string{"m2", "m3"} }
	withoutAPIServers := func(v *View) {
		for _, h := range v.Hosts {
			h.APIServer = APIServer{}
		}
	}
	withUnits := func(v *View) {
		v.Backup.Content.APIServers = map[string]bool{"10.0.0.1": true, "10.0.0.2": true}
		for _, h := range v.Hosts {
			h.Etcd.Service = membership.RenderSystemd
		}
	}
	target := func(members ...int) func(*View) {
		return func(v *View) {
			for _, i := range members {
				v.Target = append(v.Target, membership.TargetMember{Name: member(i).Name, PeerURLs: member(i).PeerURLs})
			}
		}
	}

	for name, c := range map[string]struct {
		hosts  string
		burnt  int
		change func(*View)
		want   []string
	}{
		"two of three":         {"whole off, empty, empty", 2, unchanged, []string{addTwo, loadBalancer}},
		"the same with --gone": {"whole off, empty, empty", 2, declareGone, []string{addTwo, loadBalancer}},
		"one, and all disks": {
			"empty, empty, empty", 1, unchanged, []string{"etcdha member add HOST --ssh --control-plane", loadBalancer},
		},
		"an external etcd": {"whole off, empty, empty", 2, withoutAPIServers, []string{"etcdha member add HOST1 HOST2 --ssh"}},
		"units behind local apiservers": {
			"whole off, empty, empty", 2, withUnits, []string{"etcdha member add HOST1 HOST2 --ssh", loadBalancer},
		},
		"a unit without an apiserver": {"empty, empty, empty", 1, withUnits, []string{"etcdha member add HOST --ssh"}},
		"a target with them":          {"whole off, empty, empty", 2, target(1, 2, 3), []string{addTwo, loadBalancer}},
		"a target without":            {"whole off, empty, empty", 2, target(1), nil},
		"one that is just off":        {"whole, whole, whole", 1, unchanged, []string{"etcdha recover --hosts m1,10.0.0.3"}},
	} {
		m := &model{view: world(c.hosts), during: func(*Step, *Host) error { return nil }}
		for _, h := range m.view.Hosts {
			h.Kubeadm.Kubelet = true
		}
		m.view.burn(c.burnt)
		c.change(m.view)

		v, err := m.recover(t.Context())
		expect.NoError(t, err)

		var commands []string
		for _, task := range v.Tasks() {
			commands = append(commands, string(task.Command))
		}
		expect.Equal(t, name, commands, c.want)
	}
}

func TestTheLoginOfALostHostIsExplainedOnlyBeforeTheConsent(t *testing.T) {
	m := &model{view: world("whole off, empty, empty"), during: func(*Step, *Host) error { return nil }}
	m.view.burn(2)
	expect.Contains(t, fmt.Sprint(m.view.observed().Faults()), "m2: no login", "m3: no login")

	v, err := m.recover(t.Context())
	expect.NoError(t, err)

	expect.Omits(t, fmt.Sprint(v.Faults()), "no login")
	expect.Contains(t, fmt.Sprint(v.Table()), "m2 declared gone", "m3 declared gone")
}

func TestARepeatedRecoveryKnowsTheLostHostsOnlyAfterTheRestore(t *testing.T) {
	for endsAt, isKnown := range map[Kind]bool{Restore: false, Save: true} {
		m := &model{view: world("whole off, empty, empty")}
		m.view.burn(2)
		m.during = func(s *Step, _ *Host) error {
			if s.Kind == endsAt {
				return errors.New("interrupted")
			}
			return nil
		}
		_, err := m.recover(t.Context())
		expect.Contains(t, err, "interrupted")

		v := m.view.observed().clone()
		expect.Equal(t, fmt.Sprint(endsAt, ": explains the login"), strings.Contains(fmt.Sprint(v.Faults()), "no login"), !isKnown)
		expect.Equal(t, fmt.Sprint(endsAt, ": counts as consent"), v.isDeclaredGone(v.Unreachable[0]), false)

		m.during = func(*Step, *Host) error { return nil }
		v, err = m.recover(t.Context())
		expect.NoError(t, err)
		expect.Omits(t, fmt.Sprint(v.Tasks()), "is back")
	}
}

func TestOnlyARestoreWithAReadableBackupProvesARecovery(t *testing.T) {
	for name, c := range map[string]struct {
		hosts  string
		change func(*View)
		want   bool
	}{
		"all data is lost":          {"empty off, empty off", func(*View) {}, true},
		"a salvage":                 {"whole off, empty off, empty off", func(*View) {}, true},
		"a salvage without the key": {"whole off, empty off, empty off", func(v *View) { v.Backup.Opens = false }, false},
		"a file":                    {"empty off", func(v *View) { v.Backup.IsFile = true }, false},
		"one member is replaced":    {"whole, whole, empty", func(*View) {}, false},
		"the members only start":    {"whole off, whole off", func(*View) {}, false},
	} {
		m := &model{view: world(c.hosts), during: func(*Step, *Host) error { return nil }}
		c.change(m.view)

		v, err := m.recover(t.Context())
		expect.NoError(t, err)
		expect.Equal(t, name, v.ProvesRecovery(), c.want)
	}
}

func TestAFailedComparisonProvesNoRecovery(t *testing.T) {
	m := interruptedAfterRestore(t)
	m.during = func(s *Step, _ *Host) error { return map[Kind]error{Compare: errors.New("keys are missing")}[s.Kind] }

	v, err := m.recover(t.Context())
	expect.NoError(t, err)
	expect.Equal(t, "proves a recovery", v.ProvesRecovery(), false)
}

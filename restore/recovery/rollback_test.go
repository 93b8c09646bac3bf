package recovery

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/membership/unfinished"
)

// goBack runs one call of recover --at.
func (m *model) goBack(ctx context.Context, wanted Rollback) (_ *View, err error) {
	defer func() { m.view.Rollback = nil }()
	m.view.Rollback, _, err = m.view.observed().BeginRollback(wanted, m.now)
	if err != nil {
		return nil, err
	}
	return m.recover(ctx)
}

func interruptAt(k Kind) func(*Step, *Host) error {
	return func(s *Step, _ *Host) error { return map[Kind]error{k: context.Canceled}[s.Kind] }
}

func TestRollbackPlans(t *testing.T) {
	for name, c := range map[string]struct {
		hosts  string
		change func(*View)
		want   string
	}{
		"it serves": {"whole", nil,
			"stop apiserver\netcdha recover save \\S+\netcdha host stop --kill etcd\netcdha restore backup .*<nil>"},
		"it is down":         {"whole off", nil, "stop apiserver\netcdha host start etcd\netcdha recover save"},
		"its data are lost":  {"empty", nil, "current state will not be backed up.*stop --kill apiserver etcd\netcdha restore backup "},
		"a lost majority":    {"whole off, empty, empty", nil, "first run this command without --at"},
		"a rebuilt cluster":  {"founded used", nil, "has the data of a different cluster"},
		"an alarm":           {"whole", func(v *View) { v.Hosts[0].Etcd.Alarm = "NOSPACE" }, "etcdha restore backup "},
		"no recipient":       {"whole", func(v *View) { v.Backup.Keys = []string{"age1"} }, "pass the --encrypt-to"},
		"a host is off":      {"whole, whole, whole", func(v *View) { v.loseLogin(2, Blocked) }, "add: --gone m3\n"},
		"no login":           {"whole, whole, whole", func(v *View) { v.loseLogin(2, Answers) }, "etcd on m3 is running"},
		"a limit of loss":    {"whole", func(v *View) { v.LoseAfter = installed.AddDate(1, 0, 0) }, "add: --lose-after"},
		"a raised revision":  {"whole", func(v *View) { v.Hosts[0].Etcd.Serving.Revision = 2e9 }, "--bump-revision=3000000000"},
		"a voter lacks room": {"whole, whole, whole", func(v *View) { v.Hosts[2].Free = 0 }, "the cluster: m3 has 0 B free.*: free up space"},
		"down, without room": {"whole off, whole off", func(v *View) { v.Hosts[1].Free = 0 }, "healthy voters from the cluster: m2"},
		"lost, without room": {"whole, whole, empty", func(v *View) { v.Hosts[2].Free = 0 }, "etcdha restore backup "},
		"no change log": {"whole", func(v *View) {
			v.Backup.Cut, v.Backup.Log = installed, Log{}
		}, "restore backup --at 2026-01-02T00:00:00Z .*recover compare backup --at"},
	} {
		v := world(c.hosts)
		v.LoseAfter = time.Time{}
		if c.change != nil {
			c.change(v)
		}
		r, _, err := v.observed().BeginRollback(Rollback{At: "noon"}, installed)
		got := fmt.Sprint(err, fail.Hint(err))
		if err == nil {
			v.Rollback = r
			got = v.describe()
		}
		if !regexp.MustCompile("(?s)" + c.want).MatchString(got) {
			t.Errorf("%s:\n%s", name, got)
		}
	}
}

// Wherever two rollbacks are interrupted, each saves the present without apiservers, restores once, and raises the revision.
func TestEveryRollbackIsSafe(t *testing.T) {
	random := rand.New(rand.NewPCG(3, 4))
	disks := []string{"whole", "whole", "whole", "whole", "whole off", "whole damaged off", "behind", "empty", "empty off", "founded"}
	for range rounds.Of(40, 5) {
		var hosts []string
		for range 1 + random.IntN(5) {
			hosts = append(hosts, disks[random.IntN(len(disks))])
		}
		m := &model{view: world(strings.Join(hosts, ", "))}
		for _, at := range []string{"noon", "present"} {
			if err := m.checkRollback(t.Context(), Rollback{At: at}, random); err != nil {
				t.Fatalf("%q to %s: %v after %q", hosts, at, err, m.taken)
			}
		}
	}
}

func (m *model) checkRollback(ctx context.Context, wanted Rollback, random *rand.Rand) error {
	before, restored := m.view.observed().source(), 0
	m.during = func(step *Step, on *Host) error {
		hasAPI := slices.ContainsFunc(m.view.Hosts, func(h *Host) bool { return h.APIServer.Enabled })
		switch {
		case !slices.Contains([]Kind{StartEtcd, StartAPIServer}, step.Kind) && random.IntN(6) == 0: // a failed start does not end a call
			return context.Canceled
		case step.Kind == SavePresent && hasAPI:
			return errors.New("a kube-apiserver can write after the backup")
		case step.Kind == Restore:
			restored++
		}
		return m.view.checkStep(step, on, 500)
	}

	v, err := m.goBack(ctx, wanted)
	for errors.Is(err, context.Canceled) {
		v, err = m.goBack(ctx, wanted)
	}

	switch {
	case before.mode == modeSalvage && errors.Is(err, fail.ErrUnsafe) && len(m.taken) == 0:
		return nil
	case err != nil:
		return err
	case restored != 1 || len(v.source().hosts) != len(v.Hosts) || v.source().state.Revision <= before.state.Revision:
		return fmt.Errorf("%d restores have led to %+v", restored, v.source())
	case before.mode != modeRestore && v.RolledBack().Saved.Revision != before.state.Revision:
		return errors.New("the backup lacks the present")
	}

	if _, err := m.goBack(ctx, wanted); !errors.Is(err, fail.ErrUnsafe) {
		return errors.New("the same line was not refused")
	}
	return nil
}

func TestADurationMeansTheSameRollbackForADay(t *testing.T) {
	m := &model{view: world("whole"), during: interruptAt(Restore)}
	_, _ = m.goBack(t.Context(), Rollback{At: "12:00", Relative: "15m"})
	m.during = interruptAt("")
	later := Rollback{At: "12:05", Relative: "15m"}
	v, err := m.goBack(t.Context(), later)
	expect.NoError(t, err)
	if _, err := m.goBack(t.Context(), later); v.RolledBack().At != "12:00" || !errors.Is(err, fail.ErrUnsafe) {
		t.Errorf("%+v, and then %v", v.RolledBack(), err)
	}
	m.now = m.now.Add(unfinished.RosterLife)
	_, err = m.goBack(t.Context(), later)
	expect.NoError(t, err)
}

// After the restore, the diagnosis is that of an ordinary outage.
func TestAContinuedRollbackIsNamed(t *testing.T) {
	m := &model{view: world("whole, whole, whole"), during: interruptAt(Join)}
	_, _ = m.goBack(t.Context(), Rollback{At: "noon"})
	v := m.view.observed()
	var err error
	v.Rollback, _, err = v.BeginRollback(Rollback{At: "noon"}, m.now)
	expect.NoError(t, err)
	expect.Contains(t, v.Unfinished(), "rollback to noon has not finished, and this plan completes it")
}

func TestPlainRecoveryAfterAnInterruptedRollback(t *testing.T) {
	loseDisk := func(h *Host) { h.Etcd.Data, h.Etcd.Serving = nil, nil }
	for name, c := range map[string]struct {
		at   Kind
		lost int // disks
		want string
	}{
		"etcd still serves":          {SavePresent, 0, "with 3 voters.\netcdha host start apiserver\n<nil>"},
		"etcd is stopped":            {Restore, 0, "to continue, add: --at noon"},
		"the data are restored":      {Join, 0, "The cluster serves requests without m2, m3."},
		"the restored disk is lost":  {Join, 1, "to continue, add: --at noon"},
		"all is lost, and not saved": {Save, 3, "to continue, add: --at noon"},
	} {
		m := &model{view: world("whole, whole, whole"), during: interruptAt(c.at)}
		_, _ = m.goBack(t.Context(), Rollback{At: "noon"})
		for _, h := range m.view.Hosts[:c.lost] {
			loseDisk(h)
		}
		if got := m.view.describe(); !strings.Contains(got, c.want) {
			t.Errorf("%s:\n%s", name, got)
		}
	}
}

// The store of the model never gets the backup of the restored cluster.
func TestReplacedDataDoNotComeBackUnasked(t *testing.T) {
	m := &model{view: world("whole"), during: interruptAt(""), now: installed.AddDate(1, 0, 0)}
	m.view.Backup.Log.Revision = 600
	_, err := m.goBack(t.Context(), Rollback{At: "noon"})
	expect.NoError(t, err)
	m.view.Hosts[0].Etcd.Data, m.view.Hosts[0].Etcd.Serving = nil, nil
	if _, err := m.recover(t.Context()); !strings.Contains(fail.Hint(err).Text, "roll back again with --at noon") {
		t.Fatal(err)
	}
	_, err = m.goBack(t.Context(), Rollback{At: "noon"})
	expect.NoError(t, err)
}

func TestAnUnfinishedRollbackIsNotRepeatedWithoutItsRoster(t *testing.T) {
	for _, k := range []Kind{Join, Save} {
		m := &model{view: world("whole, whole"), during: interruptAt(k)}
		_, _ = m.goBack(t.Context(), Rollback{At: "noon"})
		expect.NoError(t, m.SetRoster(t.Context(), nil))
		if _, err := m.goBack(t.Context(), Rollback{At: "noon"}); !strings.Contains(fmt.Sprint(err), "was already rolled back") {
			t.Errorf("%s: %v", k, err)
		}
	}
}

func TestWritesAfterAnInterruptedRollbackAreSaved(t *testing.T) {
	for _, at := range []string{"noon", "morning"} {
		m := &model{view: world("whole"), during: interruptAt(Restore)}
		_, _ = m.goBack(t.Context(), Rollback{At: "noon"})
		m.view.Hosts[0].Etcd.Data.Revision, m.during = 700, interruptAt("")
		v, err := m.goBack(t.Context(), Rollback{At: at})
		expect.NoError(t, err)
		if got := v.RolledBack().Saved.Revision; got != 700 {
			t.Errorf("%s: the backup ends at %d", at, got)
		}
	}
}

func TestASalvageOfThePresentIsNotARollback(t *testing.T) {
	m := &model{view: world("whole"), during: interruptAt(SavePresent)}
	_, _ = m.goBack(t.Context(), Rollback{At: "noon"})
	e := &m.view.Hosts[0].Etcd
	e.Serving, e.Data.Damage, m.during = nil, "page 7", interruptAt("")
	v, err := m.recover(t.Context())
	expect.NoError(t, err)
	if r := v.RolledBack(); r != nil {
		t.Errorf("it counts as %+v", r)
	}
	_, err = m.goBack(t.Context(), Rollback{At: "noon"})
	expect.NoError(t, err)
}

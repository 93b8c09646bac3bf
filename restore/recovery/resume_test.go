package recovery

import (
	"errors"
	"slices"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot/kubernetes"
)

// interruptedAfterRestore returns a host whose recovery has ended before its new backup.
func interruptedAfterRestore(t *testing.T) *model {
	t.Helper()
	m := &model{view: world("empty off"), during: interruptAt(Save)}
	if _, err := m.recover(t.Context()); err == nil {
		t.Fatal("not interrupted")
	}
	return m
}

func TestAResumedRecoveryComparesOnlyTheRestoredMoment(t *testing.T) {
	for later, want := range map[int64]bool{0: true, 10: false} {
		m := interruptedAfterRestore(t)
		m.view.Backup.Log.Revision += later
		m.during = func(s *Step, _ *Host) error { return map[Kind]error{Compare: errors.New("keys are missing")}[s.Kind] }
		if _, err := m.recover(t.Context()); err != nil || slices.Contains(m.taken, "m1: "+string(Compare)) != want {
			t.Errorf("%d revisions later: %v after %q", later, err, m.taken)
		}
	}
}

func TestAResumedRecoveryNamesWhyTheAPIServerIsNotReady(t *testing.T) {
	m := interruptedAfterRestore(t)
	m.view.Backup.Content.Encryption = []kubernetes.KeyUse{{Name: "aescbc:k1", Objects: 1, File: "/old.yaml"}}
	a := &m.view.Hosts[0].APIServer
	a.Ready, a.Unready, a.Keys, m.frozen = false, "informer-sync failed", kubernetes.Keyring{}, true
	v := m.view.observed()
	plan, err := v.Plan()
	expect.NoError(t, err)
	expect.Contains(t, errors.Join(v.MissingKeys(plan)...), "lacks the key aescbc:k1")
	_, err = m.recover(t.Context())
	expect.Contains(t, err, "m1: informer-sync failed", "lacks the key aescbc:k1", "m1: the last line")
	expect.Contains(t, fail.Hint(err), "--print /old.yaml")
}

package crontab

import (
	"errors"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
)

// The clock falls back by a year, as after a dead battery, and is corrected later.
func TestAClockFallsBack(t *testing.T) {
	rounds.FullOnly(t)
	s := newSite(t, 1)
	var old, newest backup
	for range 3 {
		old = s.night(s.member)
	}
	right := s.now
	s.now = s.now.AddDate(-1, 0, 0)
	for range 2 {
		newest = s.night(s.member)
		e2etest.ExpectAll(t, newest.output, "WARN", "clock", old.id)
	}
	s.now = right.Add(3 * day)
	e2etest.ExpectAll(t, s.must(pruneLine, s.store), "highest revision")
	out, err := s.restoreLatest()
	s.expectRestored(newest, out, err)
	expect.Contains(t, s.must("etcdha snapshot get latest %s/latest.db --store %s", s.dir, s.store), newest.id)

	if b := s.night(s.member); b.output != "" {
		t.Errorf("with the right clock:\n%s", b.output)
	}
	s.expectBackups(3)
}

func TestPruneIgnoresMalformedVariables(t *testing.T) {
	rounds.FullOnly(t)
	s := newSite(t, 1)
	s.save(s.member)
	s.rebuild() // with two lineages, prune tries to connect
	s.save(s.member)

	t.Setenv("ETCDHA_ENDPOINTS", "")
	for name, value := range map[string]string{
		"ETCDCTL_DIAL_TIMEOUT": "5", "ETCDCTL_INSECURE_SKIP_TLS_VERIFY": "yes", "ETCDCTL_DISCOVERY_SRV": " ",
		"ETCDCTL_KEY": "-----BEGIN EC PRIVATE KEY-----", "ETCDCTL_CACERT": s.dir + "/missing", "ETCDCTL_USER": "root",
		"ETCDCTL_ENDPOINTS": "root:secret@" + nowhere,
	} {
		t.Setenv(name, value)
	}
	s.must(pruneLine, s.store)

	t.Setenv("ETCDCTL_DIAL_TIMEOUT", "5")
	if out, err := s.run("etcdha snapshot save --store %s --endpoints %s", s.store, s.member.url); err == nil {
		t.Errorf("a save ignores the variables:\n%s", out)
	}
	if out, err := s.run(pruneLine+" --dial-timeout 5", s.store); !errors.Is(err, fail.ErrUsage) {
		t.Errorf("a prune ignores a malformed flag: %v\n%s", err, out)
	}
}

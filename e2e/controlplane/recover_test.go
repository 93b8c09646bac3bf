//go:build linux

package controlplane

import (
	"context"
	"fmt"
	"net/http"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/wait"
)

// tries tries the recovery on a good day, for which the audit looks, and on a day when a host is out of reach.
func (r *recoverer) tries(t *testing.T) {
	cp1, away := r.cps[0].in(t), r.members[2]
	line := slices.Concat([]string{tool("etcdha"), "recover", "--dry-run"}, r.flags)
	tried := func() string {
		return cp1.run(tool("etcdha"), "audit", r.flags[0], "--only=recovery-tried", "--all").stdout
	}
	if said := tried(); !strings.Contains(said, "nobody has tried") {
		t.Errorf("before: %s", said)
	}
	check(t, ip("link set "+away.port()+" down"))
	if failed := cp1.run(line...); failed.code != 1 || !strings.Contains(failed.stdout, "FAIL  "+away.name+" does not answer") {
		t.Error(failed)
	}
	check(t, ip("link set "+away.port()+" up"))
	if would := cp1.must(line...); !strings.Contains(would.stdout, "If all disks were lost now, backup ") {
		t.Error(would)
	}
	if said := tried(); strings.Contains(said, "nobody has tried") {
		t.Errorf("afterwards: %s", said)
	}
	r.consists(t, r.members...)
}

// One line brings back a control plane with an external etcd, whose members found new clusters on their empty disks. The objects are only in the log.
func TestRecoverAnExternalEtcd(t *testing.T) {
	t.Parallel()
	s := newSite(t, 3)
	s.endQuickly()
	s.startEtcds(s.etcds...)
	s.startAPIServers(externalEtcd(clientURLs(s.etcds...)))
	s.listen(t)
	store := t.TempDir()
	s.saves(store, s.etcds[0])
	proven := s.captures(t, store, s.etcds[0], "kept")
	last := s.captures(t, store, s.etcds[0], "last")
	r := &recoverer{site: s, members: s.etcds, flags: []string{"--store=" + store}}
	r.brings(t, "nothing has happened", r.tries, "Nothing to do")
	lose(s.etcds...)
	r.namesDamage(t, store, proven)

	r.brings(t, "all disks are lost, and the apiservers serve an empty cluster", func(t *testing.T) {
		for _, h := range s.etcds {
			h.must("mv", "/etc/kubernetes/etcd.yaml", manifests)
		}
		wait.Until(t, "the namespace is new", func(context.Context) error {
			return s.responds(s.cps[0], configMaps+"/kept", http.StatusNotFound)
		})
	}, "No host has the data", "with its changes up to", fmt.Sprintf(" --rev %d ", last.revision))
	s.serves(t, map[string]bool{"last": true})

	lose(s.etcds...)
	c := s.cps[0].start(slices.Concat([]string{tool("etcdha"), "recover", "--yes", "--lose-after=2020-01-01T00:00:00Z"}, r.flags)...)
	hasData := func(h *host) bool { return h.run("test", "-e", "/var/lib/etcd/member").code == 0 }
	wait.Until(t, "the data are restored", func(context.Context) error {
		return wait.That(slices.ContainsFunc(s.etcds, hasData), "no host has data, and the command says:\n%s%s", c.stdout(), c.stderr())
	})
	away := s.etcds[slices.IndexFunc(s.etcds, func(h *host) bool { return !hasData(h) })]
	check(t, ip("link set "+away.port()+" down"))
	if done := c.waitDone(); !strings.Contains(done.stdout, "When "+away.name+" is back:") {
		t.Error(done)
	}
	check(t, ip("link set "+away.port()+" up"))
	r.flags = append(r.flags, "--hosts="+away.address)
	r.brings(t, "a host that was lost meanwhile comes back", func(*testing.T) {}, "The cluster serves without "+away.name)
}

// namesDamage damages the log for a while. The line refuses it, and takes the moment that it has named.
func (r *recoverer) namesDamage(t *testing.T, store string, proven logEnd) {
	t.Helper()
	mend := damageLog(t, store, proven)
	defer mend()
	line := slices.Concat([]string{tool("etcdha"), "recover", "--yes", "--lose-after=2020-01-01T00:00:00Z"}, r.flags)
	rev := fmt.Sprint("--rev ", proven.revision)
	if refused := r.cps[0].run(line...); refused.code != 10 || !strings.HasSuffix(refused.stderr, ": "+rev+"\n") {
		t.Errorf("want the hint %s\n%s", rev, refused)
	}
	if would := r.cps[0].must(slices.Concat(line, strings.Fields(rev), []string{"--dry-run"})...); !strings.Contains(would.stdout, rev+" ") {
		t.Error(would)
	}
}

// The line is killed again and again, while a host is out of reach. It comes back with the old data, and joins when the line is typed again.
func TestRecoverIsInterrupted(t *testing.T) {
	t.Parallel()
	s := newSite(t, 3)
	s.endQuickly()
	s.startEtcds(s.etcds...)
	s.startAPIServers(externalEtcd(clientURLs(s.etcds...)))
	s.listen(t, s.hosts()...)
	s.creates(t, "kept")
	store := t.TempDir()
	s.saves(store, s.etcds[0])
	r := &recoverer{site: s, members: s.etcds, flags: []string{"--store=" + store}}
	away := s.etcds[2]
	check(t, ip("link set "+away.port()+" down"))
	lose(s.etcds[:2]...)

	cp1 := s.cps[0]
	line := append([]string{tool("etcdha"), "recover", "--yes"}, r.flags...)
	refused := cp1.run(line...)
	if refused.code != 11 || !strings.Contains(refused.stderr, "--gone e3") {
		t.Fatalf("it does not ask whether e3 is gone\n%s", refused)
	}
	line = append(line, "--gone=e3")
	refused = cp1.run(line...)
	accept := regexp.MustCompile(`--lose-after \S+Z`).FindString(refused.stderr)
	if refused.code != 11 || accept == "" {
		t.Fatalf("it does not ask whether a loss is acceptable\n%s", refused)
	}
	line = append(line, strings.Fields(accept)...)
	kills := 0
	for after := 3 * time.Second; ; after += 2 * time.Second {
		c := cp1.start(line...)
		_ = wait.For(t.Context(), after, func(context.Context) error { return wait.That(c.ended(), "process %d runs", c.pid) })
		if c.ended() {
			t.Logf("after %d kills\n%s", kills, c.waitDone())
			break
		}
		c.signal(9)
		c.wait()
		kills++
	}
	for _, h := range s.cps {
		if got, want := sorted(h.running()), sorted(clientURLs(s.etcds[:2]...)); !slices.Equal(got, want) {
			t.Errorf("%s uses %v, and e3 may come back with the old data", h.name, got)
		}
	}

	check(t, ip("link set "+away.port()+" up"))
	r.flags = append(r.flags, "--hosts="+away.address)
	r.brings(t, "the lost host comes back", func(*testing.T) {}, "The cluster serves without e3")
	for _, h := range s.cps {
		if got, want := sorted(h.running()), sorted(clientURLs(s.etcds...)); !slices.Equal(got, want) {
			t.Errorf("%s uses %v", h.name, got)
		}
	}
}

// lose stops the etcd of hosts, and then empties their disks: one that still ran would send its data to the others.
func lose(hosts ...*host) {
	for _, h := range hosts {
		h.must("sh", "-c", stopEtcd)
	}
	for _, h := range hosts {
		h.must("rm", "-r", "/var/lib/etcd/member")
	}
}

// recoverer types the line on the first host of a control plane.
type recoverer struct {
	*site
	members []*host
	flags   []string
}

// brings lets something happen, and types the line. Afterwards, every apiserver serves what was there, and all members vote.
func (r *recoverer) brings(t *testing.T, disaster string, happens func(t *testing.T), says ...string) {
	t.Helper()
	ok := t.Run(disaster, func(t *testing.T) {
		happens(t)
		began := time.Now()
		typed := r.cps[0].in(t).run(slices.Concat([]string{"env", "PATH=" + programs() + ":/usr/sbin:/usr/bin:/sbin:/bin", tool("etcdha"), "recover", "--yes", "--lose-after=2020-01-01T00:00:00Z"}, r.flags)...)
		t.Logf("%.0f s\n%s", time.Since(began).Seconds(), typed)
		if typed.code != 0 {
			t.FailNow()
		}
		for _, words := range says {
			if !strings.Contains(typed.stdout, words) {
				t.Errorf("it does not say %q", words)
			}
		}
		for _, h := range r.cps {
			if code, body := r.answer(t, h, http.MethodGet, configMaps+"/kept", ""); code != http.StatusOK {
				t.Errorf("%s answers %d %s", h.name, code, body)
			}
		}
		r.consists(t, r.members...)
		for _, h := range r.hosts() {
			if left := h.in(t).run("sh", "-c", "ls -d /var/lib/etcdha-recover.*/"); left.stdout != "" {
				t.Errorf("left behind: %s", left)
			}
		}
	})
	if !ok {
		t.FailNow()
	}
}

// consists waits until exactly these members vote and are healthy.
func (s *site) consists(t *testing.T, members ...*host) {
	t.Helper()
	want := fmt.Sprintf("%d voters, %[1]d healthy", len(members))
	wait.Until(t, want, func(context.Context) error {
		status := members[0].run(slices.Concat([]string{tool("etcdha"), "member", "status"}, etcdFlags(members...))...)
		return wait.That(strings.HasPrefix(status.stdout, want), "%v", status)
	})
}

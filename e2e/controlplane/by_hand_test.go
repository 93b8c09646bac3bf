//go:build linux

package controlplane

import (
	"context"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/wait"
)

// Without agents, a removal prints what to type on each host, waits for that, and then removes the member.
// rollback refuses a list with a removed member.
func TestRemovalWithoutAgents(t *testing.T) {
	t.Parallel()
	s := external(t, 3, 3)
	o := s.operate()
	w := s.write()
	w.flows(t)
	cp1 := s.cps[0]
	s.showsExternal(t, s.etcds...)
	if members := cp1.audit(t, "--kubeconfig="+superAdmin, "--only=etcd-members").Results[0]; members.Verdict != "ok" {
		t.Errorf("without flags for external etcd, the audit says of its members: %+v", members)
	}

	// A change, and its rollback.
	three := cp1.read(manifest)
	cp1.etcdha("apiserver", "rewire", "--etcd-servers="+strings.Join(clientURLs(s.etcds[:2]...), ","), "--yes")
	cp1.etcdha("apiserver", "rollback", "--yes")
	if got := cp1.read(manifest); got != three || !slices.Equal(cp1.running(), clientURLs(s.etcds...)) {
		t.Errorf("after rollback the apiserver has %v, and the manifest is\n%s", cp1.running(), got)
	}

	remove := cp1.start(append([]string{tool("etcdha"), "member", "remove", "e3", "--yes"}, etcdFlags(s.etcds...)...)...)
	for _, h := range s.cps {
		wait.Until(t, "it says what to type on "+h.name, func(context.Context) error {
			if remove.ended() {
				t.Fatal(remove.wait())
			}
			return contains(remove.stderr(), "etcdha apiserver rewire --from-members", h.address)
		})
		if got := o.names(); !slices.Contains(got, "e3") {
			t.Fatalf("e3 was removed while %s still used it: %v", h.name, got)
		}
		h.etcdha("apiserver", "rewire", "--from-members", "--yes")
	}
	remove.waitDone()
	if got, want := o.names(), []string{"e1", "e2"}; !slices.Equal(got, want) {
		t.Errorf("members: %v, expected %v", got, want)
	}
	s.eventuallyServe(t, s.etcds[:2]...)

	two := cp1.read(manifest)
	if r := cp1.run(tool("etcdha"), "apiserver", "rollback", "--yes"); r.code == 0 || cp1.read(manifest) != two {
		t.Errorf("rollback to a list with a removed member: %v", r)
	}
	s.rewiresSlowly(t, cp1, s.etcds[0])
	w.stop(t)
	s.oneEach(t)
	s.neverBothRestarting(t)
}

// rewiresSlowly changes the list while kubelet takes long to end the old process, which reports ready for most of that
// time. A rewiring waits for the new process.
func (s *site) rewiresSlowly(t *testing.T, h *host, members ...*host) {
	t.Helper()
	h.slowly()
	s.awaitReady(t, h)
	began := time.Now()
	h.etcdha("apiserver", "rewire", "--etcd-servers="+strings.Join(clientURLs(members...), ","), "--yes")
	ended := time.Now()
	lives := h.apiservers()
	old, last := lives[len(lives)-2], lives[len(lives)-1]
	if took := old.Ended.Sub(began); took < slowEnd {
		t.Errorf("the old process ended after %v: kubelet was not slow", took)
	}
	if ended.Before(last.Started) || !slices.Equal(h.running(), clientURLs(members...)) || s.checkReady(h) != nil {
		t.Errorf("the command ended at %v; the new process started at %v, has %v, and its readiness check returns %v", ended, last.Started, h.running(), s.checkReady(h))
	}
}

package apiserver

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// A refused change has no effects and takes no lock.
func TestRefusedBeforeAnythingIsDone(t *testing.T) {
	for name, c := range map[string]struct {
		trouble   func(n *node, s *Site)
		want      string
		hint      string
		otherKind bool
	}{
		"a new server refuses the certificate": {func(n *node, _ *Site) { n.BadCert = five[3:4] },
			"the apiserver cannot use one of the new etcd servers: https://10.0.0.4:2379: the server rejected this client certificate",
			"", false},
		"a new server is a learner": {func(n *node, _ *Site) { n.Learners = five[4:] },
			"the apiserver cannot use one of the new etcd servers: https://10.0.0.5:2379 is a learner", "", false},
		"a new server is of another cluster": {func(n *node, _ *Site) { n.Clusters[five[4]] = 0xc2 },
			"the servers have different data: https://10.0.0.1:2379 has revision 48213 of cluster c1, https://10.0.0.2:2379",
			"it has bootstrapped a new cluster: stop that etcd", false},
		"a present server is of another cluster": {func(n *node, _ *Site) { n.Clusters[three[2]] = 0xc2 },
			"https://10.0.0.3:2379 has revision 48213 of cluster c2",
			"it has bootstrapped a new cluster: stop that etcd", false},
		// Only the revisions differ: it was restored under the old ids, and the others have joined it with empty disks.
		"the new servers joined without data": {func(n *node, _ *Site) { n.Empty = five[3:] },
			"https://10.0.0.3:2379 has revision 48213 of cluster c1, https://10.0.0.4:2379 has revision 1 of cluster c1",
			"it has bootstrapped a new cluster: stop that etcd", false},
		"the present servers joined without data": {func(n *node, _ *Site) { n.Empty = three[:2] },
			"https://10.0.0.1:2379 has revision 1 of cluster c1, https://10.0.0.2:2379 has revision 1 of cluster c1, " +
				"https://10.0.0.3:2379 has revision 48213", "", false},
		"no other apiserver is ready": {func(n *node, _ *Site) { n.DownOther = true },
			"no other apiserver is ready: 192.0.2.11:6443: connection refused", "repair another apiserver", false},
		"the process is not to be seen": {func(_ *node, s *Site) { s.Host = noProcesses{} },
			"cannot see a process that matches", "hostPID", false},
		"it does not say whether it is ready": {func(n *node, s *Site) {
			n.DownOther = true
			s.Prober = probes(func(string) error { return errNotAllowed })
		}, "check whether this apiserver is ready: not allowed to check", "", false},
		"copies among the manifests": {func(n *node, s *Site) { s.Copies = filepath.Join(n.manifests(), "copies") },
			"kubelet would run them", "", false},
		"a link leads among the manifests": {func(n *node, s *Site) {
			s.Copies = filepath.Join(n.Dir, "link", "copies")
			if err := os.Symlink(n.manifests(), filepath.Dir(s.Copies)); err != nil {
				n.t.Fatal(err)
			}
		}, "kubelet would run them", "", false},
		"the file has two names": {func(n *node, _ *Site) {
			if err := os.Link(n.path(), filepath.Join(n.Dir, "second")); err != nil {
				n.t.Fatal(err)
			}
		}, "2 hard links", "with a copy", false},
		"somebody has changed the file": {func(n *node, _ *Site) {
			f, err := os.OpenFile(n.path(), os.O_APPEND|os.O_WRONLY, 0)
			if err == nil {
				_, err = f.WriteString("# a comment\n")
				_ = f.Close()
			}
			if err != nil {
				n.t.Fatal(err)
			}
		}, "has changed since it was read", "review the file", true},
		"the lock is lost at once": {func(n *node, _ *Site) {
			n.point = func(n *node, point string) {
				if point == "held" {
					n.Locked = ""
				}
			}
		}, "the lock is lost", "", true},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t, three)
			s, f := n.site(), n.file()
			c.trouble(n, s)
			before, err := os.ReadFile(n.path())
			if err != nil {
				t.Fatal(err)
			}
			err = s.Rewire(t.Context(), f, five)
			if err == nil {
				t.Fatalf("got no error, want %q", c.want)
			}
			expect.Contains(t, err, c.want)
			expect.Contains(t, fail.Hint(err), c.hint)
			expect.Equal(t, "the error is ErrUnsafe", errors.Is(err, fail.ErrUnsafe), !c.otherKind)
			if after, err := os.ReadFile(n.path()); string(after) != string(before) || err != nil {
				t.Errorf("the file has changed: %v\n%s", err, after)
			}
			if n.Restarts != 0 || n.Locked != "" {
				t.Errorf("%d restarts, locked by %q", n.Restarts, n.Locked)
			}
			n.wantNothingLeft()
		})
	}
}

// An apiserver that has just started refuses to say whether it is ready, until it has read the rules of RBAC. On a loaded host,
// it answers late, and may still be the last one that serves. Without etcd, it never answers, and has to be repaired.
func TestOwnApiserverIsAskedAgain(t *testing.T) {
	late := requestError("127.0.0.1:6443", context.DeadlineExceeded)
	for name, c := range map[string]struct {
		answer error
		lasts  time.Duration
		last   bool // no other apiserver is ready
		want   string
	}{
		"it reads the rules":          {errNotAllowed, 10 * time.Second, false, ""},
		"it is slow, and the last":    {late, 10 * time.Second, true, "no other apiserver is ready"},
		"it does not answer any more": {late, 10 * time.Minute, true, ""},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t, three)
			n.DownOther = c.last
			s, began := n.site(), n.Clock
			s.Prober = probes(func(address string) error {
				if address == s.Own && n.Restarts == 0 && n.Clock.Sub(began) < c.lasts {
					return c.answer
				}
				return n.Ready(t.Context(), address)
			})
			err := s.Rewire(t.Context(), n.file(), five)
			if c.want == "" {
				expect.ErrorIs(t, err, nil)
				expect.Equal(t, "restarts", n.Restarts, 1)
				return
			}
			expect.Contains(t, err, c.want)
			if n.Restarts == 1 {
				t.Error("got a restart, want none after a refusal")
			}
		})
	}
}

func TestAnotherClusterIsRefused(t *testing.T) {
	n := newNode(t, three)
	n.Clusters["https://10.0.9.1:2379"] = 0xc2
	err := n.site().Rewire(t.Context(), n.file(), []string{"https://10.0.9.1:2379"})
	expect.ErrorIs(t, err, fail.ErrUnsafe)
	expect.Contains(t, err,
		"https://10.0.9.1:2379 has revision 48213 of cluster c2, https://10.0.0.1:2379 has revision 48213 of cluster c1")
	expect.Contains(t, fail.Hint(err), "--offline")
	for _, s := range three { // none of them answers, as after a disaster
		delete(n.Clusters, s)
	}
	for _, s := range five[3:] {
		delete(n.Clusters, s)
	}
	if err := n.site().Rewire(t.Context(), n.file(), []string{"https://10.0.9.1:2379"}); err != nil {
		t.Errorf("if the old servers are dead: %v", err)
	}
}

// A server that stays in the list may be down, because the client uses the others. At least one has to
// answer.
func TestKeptServerMayBeDown(t *testing.T) {
	n := newNode(t, three)
	delete(n.Clusters, three[1])
	if err := n.site().Rewire(t.Context(), n.file(), five); err != nil {
		t.Fatal(err)
	}
	n.wantServing(five)
	clear(n.Clusters)
	if err := n.site().Rewire(t.Context(), n.file(), three); !errors.Is(err, fail.ErrUnsafe) || !strings.Contains(err.Error(),
		"none of the etcd servers is responding: https://10.0.0.1:2379: connection refused") {
		t.Errorf("none is up: %v", err)
	}
	n.wantServing(five)
}

// The last ready apiserver is not restarted.
func TestOnlyReadyApiserver(t *testing.T) {
	n := newNode(t, three)
	n.DownOther = true
	n.Running[0].Ready = n.Clock.Add(time.Hour)
	if err := n.site().Rewire(t.Context(), n.file(), five); err != nil {
		t.Error(err)
	}
	n.wantServing(five)

	single := newNode(t, three)
	s := single.site()
	s.Others = nil
	if err := s.Rewire(t.Context(), single.file(), five); err != nil {
		t.Errorf("a control plane with one apiserver: %v", err)
	}
	single.wantServing(five)
}

// During the wait for the lock, a server can fail and the file can change.
func TestChecksAreRepeatedUnderTheLock(t *testing.T) {
	for want, change := range map[string]func(n *node){
		"https://10.0.0.5:2379 is a learner": func(n *node) { n.Learners = five[4:] },
		"has changed since it was read":      func(n *node) { n.rewrite(five[:4]) },
	} {
		n := newNode(t, three)
		n.point = func(n *node, point string) {
			if point == "locked" {
				change(n)
			}
		}
		if err := n.site().Rewire(t.Context(), n.file(), five); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%v; want %s", err, want)
		}
		n.wantNothingLeft()
		if n.Restarts != 0 || n.Locked != "" {
			t.Errorf("%d restarts, locked by %q", n.Restarts, n.Locked)
		}
	}
}

package apiserver

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

var errAnotherList = errors.New("another list is the right one")

// The members are observed again under the lock, because the list was chosen earlier.
func TestMembersAreCheckedUnderTheLock(t *testing.T) {
	for name, c := range map[string]struct {
		trouble func(n *node, s *Site)
		want    string
		kind    error
	}{
		"the lock is that of another etcd": {func(n *node, _ *Site) { n.LockedIn = 0xc7 },
			"the lock for apiserver restarts was taken in cluster c7, but the new etcd servers belong to cluster c1", fail.ErrUnsafe},
		"an addition was withdrawn": {func(n *node, _ *Site) { n.Withdrawn = five[4:] },
			"10.0.0.5 is marked for removal", fail.ErrUnsafe},
		"another list is right by now": {func(_ *node, s *Site) {
			s.Recheck = func(m *Membership) error {
				if len(m.Members) != len(five) {
					t.Errorf("the check got %+v", m)
				}
				return errAnotherList
			}
		}, "another list", errAnotherList},
	} {
		t.Run(name, func(t *testing.T) {
			n := newNode(t, three)
			s := n.site()
			n.point = func(n *node, point string) {
				if point == "locked" {
					c.trouble(n, s)
				}
			}
			changed := *s
			changed.Recheck = func(m *Membership) error {
				if s.Recheck == nil {
					return nil
				}
				return s.Recheck(m)
			}
			err := changed.Rewire(t.Context(), n.file(), five)
			expect.ErrorIs(t, err, c.kind)
			if errors.Is(err, ErrTakenBack) {
				t.Errorf("got the error %v, want one that is not ErrTakenBack", err)
			}
			if !strings.HasPrefix(fmt.Sprint(err), c.want) {
				t.Errorf("got the error %v, want the prefix %q", err, c.want)
			}
			n.wantFile(three)
			n.wantNothingLeft()
			if n.Restarts != 0 || n.Locked != "" {
				t.Errorf("%d restarts, locked by %q", n.Restarts, n.Locked)
			}
		})
	}

	// A withdrawn member in an unchanged list is refused as well.
	n := newNode(t, three)
	n.Withdrawn = three[:1]
	if err := n.site().Rewire(t.Context(), n.file(), five); err != nil {
		t.Error(err)
	}
	n.wantServing(five)
}

// Try returns the error that Rewire would return, and changes nothing.
func TestTry(t *testing.T) {
	for want, trouble := range map[string]func(n *node){
		"":                               func(*node) {},
		"10.0.0.5 is marked for removal": func(n *node) { n.Withdrawn = five[4:] },
		"no other apiserver is ready":    func(n *node) { n.DownOther = true },
		"rejected this client":           func(n *node) { n.BadCert = five[3:] },
		"the lock for apiserver restarts was taken in cluster c7": func(n *node) { n.LockedIn = 0xc7 },
		"has changed since it was read":                           func(n *node) { n.rewrite(five[:4]) },
	} {
		n := newNode(t, three)
		f := n.file()
		trouble(n)
		n.point = func(_ *node, point string) {
			if strings.HasPrefix(point, "lock") {
				t.Error("it locks")
			}
		}
		err := n.site().Try(t.Context(), f, five)
		if want == "" {
			expect.ErrorIs(t, err, nil)
		} else {
			expect.Contains(t, err, want)
		}
		if _, err := os.Stat(n.copies()); err == nil || n.Restarts != 0 {
			t.Errorf("%v, %d restarts", err, n.Restarts)
		}
	}
}

// An error shows whether the apiserver may have been restarted.
func TestErrorAfterARestart(t *testing.T) {
	n := newNode(t, three)
	n.Broken = five[4:]
	if err := n.site().Rewire(t.Context(), n.file(), five); !errors.Is(err, ErrTakenBack) {
		t.Errorf("it may have restarted: %v", err)
	}
	n.DownOther = true
	if err := n.site().Rewire(t.Context(), n.file(), five); err == nil || errors.Is(err, ErrTakenBack) {
		t.Errorf("it cannot have restarted: %v", err)
	}
}

// A node that was killed after the write delays other nodes until its apiserver has restarted. It does not
// delay itself.
func TestKilledWithTheLock(t *testing.T) {
	a, b := newNode(t, three), newNode(t, three)
	a.LookedAt, b.LookedAt = a.Clock, a.Clock // both kubelets notice the next change immediately
	const wrote = "it has written, and is killed"
	func() {
		defer func() {
			if r := recover(); r != wrote {
				t.Fatalf("the process ended with %v", r)
			}
		}()
		a.point = func(_ *node, point string) {
			if strings.HasPrefix(point, "doing wait for kube-apiserver") {
				b.Locked, b.LockOwner, b.LockedAt = a.Locked, a.LockOwner, a.LockedAt // the lock of a killed process
				panic(wrote)
			}
		}
		_ = a.site().Rewire(t.Context(), a.file(), five)
	}()
	a.point = nil
	bothDown := 0
	s := b.site()
	b.point = func(*node, string) {
		for a.Clock.Before(b.Clock) {
			a.pass(time.Second)
			if a.answers() != nil && b.answers() != nil {
				bothDown++
			}
		}
	}
	s.Prober = probes(func(address string) error {
		if address == s.Own {
			return b.Ready(t.Context(), address)
		}
		return a.answers()
	})
	if err := s.Rewire(t.Context(), b.file(), five); err != nil {
		t.Fatal(err)
	}
	if bothDown > 0 || b.Clock.Sub(a.LockedAt) < LockTTL {
		t.Errorf("both apiservers were down for %d s; the second rewiring took %s", bothDown, b.Clock.Sub(a.LockedAt))
	}

	came := a.Clock
	a.Locked, a.LockedAt = "a test", came // its own lock, for which it does not wait
	if err := a.site().Resume(t.Context(), a.file()); err != nil || a.Clock.Sub(came) > pollInterval {
		t.Errorf("%v, after %s", err, a.Clock.Sub(came))
	}
	a.wantServing(five)
}

// Only one rewiring runs on a host at a time.
func TestTwoOnOneHost(t *testing.T) {
	n := newNode(t, three)
	c, err := n.site().begin(n.file())
	if err != nil {
		t.Fatal(err)
	}
	unlock, err := c.takeLock(t.Context())
	if err != nil {
		t.Fatal(err)
	}

	ctx, cancel := context.WithCancel(t.Context())
	s := n.site()
	s.Sleep = func(context.Context, time.Duration) error { cancel(); return ctx.Err() }
	if err := s.Rewire(ctx, n.file(), five); !errors.Is(err, context.Canceled) || !strings.Contains(err.Error(), "on this host") {
		t.Errorf("the second: %v", err)
	}
	wantStages(t, n.waits, "another etcdha process is changing this file")

	unlock()
	first, err := os.ReadFile(c.copies.lockPath())
	if err != nil || len(first) == 0 {
		t.Errorf("%q, %v", first, err)
	}

	if err := n.site().Rewire(t.Context(), n.file(), five); err != nil {
		t.Error(err)
	}
	again, err := os.ReadFile(c.copies.lockPath())
	expect.ErrorIs(t, err, nil)
	expect.Equal(t, "name of the owner", string(again), string(first))
	if want := string(first) + "@"; !strings.HasPrefix(n.LockOwner, want) {
		t.Errorf("got the lock owner %q, want the prefix %q", n.LockOwner, want)
	}
	if names, err := filepath.Glob(filepath.Join(n.copies(), "*owner")); err != nil || len(names) != 1 {
		t.Errorf("%q, %v", names, err)
	}
}

// The clone of a virtual machine has the same files. It does not take the lock of the original for its own.
func TestOwnersOfClones(t *testing.T) {
	file := filepath.Join(t.TempDir(), "owner")
	owner := func(hostname string) string {
		f, err := os.OpenFile(file, os.O_RDWR|os.O_CREATE, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		defer f.Close()
		name, err := ownerName(hostname, f)
		if err != nil {
			t.Fatal(err)
		}
		return name
	}

	original, clone := owner("cp-1"), owner("cp-2")
	if original == clone {
		t.Errorf("got the owner %q for the original and its clone, want two owners", original)
	}
	expect.Equal(t, "later owner of the original", owner("cp-1"), original)
	if len(original) <= len("@cp-1") {
		t.Errorf("got the owner %q, want a name before the host", original)
	}
}

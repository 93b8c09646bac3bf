package rollout

import (
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/membership"
)

const (
	three    = "m1 leader\nm2\nm3"
	oneDead  = "m1 leader\nm2\nm3 stopped"
	setQuota = "restart --set=quota-backend-bytes=8589934592"
)

// A drama is a line on a site.
type drama struct {
	cluster, line string
	isStacked     bool
	prepare       func(*site) // may be nil
	goal          []string    // parts of the state at the end
	// halfway gives up a change that has already removed a member, which cannot come back. It leads from the start to that end.
	halfway string
}

func (d drama) newSite(t *testing.T) *site {
	s := newSite(t, d.cluster)
	if d.isStacked {
		s.stacked()
	}
	if d.prepare != nil {
		d.prepare(s)
	}
	return s
}

// killedAfterEachCall lets end finish each site on which the line was killed. It passes the state at the start and at the goal.
func (d drama) killedAfterEachCall(t *testing.T, end func(s *site, start, goal string)) {
	whole := d.newSite(t)
	start := whole.state()
	calls, goal := whole.must(d.line).calls, whole.state()
	expect.Contains(t, goal, d.goal...)
	for dies := 1; dies <= calls && !t.Failed(); dies += rounds.Of(1, 3) {
		s := d.newSite(t)
		if err := s.newCommand(dies).run(d.line); err == nil && dies < calls {
			t.Errorf("the command has survived")
		}
		if end(s, start, goal); t.Failed() {
			t.Logf("it was killed after call %d of %d", dies, calls)
		}
	}
}

func (s *site) isAt(want string) {
	s.t.Helper()
	if diff := cmp.Diff(want, s.state()); diff != "" {
		s.t.Errorf("state (-want +got):\n%s", diff)
	}
}

const (
	withMember = "unit=true data=true service=true secrets=true"
	bare       = "unit=false data=false service=false secrets=false node=false apiserver=[]"
)

func servers(hosts ...int) string {
	var urls []string
	for _, n := range hosts {
		urls = append(urls, fmt.Sprintf("https://192.0.2.%d:2379", n))
	}
	return fmt.Sprint("apiserver=", urls)
}

var changes = map[string]drama{
	"add two": {
		cluster: "m1 leader", line: "add m2 admin@m3", goal: []string{"m2 " + withMember, "m3 " + withMember, servers(1, 2, 3)},
	},
	"add by peer URL": {
		cluster: three, line: "add m4 --peer-urls=https://192.0.2.4:2380", goal: []string{"m4 " + withMember, servers(1, 2, 3, 4)},
	},
	"remove two": {
		cluster: "m1\nm2\nm3\nm4\nm5 leader", line: "remove m4 m5", goal: []string{"m4 " + bare, "m5 " + bare, servers(1, 2, 3)},
		halfway: "remove m4",
	},
	"remove a dead one": {cluster: oneDead, line: "remove m3 --gone=m3", goal: []string{servers(1, 2)}},
	"replace":           {cluster: three, line: "replace m3 m4", goal: []string{"m3 " + bare, "m4 " + withMember, servers(1, 2, 4)}},
	"replace a dead one": {
		cluster: oneDead, line: "replace m3 m4 --gone=m3", goal: []string{"m4 " + withMember, servers(1, 2, 4)}, halfway: "remove m3 --gone=m3",
	},
	"replace on its own host": {
		cluster: oneDead, line: "replace m3 m3", prepare: func(s *site) { s.host("m3").isDown = false },
		goal: []string{"m3 " + withMember, servers(1, 2, 3)}, halfway: "remove m3",
	},
	"add nodes": {
		cluster: "m1 leader", isStacked: true, line: "add m2 m3 --control-plane",
		goal: []string{"m3 " + withMember + " node=true " + servers(3), "Nodes map[m1:false m2:false m3:false]"},
	},
	"remove a node": {
		cluster: three, isStacked: true, line: "remove m3 --control-plane", goal: []string{"m3 " + bare, "map[m1:false m2:false]"},
	},
	"replace the only node": {
		cluster: "m1 leader", isStacked: true, line: "replace m1 m2 --control-plane", goal: []string{"m1 " + bare, "Nodes map[m2:false]"},
		prepare: func(s *site) { s.host("m1").hasService, s.host("m1").hasSecrets = false, false },
	},
	"replace a node": {
		cluster: three, isStacked: true, line: "replace m3 m4 --control-plane", goal: []string{"m3 " + bare, "map[m1:false m2:false m4:false]"},
	},
}

func forEach(t *testing.T, dramas map[string]drama, play func(*testing.T, drama)) {
	for name, d := range dramas {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			play(t, d)
		})
	}
}

func TestKilledChangeIsRepeated(t *testing.T) {
	forEach(t, changes, func(t *testing.T, d drama) {
		d.killedAfterEachCall(t, func(s *site, _, goal string) {
			isDone := s.state() == goal // a removal then finds no such member
			if _, err := s.do(d.line); err != nil && !isDone {
				t.Error(err)
			}
			s.isAt(goal)
		})
	})
}

func TestRepeatedGrowthNamesTheUnguardedNode(t *testing.T) {
	d := changes["add nodes"]
	d.prepare = func(s *site) { s.host("m1").needsGuard = true }
	d.killedAfterEachCall(t, func(s *site, _, _ string) {
		if len(s.unfinished()) > 0 {
			expect.Contains(t, fmt.Sprint(s.must(d.line).left), "on m1: etcdha member guard")
		}
	})
}

// A site that reports nothing unfinished is at the start or at the goal.
func TestKilledChangeIsContinuedByThePrintedCommand(t *testing.T) {
	forEach(t, changes, func(t *testing.T, d drama) {
		d.killedAfterEachCall(t, func(s *site, start, goal string) {
			if work := s.unfinished(); len(work) > 0 {
				c := s.must(work[0].Continue)
				c.hasPrintedItsPlan()
				expect.Contains(t, c.earlier[0].Remedy, "this command continues it")
			} else if s.state() == start {
				return
			}
			s.isAt(goal)
		})
	})
}

func TestKilledChangeIsGivenUpByThePrintedCommand(t *testing.T) {
	forEach(t, changes, func(t *testing.T, d drama) {
		givenUp := 0
		d.killedAfterEachCall(t, func(s *site, start, _ string) {
			work := s.unfinished()
			if len(work) == 0 || work[0].GiveUp == "" {
				return
			}
			if strings.Contains(strings.Join(s.Changes(), ","), "remove") {
				other := d.newSite(t)
				other.must(d.halfway)
				start = other.state()
			}
			givenUp++
			c := s.must(work[0].GiveUp)
			c.hasPrintedItsPlan()
			expect.Contains(t, c.earlier[0].Remedy, "to continue, "+work[0].Continue)
			s.isAt(start)
		})
		if givenUp == 0 {
			t.Error("it could never be given up")
		}
	})
}

var restarts = map[string]drama{
	"plain":   {cluster: three, line: "restart"},
	"set":     {cluster: three, line: setQuota, goal: []string{"m1 " + withMember + " node=false apiserver=[] quota=8589934592"}},
	"stacked": {cluster: three, isStacked: true, line: setQuota, goal: []string{`kubeadm "--quota-backend-bytes=8589934592"`}},
	"renew":   {cluster: three, line: "restart --renew-certificates", goal: []string{servers(1, 2, 3) + " quota= renewed=true"}},
	"expired": {cluster: three, line: "restart --renew-certificates", prepare: func(s *site) { s.host("m2").isExpired = true }},
	"upgrade": {cluster: three, line: "restart --etcd=file", goal: []string{"version=" + newVersion}},
}

// Only a command that was killed while it removed its notes restarts a member again.
func TestKilledRestartIsRepeated(t *testing.T) {
	forEach(t, restarts, func(t *testing.T, d drama) {
		d.killedAfterEachCall(t, func(s *site, _, goal string) {
			m1, m2, m3 := s.host("m1"), s.host("m2"), s.host("m3")
			hasEnded := m1.restarts == 1 && m1.note == nil
			s.must(d.line).hasPrintedItsPlan()
			s.isAt(goal)
			if counts := fmt.Sprint(m1.restarts, m2.restarts, m3.restarts); counts != "1 1 1" && !hasEnded {
				t.Errorf("restarts: %s", counts)
			}
		})
	})
}

func TestKilledSettingIsGivenUpByItsOldValue(t *testing.T) {
	for _, name := range []string{"set", "stacked"} {
		restarts[name].killedAfterEachCall(t, func(s *site, start, _ string) {
			s.must("restart --set=quota-backend-bytes=")
			s.isAt(start)
		})
	}
}

// The host completes the restart after the command was killed, and its etcd needs a while to serve again.
func TestCommandAfterAKillWaitsForTheStartingMember(t *testing.T) {
	for _, line := range []string{setQuota, "restart --set=quota-backend-bytes=", "restart"} {
		restarts["set"].killedAfterEachCall(t, func(s *site, _, _ string) {
			for _, h := range s.hosts {
				if h.note != nil && h.note.isOpen {
					s.Stop(h.name)
					s.After(membership.LockWait+20*time.Second, func() { s.Start(h.name) })
				}
			}

			_, err := s.do(line)

			expect.NoError(t, err)
		})
	}
}

func TestSettingThatStopsEtcdIsUndoneAlsoAfterAKill(t *testing.T) {
	const line = "restart --set=" + fatalFlag
	for dies, isKilled := 1, true; isKilled; dies++ {
		s := newSite(t, three)
		start, first := s.state(), s.newCommand(dies)
		err := first.run(line)
		if isKilled = first.calls == dies; isKilled {
			_, err = s.do(line)
		}
		if !errors.Is(err, membership.ErrTakenBack) || !s.Write(1) {
			t.Fatalf("killed after call %d: %v\n%s", dies, err, s.Cluster)
		}
		s.isAt(start)
	}
}

// The command runs on m1, which is the last host of the first line, and has no part in the second.
func TestKilledRestartIsKnownOnAllItsHosts(t *testing.T) {
	for _, line := range []string{setQuota, setQuota + " m2 m3"} {
		drama{cluster: three, line: line}.killedAfterEachCall(t, func(s *site, _, goal string) {
			var open *fakeHost
			for _, h := range s.hosts {
				if h.note != nil && h.note.isOpen {
					open = h
				}
			}

			if open != nil {
				for _, name := range []string{"m1", "m2", "m3"} {
					n := s.host(name).notice
					if n == nil || n.Stops != open.name {
						t.Fatalf("%s has the notice %+v, want one that stops %s", name, n, open.name)
					}
					if !n.Since.Equal(open.notice.Since) {
						t.Fatalf("while %s restarts, %s has a notice since %s, want %s", open.name, name, n.Since, open.notice.Since)
					}
				}
			}

			s.must(line)
			s.isAt(goal)
		})
	}
}

func TestContinuedRestartKeepsItsBeginning(t *testing.T) {
	s := newSite(t, three)
	killWhen := func(isReached func() bool) {
		for dies := 1; !isReached(); dies++ {
			expect.NoError(t, s.Sleep(t.Context(), membership.LockWait))
			if s.newCommand(dies).run(setQuota) == nil {
				t.Fatal("the command has survived")
			}
		}
	}

	killWhen(func() bool { return s.host("m1").notice != nil })
	began := s.host("m1").notice.Since
	killWhen(func() bool { return s.host("m3").note != nil })

	if since := s.host("m3").notice.Since; !since.Equal(began) {
		t.Errorf("the restart began at %s, and m3 says %s", began, since)
	}
}

package members

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/internal/throwaway"
)

// promotionOfADeadLearner: etcd promotes a learner that has caught up and died.
func promotionOfADeadLearner(t *testing.T, version string) {
	s := newSite(t, version, 1, 2)
	s.operate()
	for range 20 {
		s.writeSome()
	}
	e2etest.MustRun(t, s.etcdctl(), e2etest.With(s.on("m1"), "member", "add", "m2", "--learner", "--peer-urls="+s.host("m2").PeerURL)...)
	s.caughtUp("m2")
	s.pause("m2")
	s.writeSome() // the learner lacks these; etcd accepts one that has nine tenths of the log

	s.refuses(t, "m1", "member", "promote", "m2")
	s.loses(t, "m1", "member", "promote", s.id("m2"))
}

// additionOfAVoterThatIsNotThere: etcd adds a voter that nobody can reach, and it counts for quorum.
func additionOfAVoterThatIsNotThere(t *testing.T, version string) {
	s := newSite(t, version, 1, 3)

	out := e2etest.MustEtcdha(t, e2etest.With(s.on("m1"), "member", "add", "m2", "--peer-urls="+s.host("m2").PeerURL)...)
	if !strings.Contains(out, "ETCD_NAME=") || s.checkQuorum("m1") != nil {
		t.Errorf("the new member is not a learner:\n%s", out)
	}
	s.refuses(t, "m1", "member", "promote", s.id("m2"))
	e2etest.MustEtcdha(t, e2etest.With(s.on("m1"), "member", "remove", s.id("m2"))...)
	// Another URL, because the id of a member is made from its URLs and the second of its addition.
	s.loses(t, "m1", "member", "add", "m3", "--peer-urls="+s.host("m3").PeerURL)
}

// changesWhileAVoterHasStopped: etcd regards a stopped member as healthy for five seconds.
func changesWhileAVoterHasStopped(t *testing.T, version string) {
	s := newSite(t, version, 3, 4)
	url := "--peer-urls=" + s.host("m4").PeerURL

	leader, stopped, live := s.roles()
	s.pause(stopped)
	s.refuses(t, leader, "member", "add", "m4", url)
	s.refuses(t, leader, "member", "remove", live)
	s.resume(stopped)

	leader, stopped, _ = s.trustingRoles(t)
	s.pause(stopped)
	s.loses(t, leader, "member", "add", "m4", url)
	s.resume(stopped)
	wait.Until(t, "quorum is back", func(context.Context) error { return s.checkQuorum(leader) })
	e2etest.MustRun(t, s.etcdctl(), e2etest.With(s.on(leader), "member", "remove", s.id("m4"))...)

	leader, stopped, live = s.trustingRoles(t)
	id := s.id(live)
	s.pause(stopped)
	s.loses(t, leader, "member", "remove", id)
}

// roles returns the three voters: the leader and its followers. The leader can change on a busy machine.
func (s *site) roles() (leader, follower, other string) {
	s.t.Helper()
	leader = s.leader()
	follower = s.otherThan(leader, "")
	return leader, follower, s.otherThan(leader, follower)
}

// trustingRoles is like roles, with a leader that trusts its connections. That takes seconds, in which it can change.
func (s *site) trustingRoles(t *testing.T) (leader, follower, other string) {
	t.Helper()
	wait.Until(t, "a leader stays until it trusts its connections", func(context.Context) error {
		leader, follower, other = s.roles()
		s.trusts(t, leader)
		now := s.leader()
		return wait.That(now == leader, "%s has taken over from %s", now, leader)
	})
	return leader, follower, other
}

// removalByAMemberThatDoesNotSeeTheOther: a member regards another one as dead if it cannot connect to it,
// and allows its removal. A firewall in one direction is enough.
func removalByAMemberThatDoesNotSeeTheOther(t *testing.T, version string) {
	s := newSite(t, version, 3, 3)
	leader, dead, live := s.roles()
	s.kill(dead)
	s.net.cutLink(leader, live)
	wait.Until(t, "writes are acknowledged", func(context.Context) error { return s.checkQuorum(leader) })

	s.refuses(t, leader, "member", "remove", live)
	s.loses(t, leader, "member", "remove", s.id(live))
}

// refuses runs etcdha, which has to refuse an unsafe step, and checks that there still is a quorum.
func (s *site) refuses(t *testing.T, host string, args ...string) {
	t.Helper()
	stdout, stderr, code := e2etest.Etcdha(t, e2etest.With(s.on(host), args...)...)
	if code != 11 || !strings.Contains(stderr, "hint:") {
		t.Errorf("etcdha %s: exit %d, expected a refusal with a hint\n%s%s", strings.Join(args, " "), code, stdout, stderr)
	}
	wait.Until(t, "quorum is there after etcdha "+strings.Join(args, " "), func(context.Context) error { return s.checkQuorum(host) })
}

// loses runs the same command of etcdctl, and checks that quorum is lost.
func (s *site) loses(t *testing.T, host string, args ...string) {
	t.Helper()
	e2etest.MustRun(t, s.etcdctl(), e2etest.With(s.on(host), args...)...)
	if s.checkQuorum(host) == nil {
		t.Errorf("there is a quorum after etcdctl %s: the command is not dangerous any more", strings.Join(args, " "))
	}
}

// writeSome writes ten entries.
func (s *site) writeSome() {
	s.t.Helper()
	for i := range 10 {
		if _, err := s.client("m1").Put(s.t.Context(), fmt.Sprintf("/some/%d", i), "written"); err != nil {
			s.t.Fatal(err)
		}
	}
}

// trusts waits until a member has been connected to the others for as long as etcd requires before a change
// of the membership. No status shows that, so it adds and removes a learner.
func (s *site) trusts(t *testing.T, host string) {
	t.Helper()
	add := e2etest.With(s.on(host), "member", "add", "trial", "--learner", "--peer-urls=https://"+throwaway.PeerAddress+":9")
	wait.Until(t, host+" trusts its connections", func(context.Context) error { return e2etest.TryRun(t, s.etcdctl(), add...) })
	for _, m := range s.members() {
		if m.IsLearner {
			e2etest.MustRun(t, s.etcdctl(), e2etest.With(s.on(host), "member", "remove", fmt.Sprintf("%x", m.ID))...)
		}
	}
}

// caughtUp waits until a member has applied all entries.
func (s *site) caughtUp(name string) {
	s.t.Helper()
	wait.Until(s.t, name+" catches up", func(context.Context) error {
		first, err := s.status(s.leader())
		if err != nil {
			return err
		}
		status, err := s.status(name)
		if err != nil {
			return err
		}
		return wait.That(status.RaftAppliedIndex >= first.RaftIndex, "it has applied %d of %d entries", status.RaftAppliedIndex, first.RaftIndex)
	})
}

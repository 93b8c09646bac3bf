package recovery

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// resume returns the next step for members that have intact data but are not serving, or nil.
func (v *View) resume(s *source) *Step {
	idle := v.where(func(h *Host) bool { return h.hasSoundData(s.state) && !h.votes(s.state) && v.joinObstacle(h, s) == nil })
	learners := filter(idle, func(h *Host) bool { return h.isLearner(s.state) && !v.shouldVote(h, s) && !h.Etcd.Runs })
	voters := filter(idle, func(h *Host) bool { return !h.isLearner(s.state) })
	stopped := filter(voters, func(h *Host) bool { return !h.Etcd.Runs })

	return cmp.Or(
		newStep(StartEtcd, learners, startEtcd),
		v.resumeVoter(first(stopped), s),
		newStep(AwaitEtcd, voters, nil),
	)
}

// setAsideFlag is the flag that lets "etcdha member join" replace a member that has data.
const setAsideFlag = "--set-aside"

// resumeVoter returns the step that starts the stopped voter on h, or nil if h is nil.
//
// The voter's db may have none of the cluster's writes, because its etcd bootstrapped a new cluster on an empty disk. Such
// a db is intact and has the old member ID, but an etcd that starts with it exits when the leader makes contact. For such
// a db, the step is allowed to set the data aside and replace the member.
func (v *View) resumeVoter(h *Host, s *source) *Step {
	const firstRevision = 1
	switch {
	case h == nil:
		return nil
	case h.Etcd.Data.Revision <= firstRevision && s.state.Revision > firstRevision:
		return newStep(Rejoin, []*Host{h}, always(v.joinCommand(s, h, setAsideFlag)))
	}
	return newStep(Resume, []*Host{h}, always(v.joinCommand(s, h)))
}

// join returns the next step toward adding one host to the cluster, or nil. Lost members are removed first, because
// etcd refuses to add a member while a voter is down or a learner exists.
func (v *View) join(s *source) *Step {
	candidates := v.where(func(h *Host) bool { return v.shouldVote(h, s) && !h.votes(s.state) && v.joinObstacle(h, s) == nil })
	learners := filter(candidates, func(h *Host) bool { m, _ := h.memberIn(s.state.Members); return m.IsLearner })
	h := cmp.Or(first(learners), first(candidates))
	if h == nil {
		return nil
	}

	if step := v.repoint(s); step != nil {
		return step
	}
	if h.isLearner(s.state) {
		return newStep(Join, []*Host{h}, always(v.joinCommand(s, h, setAsideFlag)))
	}

	lost := v.membersBlocking(h, s)
	if len(lost) == 0 {
		return newStep(Join, []*Host{h}, always(etcdha("host set-aside"), v.joinCommand(s, h, setAsideFlag)))
	}

	var commands []remote.Command
	for _, m := range lost {
		commands = append(commands, etcdha("member remove", fmt.Sprintf("%x", m.ID), "--yes", "--apiservers=none", v.endpoints(s)))
	}
	return &Step{Kind: Remove, On: []*Host{h}, Commands: always(commands...), removes: lost}
}

// repoint returns the step that replaces the localhost peer URL of a single member, so that other hosts can reach it. A
// restore with default flags leaves such a URL.
func (v *View) repoint(s *source) *Step {
	m := first(s.state.Members)
	h := first(s.hosts)
	isLocal := func(urls []string) bool { return slices.ContainsFunc(urls, etcdclient.OnLoopback) }
	isAlone := len(s.state.Members) == 1 && h != nil
	if !isAlone || !isLocal(m.PeerURLs) || isLocal(h.Etcd.PeerURLs) {
		return nil
	}

	urls := "--peer-urls=" + strings.Join(h.Etcd.PeerURLs, ",")
	return newStep(Repoint, []*Host{h}, always(etcdha("member update", fmt.Sprintf("%x", m.ID), urls, "--yes", v.endpoints(s))))
}

// membersBlocking returns the members that prevent etcd from adding h.
func (v *View) membersBlocking(h *Host, s *source) []dbfile.Member {
	return filter(s.state.Members, func(m dbfile.Member) bool { return (!h.runs(m) || v.isOldURL(m.PeerURLs...)) && !v.isUp(m, s) })
}

// isUp reports whether a member is known to vote.
func (v *View) isUp(m dbfile.Member, s *source) bool {
	if h := v.hostOf(m); h != nil {
		return h.votes(s.state)
	}

	// The only member of a serving cluster must be up. It may match no host, because its peer URL can be localhost.
	if members := s.state.Members; s.mode == modeServing && len(members) == 1 && members[0].ID == m.ID {
		return true
	}
	return !m.IsLearner && v.unreachableOf(m).isUpIn(s.state)
}

// joinObstacle returns why a host cannot become a working member now, or nil.
func (v *View) joinObstacle(h *Host, s *source) error {
	if err := h.Etcd.DiskErr.Err(); err != nil && h.hasSoundData(s.state) {
		return fmt.Errorf("%s has intact data, but %w", h.Name, err)
	}
	if err := v.obstacle(h, s.hosts); err != nil || h.hasSoundData(s.state) || h.isLearner(s.state) {
		return err
	}

	for _, m := range v.membersBlocking(h, s) {
		if err := v.checkRemovable(m, s); err != nil {
			return fmt.Errorf("%s cannot join: %w", h.Name, err)
		}
	}

	return h.checkCanLoad(s.state)
}

// checkRemovable returns an error if m must not be removed. A member is removable if its data or its host is lost, or
// if it is a learner left by an unfinished recovery.
func (v *View) checkRemovable(m dbfile.Member, s *source) error {
	h := v.hostOf(m)
	u := v.unreachableOf(m)
	meantToVote := lists((&State{Members: v.roster(s).Members}).voters(), m)

	switch {
	case h != nil && h.hasLostData(s.state), u != nil && v.isDeclaredGone(u) && !u.runsEtcd(), m.IsLearner && meantToVote:
		return nil
	case m.IsLearner:
		return fail.WithHint(fmt.Errorf("etcd allows only one learner, and %s is already a learner", m.Name),
			"promote it, or remove it: %s", advice.ByHand.Remove(fmt.Sprintf("%x", m.ID)))
	case h != nil:
		return fmt.Errorf("etcd cannot add a member while %s is down", m.Name)
	}
	return fail.WithHint(fmt.Errorf("etcd cannot add a member while %s is down", m.Name),
		"start that member; if it is permanently lost, add --gone %s", text.Quote(m.Name))
}

// Package quorum judges the steps of a membership change in an etcd cluster: how
// many failures the cluster survives now, how many it would survive after a step,
// and whether the step is safe.
//
// The package guarantees the following:
//   - If [Check] accepts a step, the cluster has a quorum both before the step, to commit it,
//     and after the step, to keep serving.
//   - During the step, the cluster survives as many failures as [During] returns.
//   - A voter may be removed only if removing a different voter would not leave a higher
//     fault tolerance.
//   - A member is considered healthy ("able") only with proof. A member in an unknown state
//     is considered to have failed.
//
// The package is pure: it has no side effects and reads no clock.
//
// A corrupt member still votes, so it helps to commit a change, even its own removal.
// It cannot serve clients, because its data is wrong. Committing a step therefore needs a
// quorum of voting members, but the step is safe only if it leaves a quorum of healthy members.
//
// Removing an unhealthy member is an exception. That member was not serving anyway, so the
// removal only has to leave a quorum of voting members. Without this exception, a cluster
// with many corrupt or stopped members could not be repaired one member at a time.
package quorum

import (
	"fmt"
	"maps"
	"slices"
)

// ID identifies an etcd member.
type ID uint64

// String formats the ID in hexadecimal, as etcdctl does.
func (id ID) String() string { return fmt.Sprintf("%x", uint64(id)) }

// Member is the observed state of an etcd member.
type Member struct {
	ID      ID
	Name    string // empty until the member has started for the first time
	Learner bool
	Started bool // the member has run at least once
	Answers bool // the member responds and follows State.Leader

	// CaughtUp is true if the member has applied everything that the leader had committed before the member was queried.
	CaughtUp bool

	Corrupt bool   // the member's data is wrong and must not spread
	Zone    string // failure zone, whose members fail together; empty if unknown
}

// Able reports whether the member is healthy. The same criteria apply to voters and learners.
func (m Member) Able() bool { return m.canVote() && !m.Corrupt }

// canVote reports whether the member can help to commit a change, assuming that it is a voter.
func (m Member) canVote() bool { return m.Started && m.Answers && m.CaughtUp }

// label returns the name of the member, or its id if it has no name.
func (m Member) label() string {
	if m.Name == "" {
		return m.ID.String()
	}
	return m.Name
}

// State is the observed state of a cluster.
type State struct {
	Members []Member
	Leader  ID // 0 if the leader does not answer
}

// Member returns the member with the given ID, and reports whether it exists.
func (s State) Member(id ID) (Member, bool) {
	i := slices.IndexFunc(s.Members, func(m Member) bool { return m.ID == id })
	if i < 0 {
		return Member{}, false
	}
	return s.Members[i], true
}

// Majority returns the size of a quorum for the given number of voters.
func Majority(voters int) int { return voters/2 + 1 }

// Count holds the voter counts that determine whether a cluster has a quorum.
type Count struct {
	Voters  int
	Able    int // healthy voters
	Corrupt int // voters that are healthy except for their data
}

// Quorum returns the number of healthy voters that the cluster needs.
func (c Count) Quorum() int { return Majority(c.Voters) }

// Tolerates returns how many more voters may fail. The result is negative if there are too few healthy voters for a quorum.
func (c Count) Tolerates() int { return c.Able - c.Quorum() }

// canCommit reports whether there are enough voters to commit a change.
func (c Count) canCommit() bool { return c.Able+c.Corrupt >= c.Quorum() }

// String describes the count in one line.
func (c Count) String() string {
	s := fmt.Sprintf("%s, %d healthy, quorum %d: ", plural(c.Voters, "voter"), c.Able, c.Quorum())
	if c.Corrupt > 0 {
		s = fmt.Sprintf("%s, %d healthy, %d corrupt, quorum %d: ", plural(c.Voters, "voter"), c.Able, c.Corrupt, c.Quorum())
	}

	switch t := c.Tolerates(); {
	case t > 0:
		return s + fmt.Sprintf("can lose %d", t)
	case t == 0:
		return s + "can lose none"
	case c.canCommit():
		return s + fmt.Sprintf("too few healthy voters for quorum, %d more needed", -t)
	default:
		return s + fmt.Sprintf("quorum is lost, %d more needed", -t)
	}
}

// EvenCost describes the disadvantage of an even number of voters. It returns "" for an odd
// number. An even number deserves a warning, but is never refused.
func (c Count) EvenCost() string {
	if c.Voters == 0 || c.Voters%2 != 0 {
		return ""
	}

	spare := "none"
	if n := c.Voters - Majority(c.Voters); n > 0 {
		spare = fmt.Sprint(n)
	}
	return fmt.Sprintf("%d voters can lose %s, the same fault tolerance as %s", c.Voters, spare, plural(c.Voters-1, "voter"))
}

func plural(n int, noun string) string {
	if n == 1 {
		return "1 " + noun
	}
	return fmt.Sprintf("%d %ss", n, noun)
}

// Count returns the numbers of total, healthy and corrupt voters.
func (s State) Count() Count {
	var c Count
	for i := range s.Members {
		m := &s.Members[i]
		if m.Learner {
			continue
		}

		c.Voters++
		switch {
		case m.Able():
			c.Able++
		case m.canVote():
			c.Corrupt++
		}
	}

	return c
}

// Lose returns the state that would result if the given members failed.
func (s State) Lose(ids ...ID) State {
	members := slices.Clone(s.Members)
	for i := range members {
		if slices.Contains(ids, members[i].ID) {
			members[i].Answers = false
		}
	}
	s.Members = members

	if slices.Contains(ids, s.Leader) {
		s.Leader = 0
	}
	return s
}

// ZoneLoss describes the failure of a zone.
type ZoneLoss struct {
	Zone   string
	Voters []ID  // the voters in the zone
	Left   Count // the cluster's voter counts after the zone has failed
}

// Zones returns the effect of losing each zone, sorted by zone name. Members without a zone are ignored.
func (s State) Zones() []ZoneLoss {
	byZone := make(map[string][]ID)
	for _, m := range s.Members {
		if m.Zone != "" && !m.Learner {
			byZone[m.Zone] = append(byZone[m.Zone], m.ID)
		}
	}

	var out []ZoneLoss
	for _, zone := range slices.Sorted(maps.Keys(byZone)) {
		out = append(out, ZoneLoss{zone, byZone[zone], s.Lose(byZone[zone]...).Count()})
	}
	return out
}

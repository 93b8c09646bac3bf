// Package quorum judges the steps of a membership change in an etcd cluster: how
// many failures the cluster survives now, how many it would survive after a step,
// and whether the step is safe.
//
// What always holds:
//   - A step that [Check] accepts has a quorum before it, to commit it, and after it,
//     to continue.
//   - During the step, the cluster survives as many failures as [During] returns.
//   - After the removal of a voter, the cluster survives as many failures as after that
//     of any other one.
//   - A member counts as healthy ("able") only with proof. Doubt counts as failure.
//
// The package is pure: it has no side effects and reads no clock.
//
// A corrupt member still votes, so it helps to commit a change, even its own removal.
// But its data is wrong, so it cannot serve. A step is therefore committed by the
// members that vote, and it is safe if the able members are a quorum afterwards. The
// removal of a member that is not able is an exception: it takes away nothing that
// served, so it is enough if the members that vote are still a quorum. Otherwise,
// nobody could repair a cluster with many corrupt or stopped members one by one.
package quorum

import (
	"fmt"
	"maps"
	"slices"
)

// ID is the id of an etcd member.
type ID uint64

// String returns the id as etcdctl prints it.
func (id ID) String() string { return fmt.Sprintf("%x", uint64(id)) }

// Member is what is known of a member at one moment.
type Member struct {
	ID      ID
	Name    string // "" until it has started for the first time
	Learner bool
	Started bool // its etcd has run at least once
	Answers bool // it answers, and follows the leader of the state
	// CaughtUp is set if it has applied everything that the leader had committed before
	// the member was asked.
	CaughtUp bool
	Corrupt  bool   // its data is wrong, and must not spread
	Zone     string // members of a zone fail together; "" if it is not known
}

// Able reports whether a member is healthy. An able learner would be an able voter.
func (m Member) Able() bool { return m.votes() && !m.Corrupt }

// votes reports whether the member, as a voter, helps to commit.
func (m Member) votes() bool { return m.Started && m.Answers && m.CaughtUp }

// label returns the name of the member, or its id if it has no name.
func (m Member) label() string {
	if m.Name == "" {
		return m.ID.String()
	}
	return m.Name
}

// State is a cluster at one moment.
type State struct {
	Members []Member
	Leader  ID // 0 if the leader does not answer
}

// Member returns the member with that id.
func (s State) Member(id ID) (Member, bool) {
	i := slices.IndexFunc(s.Members, func(m Member) bool { return m.ID == id })
	if i < 0 {
		return Member{}, false
	}
	return s.Members[i], true
}

// Majority returns the number of voters that are a quorum.
func Majority(voters int) int { return voters/2 + 1 }

// Count has the numbers that decide whether there is a quorum.
type Count struct {
	Voters  int
	Able    int // healthy voters
	Corrupt int // voters that are healthy except for their data
}

// Quorum returns the number of able voters that are needed.
func (c Count) Quorum() int { return Majority(c.Voters) }

// Tolerates returns how many more voters may fail. It is negative if the able voters are
// not a quorum.
func (c Count) Tolerates() int { return c.Able - c.Quorum() }

// commits reports whether there are enough voters to commit a change.
func (c Count) commits() bool { return c.Able+c.Corrupt >= c.Quorum() }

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
	case c.commits():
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

// Count counts the voters.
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
		case m.votes():
			c.Corrupt++
		}
	}
	return c
}

// Lose returns the state after the failure of some members.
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
	Voters []ID  // in the zone
	Left   Count // after the failure
}

// Zones returns the effect of losing each zone, in the order of the names. Members without a
// zone are ignored.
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

package membership

import (
	"errors"
	"fmt"

	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/membership/quorum"
)

// Health is the state of a member in one or a few words.
type Health string

const (
	Healthy           Health = "ok"
	Ghost             Health = "runs, but is no member"
	NeverStarted      Health = "never started"
	WrongMember       Health = "another member answers" // another member answers at this member's client URL
	LeaderUnreachable Health = "leads, no answer here"
	Down              Health = "down"
	Leaderless        Health = "has no leader" // no responding member has a leader
	LeaderUnseen      Health = "its leader is not seen here"
	CutOff            Health = "cut off" // the member answers, but cannot reach the leader
	CorruptData       Health = "corrupt"
	Behind            Health = "behind"

	// Connected means that the member has a peer connection to this host's member, but no client URL that other hosts can reach.
	Connected Health = "connected"
)

// IsUp reports whether the member appears to take part in its cluster.
func (h Health) IsUp() bool { return h == Healthy || h == Connected }

// Health returns the state of an observed member.
func (o *Observation) Health(m *Member) Health {
	_, cutOff := errors.AsType[*CutOffError](m.Err)
	_, isOther := errors.AsType[*OtherMemberError](m.Err)

	switch {
	case m.Ghost:
		return Ghost
	case !m.Started():
		return NeverStarted
	case m.connected && o.isCorrupt(m):
		return CorruptData
	case m.connected && m.Status == nil:
		return Connected
	case m.connected:
		return Healthy
	case isOther:
		return WrongMember
	case m.Status == nil && o.isNamedLeader(m):
		return LeaderUnreachable
	case m.Status == nil:
		return Down
	case o.HasQuorum && o.Leader == 0 && m.Status.Leader != 0:
		return LeaderUnseen
	case !o.HasQuorum || o.Leader == 0:
		return Leaderless
	case cutOff || !o.follows(m):
		return CutOff
	case o.isCorrupt(m):
		return CorruptData
	case !m.CaughtUp:
		return Behind
	}
	return Healthy
}

// isNamedLeader reports whether other members follow m as their leader, even if m does not answer.
func (o *Observation) isNamedLeader(m *Member) bool {
	return o.HasQuorum && o.has(func(other *Member) bool { return other.Status != nil && other.Status.Leader == m.ID })
}

// IsBusy reports whether a majority of the voters follows a leader, although the cluster did not answer a linearizable
// request in time. etcd answers no such request while it applies a large deletion. A leader that has lost its quorum steps
// down within seconds, so a cluster that stays busy still has its quorum.
func (o *Observation) IsBusy() bool {
	if o.HasQuorum || o.hasConflictingData() {
		return false
	}

	majority := quorum.Majority(o.count(func(m *Member) bool { return !m.Learner }))
	return o.has(func(leader *Member) bool {
		follows := func(m *Member) bool { return !m.Learner && m.Status != nil && m.Status.Leader == leader.ID }
		return follows(leader) && o.count(follows) >= majority
	})
}

// Summary describes in one line how many failures the cluster tolerates. Without a reachable leader, no member is
// considered healthy, so Summary counts the responding voters instead.
func (o *Observation) Summary() string {
	count := o.Reported().Count()
	isSeen := count.Able+count.Corrupt >= count.Quorum()
	switch {
	case o.localOnly && count.Tolerates() >= 0:
		return fmt.Sprintf("%s, %d connected, quorum %d: can lose %d",
			english.Plural(count.Voters, "voter", ""), count.Able, count.Quorum(), count.Tolerates())
	case o.HasQuorum && o.Leader != 0 && isSeen:
		return count.String() + o.rejoinCaveat()
	}

	answering := o.count(func(m *Member) bool { return !m.Learner && m.Status != nil })
	missing := count.Quorum() - answering
	voters := fmt.Sprintf("%s, %d answer", english.Plural(count.Voters, "voter", ""), answering)
	if count.Voters == 1 {
		voters = fmt.Sprintf("1 voter, %d answer", answering)
	}
	if answering == 1 {
		voters += "s"
	}
	voters += fmt.Sprintf(", quorum %d: ", count.Quorum())

	switch {
	case o.HasQuorum && o.Leader != 0:
		return voters + "the cluster has quorum, but too few members look healthy from this host"
	case o.HasQuorum:
		return voters + "the cluster has quorum, but the leader is unreachable from this host"
	case o.IsBusy():
		return voters + "the cluster has a leader, but does not answer in time"
	case missing > 1:
		return voters + fmt.Sprintf("quorum is lost, %d more have to come back", missing)
	case missing == 1:
		return voters + "quorum is lost, 1 more has to come back"
	}
	return voters + "quorum is lost, because there is no leader"
}

// Label returns the name of the member with the given id. It returns the id as text if the member has no name or no
// longer exists.
func (o *Observation) Label(id quorum.ID) string {
	if m := o.Member(id); m != nil {
		return m.Label()
	}
	return id.String()
}

package salvage

import (
	"encoding/json"
	"maps"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// set is a set of member ids.
type set map[uint64]bool

// members is the cluster's membership as recorded in a db.
type members struct {
	listed           map[uint64]dbfile.Member
	voters, learners set
}

func newMembers() members {
	return members{listed: make(map[uint64]dbfile.Member), voters: make(set), learners: make(set)}
}

func membersOf(c *dbfile.Content) members {
	m := newMembers()
	for _, member := range slices.Concat(c.StaleMembers, c.Members) {
		m.listed[member.ID] = member
	}
	for _, member := range c.Members {
		if member.IsLearner {
			m.learners[member.ID] = true
		} else {
			m.voters[member.ID] = true
		}
	}
	return m
}

// memberSets returns the memberships that may be in effect: the db's membership, and the membership after each change
// that the db has not applied yet. It omits the memberships that a committed change has superseded.
func (h *history) memberSets(now members, applied uint64) ([]members, error) {
	all := []members{now}
	for _, e := range h.empty.after(applied) {
		entry, err := e.load()
		if err != nil {
			return nil, err
		}
		var change raftpb.ConfChange
		if entry.GetType() != raftpb.EntryConfChange || proto.Unmarshal(entry.Data, &change) != nil {
			continue
		}

		now.voters = maps.Clone(now.voters)
		now.learners = maps.Clone(now.learners)
		id := change.GetNodeId()
		var added dbfile.Member
		if json.Unmarshal(change.Context, &added) == nil && now.listed[id].ID == 0 {
			now.listed[id] = added
		}

		switch change.GetType() {
		case raftpb.ConfChangeAddNode: // also promotes a learner
			now.voters[id] = true
		case raftpb.ConfChangeAddLearnerNode:
			now.learners[id] = true
		case raftpb.ConfChangeRemoveNode:
			delete(now.voters, id)
			delete(now.learners, id)
		}

		if entry.GetIndex() <= h.commit {
			all = nil
		}
		all = append(all, now)
	}

	return all, nil
}

// list returns the voters and the learners, in order of their ids.
func (m members) list() (all []dbfile.Member) {
	for _, id := range slices.Sorted(maps.Keys(m.listed)) {
		member := m.listed[id]
		member.IsLearner = !m.voters[id]
		if m.voters[id] || m.learners[id] {
			all = append(all, member)
		}
	}
	return all
}

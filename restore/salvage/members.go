package salvage

import (
	"context"
	"encoding/json"
	"errors"
	"maps"
	"slices"

	"go.etcd.io/raft/v3/raftpb"
	"google.golang.org/protobuf/proto"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// set is a set of member ids.
type set map[uint64]bool

// members are the members of the cluster by a db.
type members struct {
	listed           map[uint64]dbfile.Member
	voters, learners set
}

func newMembers() members {
	return members{listed: make(map[uint64]dbfile.Member), voters: make(set), learners: make(set)}
}

// readMembers reads the members from their list, and corrects it by the configuration of raft, which etcd keeps in its db since
// 3.5: etcd before 3.5.20 did not write promotions to the list, and early versions can leave removed members in it. After a
// restore, the configuration still has the ids of the old cluster, until the members change.
func readMembers(ctx context.Context, db *dbfile.File, c *dbfile.Content) (members, error) {
	m := newMembers()
	var raft struct{ Voters, Learners []uint64 }
	err := db.ForEach(ctx, "meta", []byte("confState"), func(key, value []byte) error {
		if string(key) == "confState" {
			if err := json.Unmarshal(value, &raft); err != nil {
				return err
			}
		}
		return errRead
	})
	if err != nil && !errors.Is(err, errRead) {
		return m, err
	}
	for _, member := range c.Members {
		m.listed[member.ID] = member
	}
	restored := slices.ContainsFunc(raft.Voters, func(id uint64) bool {
		_, listed := m.listed[id]
		return !listed
	})
	for _, member := range c.Members {
		switch {
		case slices.Contains(raft.Voters, member.ID):
			m.voters[member.ID] = true
		case len(raft.Voters) > 0 && !restored && !slices.Contains(raft.Learners, member.ID): // it was removed
		case member.IsLearner:
			m.learners[member.ID] = true
		default:
			m.voters[member.ID] = true
		}
	}
	return m, nil
}

// errRead ends an iteration.
var errRead = errors.New("what was wanted has been read")

// memberSets returns the members by a db, and then those after each change in the log behind the entry at applied. It
// leaves out what was replaced by a change that is known to be committed.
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
		now.voters, now.learners = maps.Clone(now.voters), maps.Clone(now.learners)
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

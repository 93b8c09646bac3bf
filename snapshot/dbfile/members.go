package dbfile

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"
	"strconv"
)

// This file decides which members a db lists.

// Member is a member of the cluster.
//
// etcd 3.5.1 to 3.5.19 write a member's entry only once, when the member is added. Such an entry has no client URLs. If
// the member joined an existing cluster, the entry also has no name.
type Member struct {
	ID         uint64   `json:"id"`
	Name       string   `json:"name"`
	PeerURLs   []string `json:"peerURLs"`
	ClientURLs []string `json:"clientURLs"`
	IsLearner  bool     `json:"isLearner"`
}

// Label returns the name of the member, or its id if it has no name.
func (m Member) Label() string { return cmp.Or(m.Name, strconv.FormatUint(m.ID, 16)) }

// MemberAt returns the member that has one of the peer URLs, or nil.
func MemberAt(members []Member, peerURLs []string) *Member {
	for i, m := range members {
		if slices.ContainsFunc(m.PeerURLs, func(u string) bool { return slices.Contains(peerURLs, u) }) {
			return &members[i]
		}
	}
	return nil
}

// Voters returns the members that are not learners.
func Voters(members []Member) []Member {
	return slices.DeleteFunc(slices.Clone(members), func(m Member) bool { return m.IsLearner })
}

func (c *Content) addMember(key, value []byte) error {
	var m Member
	if err := json.Unmarshal(value, &m); err != nil {
		return corruptRecord("member %q is not readable: %v", abbreviate(key), err)
	}
	c.Members = append(c.Members, m)
	return nil
}

// confState is the raft configuration. Since 3.5, etcd writes it to the meta bucket on each membership change.
type confState struct{ Voters, Learners []uint64 }

// correctMembers updates c.Members to match the raft configuration in the meta bucket. It ignores all other entries of
// that bucket.
//
// etcd before 3.5.20 did not write promotions to the members bucket, and early versions can leave removed members there.
func (c *Content) correctMembers(key, value []byte) error {
	if string(key) != "confState" {
		return nil
	}

	var raft confState
	if err := json.Unmarshal(value, &raft); err != nil {
		return corruptRecord("raft configuration %q is not readable: %v", abbreviate(value), err)
	}

	listed := c.Members
	isCurrent := raft.isCurrent(c)
	c.Members = nil
	for _, m := range listed {
		votes := slices.Contains(raft.Voters, m.ID)
		wasPromoted := votes && m.IsLearner
		wasRemoved := isCurrent && !votes && !slices.Contains(raft.Learners, m.ID)

		if wasPromoted || wasRemoved {
			c.StaleMembers = append(c.StaleMembers, m)
		}
		if !wasRemoved {
			m.IsLearner = m.IsLearner && !votes
			c.Members = append(c.Members, m)
		}
	}

	return nil
}

// isCurrent reports whether the raft configuration is known to describe the members listed in c.
//
// A restore replaces the members, but keeps the old cluster's raft configuration until the next membership change. Comparing
// member ids does not always reveal an outdated configuration. For example, when a one-member cluster is restored as three
// members, the first member can keep its old id.
//
// So isCurrent also requires proof of a membership change: a learner, a removed member, or two members with the same peer URL.
// A freshly restored cluster has none of these.
func (raft confState) isCurrent(c *Content) bool {
	hasChanged := c.Removed > 0
	ids := make(map[uint64]bool)
	urls := make(map[string]bool)
	for _, m := range c.Members {
		ids[m.ID] = true
		hasChanged = hasChanged || m.IsLearner
		for _, url := range m.PeerURLs {
			hasChanged = hasChanged || urls[url]
			urls[url] = true
		}
	}

	hasOthers := slices.ContainsFunc(raft.Voters, func(id uint64) bool { return !ids[id] })
	return len(raft.Voters) > 0 && hasChanged && !hasOthers
}

// RemovedMembers returns the ids of the members that were removed from the cluster. A restore empties this list. It returns a
// [*CorruptError] if an id is invalid.
func (f *File) RemovedMembers(ctx context.Context) (ids []uint64, err error) {
	err = f.ForEach(ctx, bucketMembersRemoved, nil, func(key, _ []byte) error {
		id, err := strconv.ParseUint(string(key), 16, 64)
		if err != nil {
			return corruptRecord("removed member %q has an invalid id", abbreviate(key))
		}
		ids = append(ids, id)
		return nil
	})
	if errors.Is(err, ErrNoBucket) {
		return nil, nil
	}
	return ids, err
}

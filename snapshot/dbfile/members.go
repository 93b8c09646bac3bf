package dbfile

import (
	"encoding/json"
	"slices"
)

// Member is a member of the cluster.
//
// etcd 3.5.1 to 3.5.19 write a member only once, when it is added. It then has no client URLs, and no name if it has joined later.
type Member struct {
	ID         uint64   `json:"id"`
	Name       string   `json:"name"`
	PeerURLs   []string `json:"peerURLs"`
	ClientURLs []string `json:"clientURLs"`
	IsLearner  bool     `json:"isLearner"`
}

func (c *Content) addMember(key, value []byte) error {
	var m Member
	if err := json.Unmarshal(value, &m); err != nil {
		return corruptRecord("member %q is not readable: %v", abbreviate(key), err)
	}
	c.Members = append(c.Members, m)
	return nil
}

// confState is the configuration of raft. Since 3.5, etcd writes it to the meta bucket with each change of the members.
type confState struct{ Voters, Learners []uint64 }

// correctMembers corrects the members by the configuration of raft, if this entry of the meta bucket is that. etcd before 3.5.20
// did not write promotions to the members bucket, and early versions can leave removed members in it.
func (c *Content) correctMembers(key, value []byte) error {
	if string(key) != "confState" {
		return nil
	}
	var raft confState
	if err := json.Unmarshal(value, &raft); err != nil {
		return corruptRecord("raft configuration %q is not readable: %v", abbreviate(value), err)
	}
	listed, isCurrent := c.Members, raft.isCurrent(c)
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

// isCurrent reports whether the configuration is known to be that of the listed members. A restore replaces the members, and keeps
// the configuration of the old cluster until they change. Ids do not always show that: one member can be restored as the first of
// three, with its old id. But a restore leaves no learner, no removed member and no two members with one peer URL.
func (raft confState) isCurrent(c *Content) bool {
	hasChanged := c.Removed > 0
	ids, urls := make(map[uint64]bool), make(map[string]bool)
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

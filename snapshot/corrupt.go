package snapshot

import (
	"context"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
)

// hasCorruptAlarm reports whether the member's status lists a CORRUPT alarm, such as "memberID:1234 alarm:CORRUPT". It
// ignores the member id, because the alarm may name a healthy member or no member.
func (m *Member) hasCorruptAlarm() bool {
	return slices.ContainsFunc(m.Status.Errors, func(e string) bool { return strings.Contains(e, "alarm:CORRUPT") })
}

// withoutCorrupt filters out the members that may be corrupt. While a CORRUPT alarm is active, it keeps only members
// whose data matches a majority of the voters. Without such a majority, any member may be corrupt, and the error is
// [fail.ErrUnsafe].
func (c *Cluster) withoutCorrupt(ctx context.Context, members []*Member) ([]*Member, error) {
	if !slices.ContainsFunc(members, (*Member).hasCorruptAlarm) {
		return members, nil
	}

	majority := c.majority(ctx)
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if len(majority) == 0 {
		return nil, fail.WithHint(fail.Unsafef("no member to take a snapshot from: a CORRUPT alarm is active, "+
			"so a member is trusted only if a majority of the voters have the same data as that member. etcdha could not find such a majority"),
			"compare the members: %s\nsave the data of one member: %s",
			advice.Command("etcdha member status --hash"), advice.EmergencySave(advice.AnyURL))
	}

	return slices.DeleteFunc(members, func(m *Member) bool {
		differs := !slices.Contains(majority, m.ID)
		if differs {
			c.log.Warn("skipping a member", "member", m.String(), "reason",
				"a CORRUPT alarm is active, and this member's data may differ from the majority")
		}
		return differs
	}), nil
}

// majority returns the ids of a majority of voters with identical data, or nil if there is no such majority. It queries all
// voters one at a time, even voters that are not among the endpoints. etcd accepts no writes during a CORRUPT alarm, so hashes
// that are taken at different times are comparable.
func (c *Cluster) majority(ctx context.Context) []uint64 {
	type content struct {
		hash                uint32
		revision, compacted int64
	}

	c.Discover(ctx)

	voters := 0
	holders := make(map[content][]uint64)
	for _, listed := range c.listMembers(ctx) {
		if listed.IsLearner {
			continue
		}
		voters++

		m := c.Member(listed.ID)
		if m == nil {
			continue
		}
		resp, err := m.hashKV(ctx, 0, hashTimeout)
		if err != nil {
			c.log.Warn("a member did not return the hash of its data", "member", m.String(), "error", err)
			continue
		}

		state := content{resp.Hash, hashedRevision(resp), resp.CompactRevision}
		holders[state] = append(holders[state], m.ID)
	}

	for _, ids := range holders {
		if len(ids) > voters/2 {
			return ids
		}
	}
	return nil
}

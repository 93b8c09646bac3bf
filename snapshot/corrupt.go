package snapshot

import (
	"context"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
)

// hasCorruptAlarm reports whether the errors in Status include the alarm, such as
// "memberID:1234 alarm:CORRUPT". It ignores the id: the alarm may name a good member, or none.
func (m *Member) hasCorruptAlarm() bool {
	return slices.ContainsFunc(m.Status.Errors, func(e string) bool { return strings.Contains(e, "alarm:CORRUPT") })
}

// withoutCorrupt returns the members that hold the same data as a majority of the voters, if a
// CORRUPT alarm is on. If there is no such majority, any member may be wrong, and the error is
// [fail.ErrUnsafe].
func (c *Cluster) withoutCorrupt(ctx context.Context, members []*Member) ([]*Member, error) {
	if !slices.ContainsFunc(members, (*Member).hasCorruptAlarm) {
		return members, nil
	}
	right := c.majority(ctx)
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if len(right) == 0 {
		return nil, fail.WithHint(fail.Unsafef("no member to take a snapshot from: a CORRUPT alarm is active, so a member is trusted "+
			"only if a majority of the voters have the same data as that member. etcdha could not find such a majority"),
			"compare the members: etcdha member status --hash\nsave the data of one member: etcdha snapshot save FILE --emergency "+
				"--endpoints=URL")
	}
	return slices.DeleteFunc(members, func(m *Member) bool {
		wrong := !slices.Contains(right, m.ID)
		if wrong {
			c.log.Warn("member not used", "member", m.String(), "reason",
				"a CORRUPT alarm is active, and this member's data may differ from the majority")
		}
		return wrong
	}), nil
}

// majority returns the voters that hold the same data, if they are a majority. It asks all voters, one at
// a time, including those that are not among the endpoints. It can compare their newest hashes, because
// etcd writes nothing while the alarm is on.
func (c *Cluster) majority(ctx context.Context) []uint64 {
	type content struct {
		hash                uint32
		revision, compacted int64
	}
	c.Discover(ctx)
	voters := 0
	holders := make(map[content][]uint64)
	for _, listed := range c.list(ctx) {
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
			c.log.Warn("member gives no hash", "member", m.String(), "error", err)
			continue
		}
		has := content{resp.Hash, hashedRevision(resp), resp.CompactRevision}
		holders[has] = append(holders[has], m.ID)
	}
	for _, ids := range holders {
		if len(ids) > voters/2 {
			return ids
		}
	}
	return nil
}

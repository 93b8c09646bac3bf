package snapshot

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// LiveHash determines whether a save compares the snapshot with the HashKV of the live member.
type LiveHash string

const (
	LiveAuto LiveHash = "auto" // compare only if the member can compute the hash in about a second
	LiveOn   LiveHash = "on"
	LiveOff  LiveHash = "off"
)

// hashTimeout limits a HashKV request. It is long, because a member with a cold page cache is slow, and the member
// keeps computing after a timeout anyway.
const hashTimeout = 5 * time.Minute

// liveResult is the result of comparing a snapshot with a live member.
type liveResult struct {
	verdict Verdict
	detail  string
}

// compareLive compares the snapshot's HashKV with the HashKV of m at the same revision. The hash depends on the compact revision,
// so the snapshot is hashed with the compact revision that m reports.
func compareLive(ctx context.Context, m *Member, db *dbfile.File, report *dbfile.Report) liveResult {
	revision := report.CurrentRevision()
	resp, err := m.hashKV(ctx, revision, hashTimeout)
	// A member reports a compact revision of -1 before its first compaction.
	if err == nil && max(resp.CompactRevision, 0) < report.CompactRevision && m.Status.Header.Revision == revision {
		// The member reports an older compact revision than the snapshot has, so the response came from etcd's cache of earlier hashes.
		// Ask again with revision 0, which bypasses the cache and returns the hash at the newest revision.
		resp, err = m.hashKV(ctx, 0, hashTimeout)
		if err == nil && hashedRevision(resp) != revision {
			return liveResult{NotComparable, fmt.Sprintf("%s has advanced to revision %d", m, hashedRevision(resp))}
		}
	}
	if err != nil {
		return liveResult{NotComparable, describeHashError(m, revision, err)}
	}

	want, known := report.HashKVAt(revision, resp.CompactRevision)
	if !known {
		want, err = db.HashKV(ctx, revision, resp.CompactRevision)
	}

	switch {
	case errors.Is(err, dbfile.ErrNotComparable):
		return liveResult{NotComparable,
			fmt.Sprintf("cannot compare hashes: member %s is compacted at revision %d, but the snapshot is compacted at %d", m,
				resp.CompactRevision, report.CompactRevision)}
	case err != nil:
		return liveResult{NotComparable, err.Error()}
	case want != resp.Hash:
		return liveResult{Mismatch, fmt.Sprintf("HashKV at revision %d is %08x in the snapshot, but %08x on %s", revision, want,
			resp.Hash, m)}
	}
	return liveResult{Match, fmt.Sprintf("HashKV %08x at revision %d, same on %s", want, revision, m)}
}

// hashedRevision returns the revision at which the hash was computed. etcd 3.5 does not report it, so the header's revision is
// the fallback. etcd reads the header's revision after hashing, so the fallback may be too high.
func hashedRevision(resp *pb.HashKVResponse) int64 {
	if resp.HashRevision == 0 {
		return resp.GetHeader().GetRevision()
	}
	return resp.HashRevision
}

func describeHashError(m *Member, revision int64, err error) string {
	switch text := err.Error(); {
	case strings.Contains(text, "required revision has been compacted"):
		return fmt.Sprintf("revision %d has already been compacted on %s", revision, m)
	case strings.Contains(text, "required revision is a future revision"):
		return fmt.Sprintf("%s has not reached revision %d", m, revision)
	}
	return etcdclient.Explain(m.Endpoint, err).Error()
}

// Live compares a snapshot with the live member from which it was taken. sourceID is the id of that member, or 0 if the
// member is unknown. For 0, Live uses the first endpoint.
//
// If allMembers is true, Live compares the snapshot with every member. It asks one member at a time, and asks the leader
// last.
func (c *Cluster) Live(ctx context.Context, db *dbfile.File, report *dbfile.Report, sourceID uint64, allMembers bool,
	now func() time.Time,
) Checks {
	var checks Checks
	if allMembers || sourceID != 0 && c.Member(sourceID) == nil {
		for _, name := range c.Discover(ctx) {
			if allMembers {
				checks = append(checks, Check{Name: RungLive, Verdict: NotComparable, Detail: name + " does not answer"})
			}
		}
	}

	members := c.Members
	if !allMembers {
		m := c.Members[0]
		if sourceID != 0 {
			m = c.Member(sourceID)
		}
		if m == nil {
			return Checks{{Name: RungLive, Verdict: NotComparable, Detail: fmt.Sprintf("the source member %x is not responding", sourceID)}}
		}
		members = []*Member{m}
	}

	members = slices.Clone(members)
	slices.SortStableFunc(members, func(a, b *Member) int { return rank(a) - rank(b) })

	for _, m := range members {
		start := now()
		r := compareLive(ctx, m, db, report)
		checks = append(checks, Check{Name: RungLive, Verdict: r.verdict, Detail: r.detail, Seconds: now().Sub(start).Seconds()})
	}
	return checks
}

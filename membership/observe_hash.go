package membership

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/membership/quorum"
)

// AgreeHash compares the voters' data at one revision, and returns findings about any differences.
//
// It compares only the voters that are up to date, because the revision of a lagging voter may already be compacted on the
// others. Without a leader, it compares all voters that answer. Two hashes are comparable only if both voters were last
// compacted at the same revision. For each responding voter that cannot be compared, the result has a finding with the
// severity [Notice]. Learners are skipped.
//
// A member applies no writes while it computes a hash. The members are therefore asked one at a time, and the leader last.
//
// AgreeHash also stores its result in o. From then on, a voter is considered corrupt if its data differs from the
// majority's, regardless of which member an alarm names.
//
// It returns an error if no member computes a hash.
func AgreeHash(ctx context.Context, r Reader, o *Observation) ([]Finding, error) {
	members, found := toCompare(o)
	o.comparison = &hashComparison{asked: make(map[quorum.ID]int64)}

	// Compare at the newest revision that all members have.
	var revision int64
	for _, m := range members {
		o.comparison.asked[m.ID] = m.Status.Revision
		if revision == 0 || m.Status.Revision < revision {
			revision = m.Status.Revision
		}
	}
	slices.SortStableFunc(members, func(a, b *Member) int { return rankLeader(o, a) - rankLeader(o, b) })

	hashes := make(map[Hash][]*Member) // members by hash
	var first error
	for i, m := range members {
		h, err := hashOf(ctx, r, o, m, revision)
		if ctx.Err() != nil {
			return nil, ctx.Err()
		}
		if err != nil {
			if first == nil {
				first = err
			}
			found = append(found, Finding{Severity: Notice, Code: finding.HashMissing, Member: m.Label(),
				Text: fmt.Sprintf("%s did not return a hash: %v", m.Label(), err)})

			if mayStillHash(err) {
				for _, next := range members[i+1:] {
					found = append(found, Finding{Severity: Notice, Code: finding.HashMissing, Member: next.Label(),
						Text: fmt.Sprintf("%s was skipped, because %s may still be computing its hash. "+
							"A member pauses writes while it computes a hash, so only one member is asked at a time", next.Label(), m.Label())})
				}
				break
			}
			continue
		}

		hashes[h] = append(hashes[h], m)
	}

	if len(hashes) == 0 {
		return nil, fmt.Errorf("compare hashes: %w", first)
	}

	bypassCache(ctx, r, hashes)

	o.comparison.classify(o, hashes)
	return append(o.compareHashes(hashes), found...), nil
}

// bypassCache replaces the hashes that members have taken from their cache, if that makes them incomparable.
//
// Asked for exactly the revision of a compaction, etcd returns the hash that it computed before that compaction, unless it
// has restarted since. A cluster stays at such a revision if nothing is written after a compaction, or after a restore that
// raised the revision. The revision 0 bypasses the cache.
func bypassCache(ctx context.Context, r Reader, hashes map[Hash][]*Member) {
	all := slices.Collect(maps.Keys(hashes))
	if !slices.ContainsFunc(all, func(h Hash) bool { return h.CompactRevision == h.Revision }) {
		return
	}

	isHashing := false // only one member at a time may pause its writes
	for _, cached := range slices.DeleteFunc(all, func(h Hash) bool { return h.CompactRevision == h.Revision }) {
		members := hashes[cached]
		delete(hashes, cached)

		for _, m := range members {
			h := cached
			if !isHashing {
				fresh, err := r.Hash(ctx, m.Endpoint, 0)
				isHashing = mayStillHash(err)
				if err == nil && fresh.Revision == cached.Revision {
					h = fresh
				}
			}
			hashes[h] = append(hashes[h], m)
		}
	}
}

// mayStillHash reports whether a member may still be computing its hash although the request has failed.
func mayStillHash(err error) bool {
	switch status.Code(err) {
	case codes.DeadlineExceeded, codes.Canceled, codes.Unavailable:
		return true
	}
	return errors.Is(err, context.DeadlineExceeded)
}

// hashOf asks a member for its hash at a revision.
//
// A CORRUPT alarm blocks writes, so during that alarm hashOf ignores the revision and asks for the hash of all data. This
// has two advantages. The hash also differs if a member has lost or gained a revision. And etcd computes a fresh hash,
// instead of returning one that it cached at a compaction. A cached hash would have a different compact revision.
func hashOf(ctx context.Context, r Reader, o *Observation, m *Member, revision int64) (Hash, error) {
	if !o.Alarmed(Corrupt) {
		return r.Hash(ctx, m.Endpoint, revision)
	}

	h, err := r.Hash(ctx, m.Endpoint, 0)
	if err == nil && h.Revision != m.Status.Revision {
		err = fmt.Errorf("%s: the member's data changed during the comparison, and is now at revision %d. "+
			"A CORRUPT alarm blocks all writes, so the alarm was probably cleared in the meantime", m.Endpoint, h.Revision)
	}
	return h, err
}

// toCompare returns the voters that should have the same data now, and a notice for each voter that has not caught up.
func toCompare(o *Observation) (members []*Member, others []Finding) {
	for _, m := range o.Listed() {
		switch {
		case m.Status == nil || m.Learner:
		case o.Leader != 0 && (!o.follows(m) || !m.CaughtUp), o.Alarmed(Corrupt) && !m.Status.alarmed(Corrupt):
			others = append(others, Finding{Severity: Notice, Code: finding.HashMissing, Member: m.Label(),
				Text: fmt.Sprintf("%s was not compared: it has not caught up with the leader", m.Label())})
		default:
			members = append(members, m)
		}
	}
	return members, others
}

func (s *Status) alarmed(t AlarmType) bool {
	return slices.ContainsFunc(s.Alarms, func(a Alarm) bool { return a.Type == t })
}

// rankLeader returns a sort key that puts the leader last.
func rankLeader(o *Observation, m *Member) int {
	if m.ID == o.Leader {
		return 1
	}
	return 0
}

// compareHashes returns findings for members whose hashes differ. It also returns notices for members that cannot be
// compared, because they were compacted at different revisions.
func (o *Observation) compareHashes(hashes map[Hash][]*Member) []Finding {
	byCompaction := make(map[int64][]Hash)
	for h := range hashes {
		byCompaction[h.CompactRevision] = append(byCompaction[h.CompactRevision], h)
	}

	var found []Finding
	for compacted, differing := range byCompaction {
		if len(differing) > 1 {
			found = append(found, o.hashMismatchFinding(differing, hashes))
		}

		if len(byCompaction) > 1 {
			for _, h := range differing {
				found = append(found, Finding{Severity: Notice, Code: finding.HashNotComparable, Member: labels(hashes[h], ","),
					Text: fmt.Sprintf("cannot compare the hash of %s: it was compacted at a different revision (%d) than the other members",
						labels(hashes[h], " and "), compacted),
					Remedy: advice.Prose("try again in a minute")})
			}
		}
	}

	slices.SortFunc(found, func(a, b Finding) int { return strings.Compare(a.Code+a.Text, b.Code+b.Text) })
	return found
}

func (o *Observation) hashMismatchFinding(differing []Hash, hashes map[Hash][]*Member) Finding {
	newest := slices.MaxFunc(differing, func(a, b Hash) int { return int(a.Revision - b.Revision) }).Revision
	var words []string
	for _, h := range differing {
		has := fmt.Sprintf("%s %08x", labels(hashes[h], " and "), h.Hash)
		if h.Revision != newest {
			has += fmt.Sprintf(" at revision %d", h.Revision)
		}
		words = append(words, has)
	}
	slices.Sort(words)

	f := Finding{Severity: Critical, Code: finding.HashDiffers,
		Text:   fmt.Sprintf("members have different data at revision %d: %s", newest, strings.Join(words, ", ")),
		Remedy: o.dataRemedy()}
	o.leaveToInstaller(&f)
	return f
}

func labels(members []*Member, separator string) string {
	var names []string
	for _, m := range members {
		names = append(names, m.Label())
	}
	return strings.Join(names, separator)
}

package restore

import (
	"math"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
)

// A client resumes its watch at the last revision that it has seen. If a restore goes back below that revision, the client gets
// neither events nor an error. A restore therefore raises ("bumps") the revision above all that clients can have seen.

// KubernetesBump is the smallest bump that a restore chooses. etcd's documentation recommends it for Kubernetes. No cluster
// writes a billion revisions between a snapshot and its restore.
const KubernetesBump = 1_000_000_000

// KubernetesBumpAbove returns a bump that raises a snapshot's revision above the highest revision that the cluster is
// known to have had. [KubernetesBump] is not enough if an earlier restore of the same snapshot has already bumped the
// cluster.
//
// The result is a multiple of KubernetesBump, so that all hosts compute the same bump even if a backup is added in the meantime.
func KubernetesBumpAbove(revision, highest int64) uint64 {
	const margin = KubernetesBump / 2 // allows for writes after the last backup
	ahead := max(1, highest+margin-revision)
	return uint64((ahead + KubernetesBump - 1) / KubernetesBump * KubernetesBump)
}

// The clock counts BumpStep revisions for each tick since clockStart. That is 100,000 revisions a second, which is more than etcd
// can write. Revisions stay below 10^14 until 2057, so clients that keep 14 digits of a number, as Lua does, read them exactly.
const (
	// BumpStep divides every bump that a restore chooses.
	BumpStep = 10_000

	// RecoveryBumpStep divides the bump of every recovery, so that its final comparison can tell the bump from the writes.
	RecoveryBumpStep = 100 * BumpStep

	tick = 100 * time.Millisecond
)

var clockStart = time.Date(2026, time.January, 1, 0, 0, 0, 0, time.UTC)

// ClockBump is like [KubernetesBumpAbove], but also raises the revision to a value that grows with the time. The result is
// therefore above the revisions of an earlier restore, even if nothing is known of that restore.
//
// Two hosts get different results, so use it only if one host decides for the whole cluster.
func ClockBump(revision, highest int64, now time.Time) uint64 {
	least := KubernetesBumpAbove(revision, highest)
	if now.Before(clockStart) {
		return least
	}

	ticks := int64(now.Sub(clockStart) / tick)
	bump := (ticks - revision/BumpStep) * BumpStep
	if bump >= int64(least) {
		return uint64(bump)
	}

	// The cluster is ahead of the clock, as it is for some hours after a restore. Let the bump grow with the time all the same.
	return least + uint64(bump%KubernetesBump+KubernetesBump)%KubernetesBump
}

// chooseBump sets p.BumpRevision for a snapshot with the given revision. served is the data that clients have used on this host.
//
// The hosts of several members must get the same bump without talking, so they use neither their clocks nor their old data.
func (p *plan) chooseBump(revision int64, served []OldData) error {
	highest := max(p.HighestRevision, highestRevision(served))
	isAlone := len(p.members) == 1

	switch {
	case p.KeepRevision:
	case p.BumpRevision == 0 && isAlone:
		p.BumpRevision = ClockBump(revision, highest, p.Now())
	case p.BumpRevision == 0:
		p.BumpRevision = KubernetesBumpAbove(revision, p.HighestRevision)
	case isAlone && highest-revision >= int64(min(p.BumpRevision, math.MaxInt64)):
		p.BumpRevision = KubernetesBumpAbove(revision, highest)
	}
	return checkBump(revision, p.BumpRevision)
}

func checkBump(revision int64, by uint64) error {
	if by > math.MaxInt64-uint64(revision) {
		return fail.WithHint(fail.Usagef("--bump-revision %d is too large", by), "omit --bump-revision, and the restore chooses one")
	}
	return nil
}

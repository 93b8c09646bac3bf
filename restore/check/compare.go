// Package check compares a restored cluster with the snapshot that it was restored from. It only reads, and allows for
// what was written since the restore. [Snapshot.Verify] judges a restore by hand.
package check

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/restore"
	"github.com/etcdha/etcdha/snapshot"
)

// Compare compares only the numbers of the snapshot with those of the cluster. It is for the end of a recovery, whose data may
// come from the members' disks and be newer than the snapshot.
func (s *Snapshot) Compare(cluster *Cluster) snapshot.Checks {
	checks := snapshot.Checks{s.compareVoters(cluster.Members)}
	if cluster.revision == 0 {
		return checks
	}
	return append(checks,
		s.compareRevision(cluster.revision),
		s.compareKeys(cluster),
		s.compareLeases(cluster.leases),
		checkAlarms(cluster.Members),
	)
}

func (s *Snapshot) compareVoters(o *membership.Observation) snapshot.Check {
	check := snapshot.Check{Name: "voters", Verdict: snapshot.Match}
	var names []string
	for _, m := range o.Listed() {
		if !m.Learner {
			names = append(names, m.Label())
		}
	}

	n := o.State().Count()
	check.Detail = fmt.Sprintf("%s: %d of %d healthy", strings.Join(names, ", "), n.Able, n.Voters)
	if n.Able < n.Voters {
		check.Verdict = snapshot.Mismatch
		check.Detail += "; etcdha member status shows why"
	}

	if before := len(s.voters); before > n.Voters {
		check.Detail += fmt.Sprintf("; before the restore there were %d: %s", before, strings.Join(s.voters, ", "))
		if n.Able == n.Voters {
			check.Verdict = snapshot.NotComparable
		}
	}

	return check
}

// bumpThreshold is the smallest increase of the revision that counts as a bump. A bump is a deliberate jump of the
// revision during a restore, and is always larger than this threshold. Ordinary writes between the restore and the check
// add fewer revisions than this threshold.
const bumpThreshold = 1_000_000

// compareRevision checks that the revision did not go backward, which would make Kubernetes watchers miss changes.
func (s *Snapshot) compareRevision(revision int64) snapshot.Check {
	check := snapshot.Check{Name: "revision", Verdict: snapshot.Match, Detail: fmt.Sprintf("%d now, %d in the snapshot", revision,
		s.revision)}
	switch {
	case revision < s.revision:
		check.Verdict = snapshot.Mismatch
		check.Detail += ": this cluster was not restored from the snapshot"
	case s.Kubernetes && revision < max(s.highest, s.revision+bumpThreshold):
		check.Verdict = snapshot.Mismatch
		check.Detail += ": the revision was not bumped, so controllers and kubelets will miss changes; restore again, without --bump-revision"
	}
	return check
}

// countKeys reports the number of keys in the cluster and in the snapshot.
func (s *Snapshot) countKeys(cluster *Cluster) snapshot.Check {
	return snapshot.Check{Name: "keys", Verdict: snapshot.Match, Detail: fmt.Sprintf("%d now, %d in the snapshot", cluster.keys, s.keys)}
}

// compareKeys compares the number of keys. Each write since the restore may have added or removed a key.
func (s *Snapshot) compareKeys(cluster *Cluster) snapshot.Check {
	// After a restore by hand, this number also has a part of the bump, so it is not printed.
	writes := max(0, cluster.revision-s.revision) % restore.RecoveryBumpStep
	check := s.countKeys(cluster)

	// A restore that raises (bumps) the revision leaves one marker record without a key in the db. The snapshot's key
	// count includes such a record, so allow for one missing key.
	const marker = 1
	if missing := s.keys - cluster.keys; missing > writes+marker {
		// More keys are missing than there were writes. That alone proves no mismatch, because a single write can delete
		// many keys.
		check.Verdict = snapshot.NotComparable
		check.Detail += fmt.Sprintf(": %d are missing", missing)
		switch {
		case s.leases != nil && cluster.leases < *s.leases:
			check.Detail += ", because leases have expired and their keys were deleted"
		case s.Kubernetes:
			check.Verdict = snapshot.Mismatch
		}
	} else if missing != 0 && writes > 0 {
		check.Detail += "; later writes can explain the difference"
		if missing > 0 {
			check.Detail += " (deletions, expired leases)"
		}
	}

	return check
}

// compareLeases reports the number of leases in the cluster and in the snapshot.
// A difference is not a failure, because leases expire.
func (s *Snapshot) compareLeases(leases int) snapshot.Check {
	check := snapshot.Check{Name: "leases", Verdict: snapshot.Match, Detail: fmt.Sprint(leases)}
	if s.leases != nil {
		check.Detail += fmt.Sprintf(" now, %d in the snapshot", *s.leases)
	}
	return check
}

func checkAlarms(o *membership.Observation) snapshot.Check {
	check := snapshot.Check{Name: "alarms", Verdict: snapshot.Match, Detail: "none"}
	if len(o.Alarms) == 0 {
		return check
	}

	var types []string
	for _, a := range o.Alarms {
		types = append(types, string(a.Type))
	}

	check.Verdict = snapshot.Mismatch
	check.Hint = advice.Hintf("for next steps, run %s", advice.MemberStatus)
	check.Detail = strings.Join(slices.Compact(types), ",") + ", possibly inherited from the snapshot; " + check.Hint.Text
	return check
}

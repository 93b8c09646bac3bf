package restore

import (
	"fmt"

	"github.com/etcdha/etcdha/internal/fail"
)

// A RepeatError refuses the restore of several members, because it would repeat the ids or the revisions of a cluster that has
// served on this host. The other hosts may not know that cluster, so this host cannot choose other values by itself.
type RepeatError struct {
	Old      OldData
	SameIDs  bool  // the members of the old cluster could join the restored one
	Revision int64 // at which the restored cluster would start

	// Bump is a value for [Options.BumpRevision] that repeats nothing. It is 0 with [Options.KeepRevision]. In that case, only a
	// new [Options.RestoreID] helps.
	Bump uint64
}

func (e *RepeatError) Error() string {
	if e.SameIDs {
		return fmt.Sprintf("a cluster with the same ids has served at %s, so its members could join and undo the restore", e.Old.Place)
	}
	return fmt.Sprintf("the restored cluster would start at revision %d, but clients have seen revision %d at %s",
		e.Revision, e.Old.Revision, e.Old.Place)
}

// checkNotRepeated returns a [*RepeatError] if the planned cluster repeats served data. revision is that of the snapshot.
func (p *plan) checkNotRepeated(revision int64, served []OldData) error {
	if len(p.members) == 1 { // chooseBump and chooseToken have avoided that
		return nil
	}

	refusal := &RepeatError{Revision: revision + int64(p.BumpRevision)}
	if !p.KeepRevision {
		refusal.Bump = KubernetesBumpAbove(revision, max(p.HighestRevision, highestRevision(served), refusal.Revision))
	}

	for _, old := range served {
		refusal.Old = old
		refusal.SameIDs = old.hasMember(uint64(p.member.ID))
		repeatsRevision := !p.KeepRevision && old.Revision >= refusal.Revision
		if refusal.SameIDs || repeatsRevision {
			return fail.As(fail.ErrUnsafe, refusal)
		}
	}
	return nil
}

package jobs

import (
	"context"
	"slices"
	"time"

	"github.com/etcdha/etcdha/cronjobs"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/retention"
)

// chooseWithinBudget returns the backups to verify when a verification budget is set: the newest backup, and the least
// recently read backups.
//
// If an earlier attempt of the same scheduled run has read backups, these count against the budget first. Backups that
// may be damaged are included regardless of the budget, so that the job keeps failing while the damage remains.
func (e *examination) chooseWithinBudget(ctx context.Context, all []*snapshot.Backup, run cronjobs.Run) (chosen []*snapshot.Backup) {
	newest := e.newestOf(all)
	var read, waiting []*snapshot.Backup
	for _, b := range all {
		switch {
		case b == newest:
			chosen = append(chosen, b)
		case e.examined[b].Before(run.Slot):
			waiting = append(waiting, b)
		default:
			read = append(read, b)
		}
	}

	slices.SortStableFunc(waiting, func(a, b *snapshot.Backup) int { return e.lastRead(a).Compare(e.lastRead(b)) })
	kept, expired := e.splitByKeep(all, waiting)

	inTurn := slices.Concat(read, kept, expired)
	isChosen := make([]bool, len(inTurn))
	_ = snapshot.ReadEach(ctx, inTurn, func(ctx context.Context, i int, b *snapshot.Backup) error {
		isChosen[i] = i < e.cluster.Budget.Verify || e.isDoubtful(ctx, b)
		return nil // an unreadable report makes a backup doubtful
	})

	for i, b := range inTurn {
		if isChosen[i] {
			chosen = append(chosen, b)
		}
	}
	return chosen
}

// isDoubtful reports whether a backup failed its last verification, or the listing shows a missing or truncated object.
func (e *examination) isDoubtful(ctx context.Context, b *snapshot.Backup) bool {
	l, isListed := e.listed[b.ID]
	return isListed && !l.HasObjectsOf(b.Manifest) || e.isDamaged(ctx, b, cronjobs.Run{})
}

// splitByKeep splits the backups that await verification into those that the retention rules keep, and those that have expired.
// An expired backup still exists only because of an object lock, and will soon be pruned.
//
// The caller verifies expired backups last. They are often the least recently read backups, so they would otherwise use up the
// number of backups that each run may read.
func (e *examination) splitByKeep(all, waiting []*snapshot.Backup) (kept, expired []*snapshot.Backup) {
	if !e.store.hasLocks {
		return waiting, nil
	}

	var inputs []retention.Backup
	for _, b := range all {
		inputs = append(inputs, retention.Backup{
			ID: b.ID, Lineage: b.Cluster.Lineage, Started: b.Started, Held: b.Held(), IsForChange: b.IsForChange,
		})
	}
	stays := make(map[string]bool)
	for _, d := range retention.Plan(inputs, e.cluster.KeepIn(e.store.name), e.Now()) {
		stays[d.ID] = d.Keep
	}

	for _, b := range waiting {
		if stays[b.ID] {
			kept = append(kept, b)
		} else {
			expired = append(expired, b)
		}
	}
	return kept, expired
}

// newestOf returns the newest ordinary backup that is not dated in the future, or nil. backups is sorted by time.
func (w *Worker) newestOf(backups []*snapshot.Backup) *snapshot.Backup {
	for _, b := range slices.Backward(backups) {
		if b.Kind == snapshot.KindOrdinary && !w.isFuture(b.Started) {
			return b
		}
	}
	return nil
}

// lastRead returns when a backup was last read. The read that checks a backup right after it is saved counts too. Otherwise,
// new backups would look unread and always be verified first. Each run verifies a limited number of backups, so old backups
// would never get a turn.
func (e *examination) lastRead(b *snapshot.Backup) time.Time {
	if e.examined[b].IsZero() && !e.isFuture(b.Finished) {
		return b.Finished
	}
	return e.examined[b]
}

// replayBases returns the backups on top of which the change log is replayed for verification. It is used when the number of
// backups to verify is limited.
//
// It considers only the lineages of the chosen backups. From each lineage, it takes at least the two newest backups, and all
// backups that are needed to restore to any time within the keep.moments period. It skips older backups, because object locks
// can keep a large number of them.
func (e *examination) replayBases(all, chosen []*snapshot.Backup) (bases []*snapshot.Backup) {
	needsOlder := make(map[string]bool) // by lineage: whether an older backup is still needed
	for _, b := range chosen {
		needsOlder[b.Cluster.Lineage] = true
	}

	since := make(map[string]time.Time)
	for _, b := range slices.Backward(all) {
		lineage := b.Cluster.Lineage
		if !needsOlder[lineage] || b.Kind != snapshot.KindOrdinary || e.isFuture(b.Started) {
			continue
		}

		if since[lineage].IsZero() {
			since[lineage] = b.Started.Add(-e.cluster.KeepIn(e.store.name).MomentsPeriod())
		}
		bases = append(bases, b)
		needsOlder[lineage] = !b.Started.Before(since[lineage])
	}

	slices.Reverse(bases)
	return bases
}

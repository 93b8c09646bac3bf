package source

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
)

// compare is positive if a is the better answer. Both are of one lineage, so that revisions decide before clocks. A key or
// damage decides only between equals: an older state is never taken because a key is missing.
func (q Query) compare(a, b *answer) int {
	by := func(has func(*answer) bool) int {
		switch {
		case has(a) == has(b):
			return 0
		case has(a):
			return 1
		}
		return -1
	}
	reach := cmp.Compare(a.Revision, b.Revision)
	if q.HasMoment() {
		if q.Ref == Now && a.Moment == nil { // the first backup after the moment is the nearest
			reach = -reach
		}
		isCaptured := func(a *answer) bool { return a.Moment != nil && a.Moment.Uncaptured.IsZero() }
		reach = cmp.Or(by(isCaptured), by(func(a *answer) bool { return a.Moment != nil }), reach)
	}
	// A log that cannot be read may reach further, which the caller has to learn.
	mayGoOn := func(a *answer) bool { return a.Moment != nil || a.Unread != nil }
	isSound := func(a *answer) bool { return a.Damage == nil }
	return cmp.Or(reach, by(func(a *answer) bool { return a.opens }), by(isSound), a.Until.Compare(b.Until), by(mayGoOn))
}

// checkUnique refuses a prefix that begins the ids of several backups, in whichever stores.
func (q Query) checkUnique(all []*answer) error {
	var ids []string
	for _, a := range all {
		for _, l := range a.listed {
			if strings.HasPrefix(l.ID, q.Ref) && !slices.Contains(ids, l.ID) {
				ids = append(ids, l.ID)
			}
		}
	}
	if len(ids) < 2 || slices.Contains(ids, q.Ref) {
		return nil
	}
	err := fail.Usagef("%q is ambiguous: it matches %d backups: %s", q.Ref, len(ids), strings.Join(ids, ", "))
	return fail.WithHint(err, "specify more characters of the id")
}

// usable returns the answers that have the state.
func (q Query) usable(all []*answer) []*answer {
	found := slices.DeleteFunc(slices.Clone(all), func(a *answer) bool { return a.err != nil || isSuspected(a.Backup, all) })
	if q.HasMoment() && slices.ContainsFunc(found, q.isReached) {
		return slices.DeleteFunc(found, func(a *answer) bool { return !q.isReached(a) })
	}
	return found
}

// isSuspected reports whether only another store has marked a backup as suspicious. A store that was lost with the cluster has
// no earlier backup that would show the loss.
func isSuspected(b *snapshot.Backup, all []*answer) bool {
	return b.Suspicious == "" && slices.ContainsFunc(all, func(a *answer) bool {
		return slices.ContainsFunc(a.found.Later(), func(other *snapshot.Backup) bool {
			isSameLoss := a.err == nil && a.Backup.Cluster.Lineage != b.Cluster.Lineage && other.Cluster.Lineage == b.Cluster.Lineage
			return !other.Trusted() && (other.ID == b.ID || isSameLoss)
		})
	})
}

// sameLineage reports whether two answers are of one history. Stores that were first written separately have different names
// for it, and the same backups since.
func sameLineage(a, b *answer) bool {
	ours, theirs := a.Backup.Cluster.Lineage, b.Backup.Cluster.Lineage
	if ours == theirs {
		return true
	}
	isOurs := make(map[string]bool)
	for _, l := range a.listed {
		isOurs[l.ID] = l.Lineage == ours
	}
	return slices.ContainsFunc(b.listed, func(l snapshot.Listing) bool { return l.Lineage == theirs && isOurs[l.ID] })
}

// ofOneLineage returns the usable answers of the lineage that is meant. The rules are those for the lineages in one store.
func (s *Stores) ofOneLineage(ctx context.Context, q Query, all []*answer) ([]*answer, error) {
	found := q.usable(all)
	undecided := slices.IndexFunc(all, func(a *answer) bool {
		_, several := errors.AsType[*snapshot.LineagesError](a.err)
		return several || errors.Is(a.err, errUndecided)
	})
	chosen := newestOf(found)
	isOther := func(a *answer) bool { return !sameLineage(chosen, a) }
	if undecided < 0 && !slices.ContainsFunc(found, isOther) {
		return found, nil
	}
	isSettled := undecided < 0 && q.mayTakeNewest(chosen, found)
	if live := s.continued(ctx, q, found); live != nil || !isSettled {
		chosen = live
	}
	switch {
	case chosen != nil:
		return slices.DeleteFunc(found, isOther), nil
	case undecided >= 0 && (len(all) == 1 || errors.Is(all[undecided].err, errUndecided)):
		return nil, all[undecided].err
	}
	return nil, severalLineages(all)
}

// mayTakeNewest reports whether the newest answer is meant although others have other lineages. A store that has those too has
// already preferred its own.
func (q Query) mayTakeNewest(newest *answer, found []*answer) bool {
	if q.Unattended || newest.Backup.Cluster.Lineage == q.Standby {
		return true
	}
	return !q.HasMoment() && !slices.ContainsFunc(found, func(a *answer) bool {
		isKnown := slices.ContainsFunc(newest.listed, func(l snapshot.Listing) bool { return l.Lineage == a.Backup.Cluster.Lineage })
		return !isKnown && !sameLineage(newest, a)
	})
}

// newestOf returns the answer with the latest date, or nil.
func newestOf(found []*answer) *answer {
	if len(found) == 0 {
		return nil
	}
	return slices.MaxFunc(found, func(a, b *answer) int { return a.date().Compare(b.date()) })
}

// date orders lineages. As within one store, it may be a little in the future.
func (a *answer) date() time.Time {
	if began := a.Backup.Started; began.After(a.Until) && !a.Catalog.IsFarFuture(began) {
		return began
	}
	return a.Until
}

// continued returns the newest answer whose lineage the live cluster continues, or nil.
func (s *Stores) continued(ctx context.Context, q Query, found []*answer) *answer {
	if q.Live == nil || len(found) == 0 || q.Live(ctx) == nil {
		return nil
	}
	return newestOf(slices.DeleteFunc(slices.Clone(found), func(a *answer) bool {
		one := &Stores{Open: []Store{a.Store}, Limit: cmp.Or(s.Limit, patience), Log: s.Log}
		same := ask(ctx, one, func(ctx context.Context, _ Store) (bool, error) {
			return a.Catalog.SameLife(ctx, a.Backup, q.Live(ctx))
		})
		return !same[0].value
	}))
}

// severalLineages returns the error that names the lineages of all stores.
func severalLineages(all []*answer) error {
	several := &snapshot.LineagesError{Cluster: all[0].Catalog.Cluster}
	var backups []*snapshot.Backup
	for _, a := range all {
		if own, ok := errors.AsType[*snapshot.LineagesError](a.err); ok {
			backups = append(backups, own.Newest...)
			several.InOneStore = true
		} else if a.err == nil {
			backups = append(backups, a.Backup)
		}
	}
	slices.SortStableFunc(backups, func(a, b *snapshot.Backup) int { return a.Started.Compare(b.Started) })
	for _, b := range backups {
		others := slices.DeleteFunc(several.Newest, func(older *snapshot.Backup) bool { return older.Cluster.Lineage == b.Cluster.Lineage })
		several.Newest = append(others, b)
	}
	return fail.WithHint(fail.As(fail.ErrUsage, several), "--cluster NAME/LINEAGE chooses one")
}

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

// compare returns a positive number if a is a better result than b. Both results belong to one lineage, so revisions count
// before times.
//
// Missing keys and damage only break ties. An older state is never chosen because a key is missing.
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
		if q.Ref == Now && a.Moment == nil { // the first backup after the moment is the closest to it
			reach = -reach
		}
		isCaptured := func(a *answer) bool { return a.Moment != nil && a.Moment.Uncaptured.IsZero() }
		reach = cmp.Or(by(isCaptured), by(func(a *answer) bool { return a.Moment != nil }), reach)
	}

	// An unreadable change log may hold later changes. Prefer its store, so that the caller sees the error.
	mayGoOn := func(a *answer) bool { return a.Moment != nil || a.Unread != nil }
	isSound := func(a *answer) bool { return a.Damage == nil }
	return cmp.Or(reach, by(func(a *answer) bool { return a.opens }), by(isSound), a.Until.Compare(b.Until), by(mayGoOn))
}

// checkUnique returns an error if q.Ref is a prefix of several backup IDs, counted across all stores.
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

// usable returns the results that can restore the requested state.
func (q Query) usable(all []*answer) []*answer {
	found := slices.DeleteFunc(slices.Clone(all), func(a *answer) bool { return a.err != nil || isSuspected(a.Backup, all) })
	if q.HasMoment() && slices.ContainsFunc(found, q.isReached) {
		return slices.DeleteFunc(found, func(a *answer) bool { return !q.isReached(a) })
	}
	return found
}

// isSuspected reports whether b looks trustworthy in its own store, but another store marks it as suspicious. This happens
// if b's store was lost with the cluster, because that store then has no earlier backup that would reveal the data loss.
func isSuspected(b *snapshot.Backup, all []*answer) bool {
	if b.Suspicious != "" {
		return false
	}

	for _, a := range all {
		for _, other := range a.found.Later() {
			isSameLoss := a.err == nil && a.Backup.Cluster.Lineage != b.Cluster.Lineage && other.Cluster.Lineage == b.Cluster.Lineage
			if !other.Trusted() && (other.ID == b.ID || isSameLoss) {
				return true
			}
		}
	}
	return false
}

// sameLineage reports whether two results belong to the same cluster history. Stores that received their first backups
// separately use different lineage names for one history, so a shared backup ID also counts as a match.
func sameLineage(a, b *answer) bool {
	ours := a.Backup.Cluster.Lineage
	theirs := b.Backup.Cluster.Lineage
	if ours == theirs {
		return true
	}

	isOurs := make(map[string]bool)
	for _, l := range a.listed {
		isOurs[l.ID] = l.Lineage == ours
	}
	return slices.ContainsFunc(b.listed, func(l snapshot.Listing) bool { return l.Lineage == theirs && isOurs[l.ID] })
}

// ofOneLineage chooses a lineage, and returns the usable results that belong to it. It applies the same rules as the choice
// among the lineages of a single store.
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

	// The lineages conflict. The lineage of the live cluster takes precedence over the newest lineage.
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

// mayTakeNewest reports whether the newest result can be chosen although other stores offer other lineages. If the store
// with the newest result also holds those lineages, it has already compared them and rejected them.
func (q Query) mayTakeNewest(newest *answer, found []*answer) bool {
	if q.Unattended || newest.Backup.Cluster.Lineage == q.Standby {
		return true
	}
	if q.HasMoment() {
		return false
	}

	for _, a := range found {
		isKnown := slices.ContainsFunc(newest.listed, func(l snapshot.Listing) bool { return l.Lineage == a.Backup.Cluster.Lineage })
		if !isKnown && !sameLineage(newest, a) {
			return false
		}
	}
	return true
}

// newestOf returns the result with the latest date, or nil if found is empty.
func newestOf(found []*answer) *answer {
	if len(found) == 0 {
		return nil
	}
	return slices.MaxFunc(found, func(a, b *answer) int { return a.date().Compare(b.date()) })
}

// date returns the time by which lineages are ordered. It may be up to an hour in the future, as for the lineages of a
// single store.
func (a *answer) date() time.Time {
	if began := a.Backup.Started; began.After(a.Until) && !a.Catalog.IsFarFuture(began) {
		return began
	}
	return a.Until
}

// continued returns the newest result that belongs to the lineage of the live cluster, or nil.
func (s *Stores) continued(ctx context.Context, q Query, found []*answer) *answer {
	if q.Live == nil || len(found) == 0 || q.Live(ctx) == nil {
		return nil
	}

	var matching []*answer
	for _, a := range found {
		one := &Stores{Open: []Store{a.Store}, Limit: cmp.Or(s.Limit, patience), Log: s.Log}
		same := ask(ctx, one, func(ctx context.Context, _ Store) (bool, error) {
			return a.Catalog.SameLife(ctx, a.Backup, q.Live(ctx))
		})
		if same[0].value {
			matching = append(matching, a)
		}
	}
	return newestOf(matching)
}

// severalLineages returns an error that lists the lineages of all stores, and asks the user to choose one.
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

	// Keep only the newest backup of each lineage.
	slices.SortStableFunc(backups, func(a, b *snapshot.Backup) int { return a.Started.Compare(b.Started) })
	for _, b := range backups {
		others := slices.DeleteFunc(several.Newest, func(older *snapshot.Backup) bool { return older.Cluster.Lineage == b.Cluster.Lineage })
		several.Newest = append(others, b)
	}

	return fail.WithHint(fail.As(fail.ErrUsage, several), "--cluster NAME/LINEAGE chooses one")
}

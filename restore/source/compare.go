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

// compare returns a positive number if a is a better candidate than b. Both candidates belong to one lineage, so their
// revisions are compared before their times.
//
// A missing decryption key or a damaged change log only breaks a tie. A missing key therefore never causes an older state
// to be chosen.
func (q Query) compare(a, b *candidate) int {
	prefer := func(has func(*candidate) bool) int {
		switch {
		case has(a) == has(b):
			return 0
		case has(a):
			return 1
		}
		return -1
	}

	byRevision := cmp.Compare(a.Revision, b.Revision)
	if q.HasMoment() {
		// Without a change log, each store offers a backup taken after the requested moment. Prefer the lower revision,
		// because that backup is closer to the moment.
		if q.Ref == Now && a.Moment == nil {
			byRevision = -byRevision
		}
		isCaptured := func(a *candidate) bool { return a.Moment != nil && a.Moment.Uncaptured.IsZero() }

		// As in a single store, a backup's history is preferred to a change log that was paused at the moment.
		byRevision = cmp.Or(prefer(isCaptured), prefer(func(a *candidate) bool { return a.Moment == nil }), byRevision)
	}

	// An unreadable change log may hold later changes. Prefer its store, so that the caller sees the error.
	mayHaveChanges := func(a *candidate) bool { return a.Moment != nil || a.Unread != nil }
	isIntact := func(a *candidate) bool { return a.Damage == nil }
	canDecrypt := func(a *candidate) bool { return a.canDecrypt }
	return cmp.Or(byRevision, prefer(canDecrypt), prefer(isIntact), a.Until.Compare(b.Until), prefer(mayHaveChanges))
}

// checkUnique returns an error if q.Ref is a prefix of several backup IDs, counted across all stores.
func (q Query) checkUnique(all []*candidate) error {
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

// usable returns the candidates that can restore the requested state.
func (q Query) usable(all []*candidate) []*candidate {
	found := slices.DeleteFunc(slices.Clone(all), func(a *candidate) bool { return a.err != nil || isSuspiciousElsewhere(a.Backup, all) })
	if q.HasMoment() && slices.ContainsFunc(found, q.isReachedBy) {
		return slices.DeleteFunc(found, func(a *candidate) bool { return !q.isReachedBy(a) })
	}
	return found
}

// isSuspiciousElsewhere reports whether another store marks b as suspicious (as having lost data), although b's own store
// does not.
//
// This happens if b's store was lost together with the cluster, and was then re-created. Data loss is detected by comparing
// a backup with earlier backups, and the re-created store has none.
func isSuspiciousElsewhere(b *snapshot.Backup, all []*candidate) bool {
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

// sameLineage reports whether two candidates belong to the same cluster history. Stores that received their first backups
// separately use different lineage names for one history, so a shared backup ID also counts as a match.
func sameLineage(a, b *candidate) bool {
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

// selectLineage chooses a lineage, and returns the usable candidates that belong to it. It applies the same rules as the choice
// among the lineages of a single store.
func (s *Stores) selectLineage(ctx context.Context, q Query, all []*candidate) ([]*candidate, error) {
	found := q.usable(all)
	ambiguous := slices.IndexFunc(all, func(a *candidate) bool {
		_, several := errors.AsType[*snapshot.LineagesError](a.err)
		return several || errors.Is(a.err, errAmbiguousLineage)
	})

	chosen := newestOf(found)
	isOther := func(a *candidate) bool { return !sameLineage(chosen, a) }
	if ambiguous < 0 && !slices.ContainsFunc(found, isOther) {
		return found, nil
	}

	// The lineages conflict. The lineage of the live cluster takes precedence over the newest lineage.
	canTakeNewest := ambiguous < 0 && q.mayTakeNewest(chosen, found)
	if live := s.newestOfLiveLineage(ctx, q, found); live != nil || !canTakeNewest {
		chosen = live
	}

	switch {
	case chosen != nil:
		return slices.DeleteFunc(found, isOther), nil
	case ambiguous >= 0 && (len(all) == 1 || errors.Is(all[ambiguous].err, errAmbiguousLineage)):
		return nil, all[ambiguous].err
	}
	return nil, newLineagesError(all)
}

// mayTakeNewest reports whether the newest candidate can be chosen without asking the user, although other stores have
// chosen different lineages. It can if its own store holds those lineages too, because the query in that store has already
// considered and rejected them.
func (q Query) mayTakeNewest(newest *candidate, found []*candidate) bool {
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

// newestOf returns the candidate with the latest date, or nil if found is empty.
func newestOf(found []*candidate) *candidate {
	if len(found) == 0 {
		return nil
	}
	return slices.MaxFunc(found, func(a, b *candidate) int { return a.date().Compare(b.date()) })
}

// date returns the candidate's time, which is used to find the newest lineage among several stores. It accepts a backup's
// date that is up to an hour in the future, as the ordering of lineages within a single store does.
func (a *candidate) date() time.Time {
	if began := a.Backup.Started; began.After(a.Until) && !a.Catalog.IsFarFuture(began) {
		return began
	}
	return a.Until
}

// newestOfLiveLineage returns the newest candidate that belongs to the lineage of the live cluster, or nil.
func (s *Stores) newestOfLiveLineage(ctx context.Context, q Query, found []*candidate) *candidate {
	if q.Live == nil || len(found) == 0 || q.Live(ctx) == nil {
		return nil
	}

	var matching []*candidate
	for _, a := range found {
		one := &Stores{Open: []Store{a.Store}, Limit: cmp.Or(s.Limit, unresponsiveTimeout), Log: s.Log}
		same := callAll(ctx, one, func(ctx context.Context, _ Store) (bool, error) {
			return a.Catalog.SameLife(ctx, a.Backup, q.Live(ctx))
		})
		if same[0].value {
			matching = append(matching, a)
		}
	}
	return newestOf(matching)
}

// newLineagesError returns an error that lists the lineages of all stores, and asks the user to choose one.
func newLineagesError(all []*candidate) error {
	several := &snapshot.LineagesError{Cluster: all[0].Catalog.Cluster}
	var backups []*snapshot.Backup
	for _, a := range all {
		if storeErr, ok := errors.AsType[*snapshot.LineagesError](a.err); ok {
			backups = append(backups, storeErr.Newest...)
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

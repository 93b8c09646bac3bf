package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/restore/replay"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
)

// A Query says which state of a cluster is wanted.
type Query struct {
	// Ref is [Now], or any reference that [snapshot.Catalog.Resolve] accepts.
	Ref string

	// Revision or Time selects a moment in the cluster's history. If Ref is [Now], all backups and captured changes are
	// searched for that moment.
	Revision int64
	Time     time.Time

	// Live returns the status of the running cluster, or nil. It is called at most once, to choose a lineage. Live is
	// optional.
	Live func(context.Context) *pb.StatusResponse

	// Standby is the lineage that a standby follows. If several clusters use the same name and no live cluster answers,
	// this lineage is chosen.
	Standby string

	// Tolerant means that the caller handles Choice.Unreadable, Choice.Damage and Choice.Unread. Otherwise Choose returns
	// these errors.
	Tolerant bool

	// Unattended means that the caller cannot ask the user. It implies Tolerant. If the stores have different lineages, the
	// newest lineage is chosen.
	Unattended bool

	// AnyLineage gives an unattended caller the newest trusted backup even if several clusters use the name.
	AnyLineage bool

	// Skip reports whether an unattended caller rejects a backup, for example because the backup is damaged. Skip is
	// optional.
	Skip func(Store, snapshot.Listing) bool

	// base is the ID of the backup that [Now] starts from. If it is empty, the newest backup is used.
	base string
}

// A Choice is the backup, and the captured changes, that a restore would use.
type Choice struct {
	Store
	Backup  *snapshot.Backup
	Moment  *replay.Moment  // the captured changes after Backup, or nil
	History *replay.History // nil if no change log was read

	// Revision is the revision that a restore reaches: that of Backup, or that of Moment if later changes are replayed.
	Revision int64

	// Until is the time at which the cluster was at Revision. It does not have this meaning if the query asked for a
	// specific revision or time. Until is never in the future: if every date in the store is in the future, Until is zero.
	Until time.Time

	// Passed lists the stores that failed, and the later backups in any store that are unreadable or misdated.
	Passed []Passed

	// Later lists the readable later backups of all stores, oldest first. Each was skipped because it is suspicious, is an
	// emergency backup, or belongs to another lineage.
	Later []*snapshot.Backup

	// Lineages lists the lineages that contain the requested moment, newest first. It is set only if the store has several
	// lineages.
	Lineages []string

	// Copies lists the other stores that can restore the same state.
	Copies []*Choice

	Unreadable error // a newer backup cannot be read, and no other store has its data
	Damage     error // later changes were captured, and no store can restore them
	Unread     error // the change log in Store cannot be read right now

	stores *Stores
}

// Source returns a Source that reads the chosen backup and changes.
func (c *Choice) Source(now func() time.Time) *Source {
	s := FromBackup(c.Catalog, c.Backup, now)
	if c.Moment != nil {
		s = FromMoment(c.Catalog, c.Moment, now)
	}
	s.Choice = c
	return s
}

// Choose decides which backup and changes a restore would use. It queries all stores, and returns the result that reaches
// furthest in the intended lineage. A store that fails is skipped and moved to s.Failed.
//
// Choose returns an error if no store has a result. The error is a [snapshot.LineagesError] if the lineage is ambiguous.
func (s *Stores) Choose(ctx context.Context, q Query) (*Choice, error) {
	if live := q.Live; live != nil {
		once := sync.OnceValue(func() *pb.StatusResponse { return live(ctx) })
		q.Live = func(context.Context) *pb.StatusResponse { return once() }
	}

	all := s.queryStores(ctx, q)
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if err := q.checkUnique(all); err != nil {
		return nil, err
	}

	ranked, err := s.selectLineage(ctx, q, all)
	if err != nil {
		return nil, err
	}
	if len(ranked) == 0 {
		return nil, s.noCandidateError(all)
	}

	slices.SortStableFunc(ranked, func(a, b *candidate) int { return q.compare(b, a) })
	best := ranked[0]
	choice := best.Choice

	choice.Passed = slices.Clone(s.Failed)
	for _, a := range all {
		choice.addPassed(a)
		choice.addDataLoss(q, best, a)
	}

	for _, a := range ranked[1:] {
		isSameKind := !q.HasMoment() || (a.Moment == nil) == (best.Moment == nil)
		if a.Backup.ID == best.Backup.ID && a.Revision == best.Revision && isSameKind {
			choice.Copies = append(choice.Copies, &a.Choice)
		}
	}

	if lossErr := cmp.Or(choice.Damage, choice.Unread, choice.Unreadable); lossErr != nil && !q.Tolerant && !q.Unattended {
		return nil, lossErr
	}
	return &choice, nil
}

// queryStores runs the query in every open store, and moves the stores that fail to s.Failed. A store does not count as failed
// if the requested data is merely missing or damaged.
func (s *Stores) queryStores(ctx context.Context, q Query) (all []*candidate) {
	queried := s.Open
	replies := callAll(ctx, s, func(ctx context.Context, store Store) (*candidate, error) {
		catalog := *store.Catalog // a copy, because the query may restrict the catalog to one lineage
		a := &candidate{Choice: Choice{Store: Store{store.URL, &catalog}, stores: s}}
		if len(queried) > 1 {
			return a, a.readToCompare(ctx, q)
		}
		return a, a.read(ctx, q)
	})

	s.Open = nil
	for i, r := range replies {
		isAnswer := r.err == nil || errors.Is(r.err, fail.ErrUsage) || errors.Is(r.err, fail.ErrVerification)
		hasFailed := r.value == nil || (!isAnswer && r.value.found.Doubt == nil)
		if hasFailed {
			s.Failed = append(s.Failed, Passed{URL: queried[i].URL, Reason: r.err})
			continue
		}

		r.value.err = r.err
		s.Open = append(s.Open, queried[i])
		all = append(all, r.value)
	}
	return all
}

// noCandidateError explains why no store has a result. If any store has failed, it reports only the failures, because a failed store
// may hold the backup that the other stores lack.
func (s *Stores) noCandidateError(all []*candidate) error {
	failed := slices.Clone(s.Failed)
	var notFound []Passed
	for _, a := range all {
		switch {
		case a.err == nil:
		case !errors.Is(a.err, fail.ErrUsage):
			failed = append(failed, Passed{Reason: a.err})
		case len(notFound) == 0 || notFound[0].Reason.Error() != a.err.Error():
			notFound = append(notFound, Passed{Reason: a.err})
		}
	}

	if len(failed) > 0 {
		return joinReasons(failed)
	}
	return joinReasons(notFound)
}

// addPassed adds the problems and skipped backups of one store to c.Passed and c.Later.
func (c *Choice) addPassed(a *candidate) {
	before := len(c.Passed)
	for _, p := range a.found.Passed {
		if p.Backup == nil {
			c.Passed = append(c.Passed, Passed{a.URL, p.Listing.ID, p.Reason})
		}
	}
	isOther := a.err == nil && a.Backup.ID != c.Backup.ID
	if isOther && a.Catalog.IsFuture(a.Backup.Started) {
		c.Passed = append(c.Passed, Passed{a.URL, a.Backup.ID, fmt.Errorf("backup %s %w", a.Backup.ID, snapshot.ErrMisdated)})
	}

	if errors.Is(a.err, fail.ErrVerification) && len(c.Passed) == before {
		c.Passed = append(c.Passed, Passed{URL: a.URL, Reason: a.err})
	}
	if err := cmp.Or(a.Damage, a.Unread); err != nil && a.Store != c.Store {
		c.Passed = append(c.Passed, Passed{URL: a.URL, Reason: err})
	}
	if a.dataErr != nil && a.Store != c.Store {
		c.Passed = append(c.Passed, Passed{a.URL, a.Backup.ID, a.dataErr})
	}

	for _, b := range a.found.Later() {
		isKnown := slices.ContainsFunc(c.Later, func(other *snapshot.Backup) bool { return other.ID == b.ID })
		isHigher := b.Cluster.Lineage == c.Backup.Cluster.Lineage && b.Revision > c.Backup.Revision && b.Follows(c.Backup.Manifest)
		if !isKnown && (b.Started.After(c.Backup.Started) || isHigher) {
			c.Later = append(c.Later, b)
		}
	}
	slices.SortStableFunc(c.Later, func(a, b *snapshot.Backup) int { return a.Started.Compare(b.Started) })
}

// addDataLoss checks whether the store of candidate a has lost data that is newer than the best candidate's data. If so, it
// records the error in c. Without that error, the user would get older data from an intact store, and would not learn that
// newer data was lost.
func (c *Choice) addDataLoss(q Query, best, a *candidate) {
	if slices.ContainsFunc(a.found.Passed, best.missesDataOf) {
		c.Unreadable = cmp.Or(c.Unreadable, a.found.Doubt)
	}
	if q.HasMoment() && !q.isReachedBy(best) && errors.Is(a.err, fail.ErrVerification) {
		c.Damage = cmp.Or(c.Damage, a.err)
	}

	if a.Damage == nil || a.err != nil || !sameLineage(best, a) {
		return
	}
	isAhead := best.Revision > a.Revision || best.Until.After(a.Until)
	hadMore := slices.ContainsFunc(a.History.Spans(time.Time{}), func(s changelog.Span) bool { return s.Last > best.Revision })
	if hadMore || !isAhead {
		c.Damage = cmp.Or(c.Damage, a.Damage)
	}
}

// missesDataOf reports whether the skipped backup p is unreadable and holds newer data than this candidate.
func (a *candidate) missesDataOf(p snapshot.Passed) bool {
	began, _ := p.Listing.Began()
	switch {
	case !errors.Is(p.Reason, snapshot.ErrUnreadable) || p.Listing.ID == a.Backup.ID:
		return false
	case p.Listing.Lineage != a.Backup.Cluster.Lineage:
		return began.After(a.Until)
	}

	hasHigherRevision := snapshot.HighestRevision([]snapshot.Listing{p.Listing}) > a.Revision
	isLater := a.Moment == nil && began.After(a.Backup.Started)
	return hasHigherRevision || isLater
}

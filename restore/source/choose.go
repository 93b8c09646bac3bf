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
	// Ref is [Now], or anything that [snapshot.Catalog.Resolve] takes.
	Ref string
	// Revision or Time is a moment. With [Now], it is looked for in all backups and changes.
	Revision int64
	Time     time.Time

	// Live returns the status of the running cluster, or nil. It is called at most once, to choose a lineage. It may be nil.
	Live func(context.Context) *pb.StatusResponse
	// Standby is the lineage of a standby. Without a live cluster, it chooses among the clusters that use one name.
	Standby string

	// Tolerant is for a caller that judges Choice.Unreadable, Choice.Damage and Choice.Unread itself. Otherwise they are errors.
	Tolerant bool
	// Unattended is for a caller that cannot ask the user. It is tolerant. Of stores with different lineages, it gets the newest.
	Unattended bool
	// AnyLineage gives an unattended caller the newest trusted backup even if several clusters use the name.
	AnyLineage bool
	// Skip reports whether an unattended caller has no use for a backup, for example because it is damaged. It may be nil.
	Skip func(Store, snapshot.Listing) bool

	base string // id of the backup that Now continues; "" for the newest
}

// A Choice is what a restore would give.
type Choice struct {
	Store
	Backup   *snapshot.Backup
	Moment   *replay.Moment  // the changes after Backup; nil without any
	History  *replay.History // nil if no log was read
	Revision int64           // where Backup ends, with the changes
	// Until is when the cluster was at Revision, unless a moment was asked for. It is never in the future: it is zero if all
	// dates are.
	Until time.Time

	Passed   []Passed           // stores that have failed, and later backups of all stores that are unreadable or misdated
	Later    []*snapshot.Backup // oldest first, of all stores: suspicious, emergency backups, or of another lineage
	Lineages []string           // that have the moment, the newest first, if the store has several
	Copies   []*Choice          // of the same state, in other stores

	Unreadable error // a newer backup cannot be read, and no store makes up for it
	Damage     error // later changes were captured, and no store can restore them
	Unread     error // the log of Store cannot be read just now

	stores *Stores
}

// Source returns the source that reads the choice.
func (c *Choice) Source(now func() time.Time) *Source {
	s := FromBackup(c.Catalog, c.Backup, now)
	if c.Moment != nil {
		s = FromMoment(c.Catalog, c.Moment, now)
	}
	s.Choice = c
	return s
}

// Choose answers what a restore would give: it asks all stores, and returns the answer that reaches furthest in the lineage that is
// meant. A store that fails is passed over, and moved to s.Failed. It is an error if no store has an answer, and a
// [snapshot.LineagesError] if nothing chooses a lineage.
func (s *Stores) Choose(ctx context.Context, q Query) (*Choice, error) {
	if live := q.Live; live != nil {
		once := sync.OnceValue(func() *pb.StatusResponse { return live(ctx) })
		q.Live = func(context.Context) *pb.StatusResponse { return once() }
	}
	all := s.answers(ctx, q)
	if err := ctx.Err(); err != nil {
		return nil, err
	}
	if err := q.checkUnique(all); err != nil {
		return nil, err
	}
	rivals, err := s.ofOneLineage(ctx, q, all)
	if err != nil {
		return nil, err
	}
	if len(rivals) == 0 {
		return nil, s.whyNone(all)
	}
	slices.SortStableFunc(rivals, func(a, b *answer) int { return q.compare(b, a) })
	best := rivals[0]
	choice := best.Choice
	choice.Passed = slices.Clone(s.Failed)
	for _, a := range all {
		choice.addPassed(a)
		choice.addDoubts(q, best, a)
	}
	for _, a := range rivals[1:] {
		isCutAlike := !q.HasMoment() || (a.Moment == nil) == (best.Moment == nil)
		if a.Backup.ID == best.Backup.ID && a.Revision == best.Revision && isCutAlike {
			choice.Copies = append(choice.Copies, &a.Choice)
		}
	}
	if doubt := cmp.Or(choice.Damage, choice.Unread, choice.Unreadable); doubt != nil && !q.Tolerant && !q.Unattended {
		return nil, doubt
	}
	return &choice, nil
}

// answers returns what each store has. A store that lacks the state, or has it damaged, has answered too.
func (s *Stores) answers(ctx context.Context, q Query) (all []*answer) {
	asked := s.Open
	replies := ask(ctx, s, func(ctx context.Context, store Store) (*answer, error) {
		own := *store.Catalog // it may be restricted to a lineage
		a := &answer{Choice: Choice{Store: Store{store.URL, &own}, stores: s}}
		if len(asked) > 1 {
			return a, a.readToCompare(ctx, q)
		}
		return a, a.read(ctx, q)
	})
	s.Open = nil
	for i, r := range replies {
		isAnswer := r.err == nil || errors.Is(r.err, fail.ErrUsage) || errors.Is(r.err, fail.ErrVerification)
		if r.value == nil || !isAnswer && r.value.found.Doubt == nil {
			s.Failed = append(s.Failed, Passed{URL: asked[i].URL, Reason: r.err})
			continue
		}
		r.value.err = r.err
		s.Open, all = append(s.Open, asked[i]), append(all, r.value)
	}
	return all
}

// whyNone returns the errors of the stores. That one lacks a backup says little if another one has failed.
func (s *Stores) whyNone(all []*answer) error {
	failed := slices.Clone(s.Failed)
	var lacking []Passed
	for _, a := range all {
		switch {
		case a.err == nil:
		case !errors.Is(a.err, fail.ErrUsage):
			failed = append(failed, Passed{Reason: a.err})
		case len(lacking) == 0 || lacking[0].Reason.Error() != a.err.Error():
			lacking = append(lacking, Passed{Reason: a.err})
		}
	}
	if len(failed) > 0 {
		return joinReasons(failed)
	}
	return joinReasons(lacking)
}

// addPassed adds what one store has passed over.
func (c *Choice) addPassed(a *answer) {
	before := len(c.Passed)
	for _, p := range a.found.Passed {
		if p.Backup == nil {
			c.Passed = append(c.Passed, Passed{a.URL, p.Listing.ID, p.Reason})
		}
	}
	if isOther := a.err == nil && a.Backup.ID != c.Backup.ID; isOther && a.Catalog.IsFuture(a.Backup.Started) {
		c.Passed = append(c.Passed, Passed{a.URL, a.Backup.ID, fmt.Errorf("backup %s %w", a.Backup.ID, snapshot.ErrMisdated)})
	}
	if errors.Is(a.err, fail.ErrVerification) && len(c.Passed) == before {
		c.Passed = append(c.Passed, Passed{URL: a.URL, Reason: a.err})
	}
	if err := cmp.Or(a.Damage, a.Unread); err != nil && a.Store != c.Store {
		c.Passed = append(c.Passed, Passed{URL: a.URL, Reason: err})
	}
	if a.broken != nil && a.Store != c.Store {
		c.Passed = append(c.Passed, Passed{a.URL, a.Backup.ID, a.broken})
	}
	for _, b := range a.found.Later() {
		isKnown := slices.ContainsFunc(c.Later, func(other *snapshot.Backup) bool { return other.ID == b.ID })
		if !isKnown && b.Started.After(c.Backup.Started) {
			c.Later = append(c.Later, b)
		}
	}
	slices.SortStableFunc(c.Later, func(a, b *snapshot.Backup) int { return a.Started.Compare(b.Started) })
}

// addDoubts adds the damage in a store that had more than the best one. Otherwise a sound store with old data would hide it.
func (c *Choice) addDoubts(q Query, best, a *answer) {
	if slices.ContainsFunc(a.found.Passed, best.lacks) {
		c.Unreadable = cmp.Or(c.Unreadable, a.found.Doubt)
	}
	if q.HasMoment() && !q.isReached(best) && errors.Is(a.err, fail.ErrVerification) {
		c.Damage = cmp.Or(c.Damage, a.err)
	}
	if a.Damage == nil || a.err != nil || !sameLineage(best, a) {
		return
	}
	goesOn := best.Revision > a.Revision || best.Until.After(a.Until)
	hadMore := slices.ContainsFunc(a.History.Spans(time.Time{}), func(s changelog.Span) bool { return s.Last > best.Revision })
	if hadMore || !goesOn {
		c.Damage = cmp.Or(c.Damage, a.Damage)
	}
}

// lacks reports whether a backup is unreadable, and has more than the answer.
func (a *answer) lacks(p snapshot.Passed) bool {
	began, _ := p.Listing.Began()
	switch {
	case !errors.Is(p.Reason, snapshot.ErrUnreadable) || p.Listing.ID == a.Backup.ID:
		return false
	case p.Listing.Lineage != a.Backup.Cluster.Lineage:
		return began.After(a.Until)
	}
	return snapshot.HighestRevision([]snapshot.Listing{p.Listing}) > a.Revision || a.Moment == nil && began.After(a.Backup.Started)
}

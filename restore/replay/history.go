package replay

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
)

// History holds the backups and the change log of one lineage.
type History struct {
	catalog *snapshot.Catalog
	log     *changelog.Log
	backups []*snapshot.Backup // sorted by revision
	spans   []changelog.Span
	damage  error              // the newest damage in the change log, or nil
	unread  []snapshot.Problem // backups that cannot be read
	fork    *snapshot.Backup   // see [History.Fork]
}

// Load reads the history of the lineage that [snapshot.Catalog.Resolve] chooses. It returns nil if the cluster has no log, or
// no backup.
func Load(ctx context.Context, catalog *snapshot.Catalog, live func(context.Context) *pb.StatusResponse) (*History, error) {
	if exists, err := changelog.Exists(ctx, catalog.Store, catalog.Cluster); !exists {
		return nil, err
	}

	backups, unread, err := catalog.Line(ctx, live)
	if len(backups) == 0 {
		return nil, err
	}

	lineage := backups[len(backups)-1].Cluster.Lineage
	backups = slices.DeleteFunc(backups, func(b *snapshot.Backup) bool { return b.Cluster.Lineage != lineage })
	h, err := Of(ctx, catalog, backups...)
	if err != nil {
		return nil, err
	}

	// Check the cluster's newest backup too. It may belong to a lineage that was not chosen, for example because that
	// lineage's only backup is damaged.
	listed, err := catalog.Index(ctx)
	if len(listed) > 0 {
		newest := catalog.LastListed(listed)
		switch b, err := catalog.Read(ctx, newest); {
		case err != nil:
			unread = append(unread, snapshot.Problem{ID: newest.ID, Lineage: newest.Lineage, Err: err})
		case newest.Lineage != lineage && !b.IsRivalOf(h.backups[len(h.backups)-1]):
			h.fork = b
		}
	}

	h.unread = unread
	return h, err
}

// Of returns the history of the given backups. They must be ordinary backups of one lineage, oldest first.
func Of(ctx context.Context, catalog *snapshot.Catalog, backups ...*snapshot.Backup) (*History, error) {
	h := &History{catalog: catalog, log: logOf(catalog, backups[0].Cluster.Lineage), backups: slices.Clone(backups)}
	slices.SortStableFunc(h.backups, func(a, b *snapshot.Backup) int {
		return cmp.Or(cmp.Compare(revisionOf(a), revisionOf(b)), h.dateOf(a).Compare(h.dateOf(b)))
	})

	index, err := h.log.Index(ctx)
	if err != nil {
		return nil, err
	}
	h.spans = index.Spans
	h.damage = index.Damage
	return h, nil
}

func logOf(c *snapshot.Catalog, lineage string) *changelog.Log {
	return &changelog.Log{Store: c.Store, Cluster: c.Cluster, Lineage: lineage, VerifyKeys: c.VerifyKeys, Identities: c.Identities}
}

func revisionOf(b *snapshot.Backup) int64 { return b.Period().Last }

// dateOf returns when a backup was taken, or zero if it is dated in the future.
func (h *History) dateOf(b *snapshot.Backup) time.Time {
	if h.catalog.IsFuture(b.Started) {
		return time.Time{}
	}
	return b.Started
}

// Lineage returns the name of the lineage.
func (h *History) Lineage() string { return h.log.Lineage }

// Fork returns the cluster's newest backup if that backup belongs to another lineage, and nil otherwise. It is always
// nil for a History that was not created by [Load].
func (h *History) Fork() *snapshot.Backup { return h.fork }

// Damage returns the newest damage that was found when the change log was listed, or nil.
func (h *History) Damage() error { return h.damage }

// Periods returns the periods that can be restored by replaying the change log onto a backup. See [snapshot.Periods].
func (h *History) Periods() (periods []snapshot.Period) {
	for _, s := range h.spans {
		if bases := h.bases(s, s.Last); len(bases) > 0 {
			oldest := bases[len(bases)-1]
			periods = append(periods, snapshot.Period{
				Lineage: h.Lineage(), Since: oldest.Started, Until: s.Until, First: revisionOf(oldest), Last: s.Last,
			})
		}
	}
	return periods
}

// bases returns the backups from which a replay of span s can reach the given revision, newest first.
func (h *History) bases(s changelog.Span, revision int64) (bases []*snapshot.Backup) {
	for _, b := range slices.Backward(h.backups) {
		if s.Continues(revisionOf(b)) && revisionOf(b) <= revision {
			bases = append(bases, b)
		}
	}
	return bases
}

// At returns the moment for the given revision, or nil if the revision cannot be reached by replaying the log onto any backup.
func (h *History) At(revision int64) *Moment {
	for _, s := range slices.Backward(h.spans) {
		if bases := h.bases(s, revision); len(bases) > 0 && revision <= s.Last {
			return &Moment{Revision: revision, Backup: bases[0], history: h, span: s, bases: bases}
		}
	}
	return nil
}

// Now returns the newest moment, or nil if the log does not continue the newest backup. If later changes or a later backup
// cannot be used because of damage, the error is [fail.ErrVerification].
func (h *History) Now() (*Moment, error) {
	revision, until, unsigned := h.end()
	if unsigned != nil {
		return nil, fail.WithHint(unsigned, provenHint, revision)
	}

	// Fail if an unreadable backup is newer than the end of the log.
	for _, p := range h.unread {
		listed := snapshot.Listing{ID: p.ID}
		began, _ := listed.Began()
		isNewer := began.After(until)
		if p.Lineage == h.Lineage() {
			isNewer = snapshot.HighestRevision([]snapshot.Listing{listed}) > revision
		}
		if isNewer {
			return nil, fail.WithHint(fmt.Errorf(
				"the newest data is not available: backup %s is newer than the change log, and that backup cannot be read: %w", p.ID, p.Err),
				provenHint, revision)
		}
	}

	if err := h.Lost(revision + 1); err != nil {
		return nil, err
	}
	return h.At(revision), nil
}

// End returns the newest verifiable moment and its time, even if [History.Now] fails. The moment is nil if the log does
// not continue from the newest backup.
func (h *History) End() (*Moment, time.Time) {
	revision, until, unsigned := h.end()
	// If the log ends with unsigned segments, the returned revision stops before them, but the log's end time does not. That
	// time would be too late for the revision, so return the time of the newest backup instead.
	if unsigned != nil {
		until = h.backups[len(h.backups)-1].Started
	}
	return h.At(revision), until
}

func (h *History) end() (revision int64, until time.Time, unsigned error) {
	newest := h.backups[len(h.backups)-1]
	revision = revisionOf(newest)
	until = newest.Started
	for _, s := range h.spans {
		if s.Continues(revision) {
			until = s.Until
			revision, unsigned = s.Signed(revision)
		}
	}
	return revision, until, unsigned
}

// Complete returns the time up to which all of the cluster's writes can be restored. The time comes from the change log if
// the log extends beyond the newest backup (see [History.Now]). Otherwise it is the start time of the newest backup.
func (h *History) Complete() time.Time {
	newest := h.backups[len(h.backups)-1]
	for _, s := range slices.Backward(h.spans) {
		// Compare revisions before times, because a clock can be set back.
		isFurther := s.Last > revisionOf(newest) && !s.Complete.IsZero() || s.Complete.After(newest.Started)
		if s.Continues(revisionOf(newest)) && isFurther {
			return s.Complete
		}
	}
	return newest.Started
}

// IsLocked reports whether the store locks the newest backup and the newest change.
func (h *History) IsLocked(ctx context.Context) (bool, error) {
	if lock, err := h.catalog.Locked(ctx, h.backups[len(h.backups)-1]); lock == "" || len(h.spans) == 0 {
		return false, err
	}
	return h.log.IsLocked(ctx, h.spans[len(h.spans)-1])
}

// Lost returns a [fail.ErrVerification] if the given revision cannot be reached because part of the change log is damaged
// or missing. It returns nil if the revision was never recorded in the log, because recording was interrupted or the log
// ends earlier.
func (h *History) Lost(revision int64) error {
	i := slices.IndexFunc(h.backups, func(b *snapshot.Backup) bool { return revisionOf(b) >= revision })
	if i == 0 {
		return nil
	}
	isNewest := i < 0
	if isNewest {
		i = len(h.backups)
	}

	// Follow the log from the last backup before the revision.
	reached := revisionOf(h.backups[i-1])
	var damage error
	if len(h.spans) == 0 {
		damage = h.damage
	}
	for _, s := range h.spans {
		switch {
		case s.Continues(reached):
			reached = s.Last
			damage = s.Damage
		case s.First-1 > reached && isNewest:
			// If etcdha misses revisions while it records the change log, it takes a backup before it resumes. Every such
			// gap is thus followed by a backup. This gap comes after the newest backup, so it must have another cause:
			// stored segments were lost.
			missing := holeError(reached+1, s.First-1)
			damage = cmp.Or(damage, h.damage, missing)
		}
	}

	if reached >= revision {
		return nil
	}
	return fail.WithHint(damage, provenHint, reached)
}

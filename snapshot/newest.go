package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
)

// Errors that [Passed.Reason] can wrap, for use with [errors.Is].
var (
	// ErrUnreadable means that the manifest of a backup cannot be read, or lacks a valid signature.
	ErrUnreadable = errors.New("cannot be read")

	// ErrMisdated means that a backup is dated in the future, and its revision does not prove it to be the newest backup.
	ErrMisdated = errors.New("is dated in the future")
)

// Passed is a backup that a search skipped, although it has a later date or a higher revision than the chosen backup.
type Passed struct {
	Listing Listing

	// Backup is nil if the skipped backup is unreadable or misdated. It is set if the backup is suspicious, is an
	// emergency backup, or belongs to another lineage.
	Backup *Backup

	Reason error // why the backup was skipped; the text includes its id
}

// Found is the result of [Catalog.Find].
type Found struct {
	Backup *Backup
	Passed []Passed // the skipped backups, newest first

	// Doubt is set if a newer backup cannot be read. In that case, the caller must not silently use Backup as the latest.
	Doubt error

	problems []Problem // every unreadable backup that the search met, even if older than Backup
}

// searchFilter restricts the search for the newest backup.
type searchFilter struct {
	lineage   string // "" matches any lineage
	rehearsed bool
}

// newest finds the latest backup that is ordinary, trusted and not misdated. It stops reading manifests once it has a match.
func (c *Catalog) newest(ctx context.Context, listed []Listing, w searchFilter) (found Found, _ error) {
	listed, misdated := c.splitMisdated(listed, w.lineage)
	for _, l := range misdated {
		found.skip(l, nil, ErrMisdated)
	}

	problems, err := c.readNewest(ctx, listed, func(group []*Backup) (bool, error) {
		for _, b := range slices.Backward(group) {
			if reason := w.check(b); reason != nil {
				found.skip(listingOf(listed, b.Cluster.Lineage, b.ID), b, reason)
			} else if ok, err := c.meetsRehearsal(ctx, b, w); err != nil {
				return false, err
			} else if ok {
				found.Backup = b
				return true, nil
			}
		}
		return false, nil
	})

	found.problems = problems
	for _, p := range problems {
		found.skipUnreadable(listingOf(listed, p.Lineage, p.ID), p.Err)
	}
	found.sortPassed()

	if err == nil && found.Backup == nil {
		err = unavailableError(problems)
	}
	return found, err
}

// preferHigherRevision replaces found.Backup if its lineage has a matching backup with an earlier date and a higher
// revision. Revisions only grow within a lineage, so that backup is the newer one, and a clock was set back.
func (c *Catalog) preferHigherRevision(ctx context.Context, listed []Listing, w searchFilter, found *Found) error {
	byDate := found.Backup
	higher := slices.DeleteFunc(slices.Clone(listed), func(l Listing) bool {
		isPassed := slices.ContainsFunc(found.Passed, func(p Passed) bool { return p.Listing.ID == l.ID })
		return l.Lineage != byDate.Cluster.Lineage || l.revision() <= byDate.Period().Last || isPassed
	})
	slices.SortFunc(higher, func(a, b Listing) int {
		return cmp.Or(cmp.Compare(b.revision(), a.revision()), cmp.Compare(b.ID, a.ID))
	})

	for _, l := range higher {
		b, err := c.Read(ctx, l)
		if ctx.Err() != nil {
			return ctx.Err()
		}
		if err != nil {
			found.doubt(l, err)
			continue
		}

		if reason := w.check(b); reason != nil {
			// An emergency backup may come from a member whose last writes the cluster has abandoned. It is then not newer.
			if b.Follows(byDate.Manifest) {
				found.skip(l, b, reason)
			}
			continue
		}

		ok, err := c.meetsRehearsal(ctx, b, w)
		if err != nil {
			return err
		}
		if ok {
			found.Backup = b
			break
		}
	}

	found.sortPassed()
	return nil
}

// check returns why the search must skip b, or nil. A skipped backup can still be selected by its id.
func (w searchFilter) check(b *Backup) error {
	switch {
	case b.Kind != KindOrdinary:
		return fmt.Errorf("is not an ordinary backup (kind: %s)", b.Kind)
	case !b.Trusted():
		return fmt.Errorf("is suspicious: it %s", b.Suspicious)
	case w.lineage != "" && b.Cluster.Lineage != w.lineage:
		return errors.New("belongs to another lineage")
	}
	return nil
}

// meetsRehearsal reports whether the latest rehearsal of b has passed. It returns true if the filter requires no rehearsal.
func (c *Catalog) meetsRehearsal(ctx context.Context, b *Backup, w searchFilter) (bool, error) {
	if !w.rehearsed {
		return true, nil
	}
	r, err := c.LatestReport(ctx, b, ReportRehearsal)
	return r != nil && r.Passed, err
}

func listingOf(listed []Listing, lineage, id string) Listing {
	return listed[slices.IndexFunc(listed, func(l Listing) bool { return l.ID == id && l.Lineage == lineage })]
}

func (f *Found) skip(l Listing, b *Backup, reason error) {
	f.Passed = append(f.Passed, Passed{l, b, fmt.Errorf("backup %s %w", l.ID, reason)})
}

// skipUnreadable records an unreadable backup, unless it is older than f.Backup.
func (f *Found) skipUnreadable(l Listing, err error) {
	began, isNewer := l.Began()
	if b := f.Backup; isNewer && b != nil {
		isSameSecond := began.Equal(b.Started.Truncate(time.Second))
		isNewer = began.After(b.Started) || isSameSecond && l.revision() > b.Period().Last
	}
	if isNewer {
		f.doubt(l, err)
	}
}

// doubt records an unreadable backup that is newer than f.Backup.
func (f *Found) doubt(l Listing, err error) {
	f.skip(l, nil, fmt.Errorf("%w: %w", ErrUnreadable, err))
	doubt := fmt.Errorf("the newest backup, %s, cannot be read: %w", l.ID, err)
	if LacksSignature(err) && f.Backup != nil {
		doubt = fail.ReplaceHint(doubt, "to use the newest signed backup, specify its id: %s\n%s", f.Backup.ID, unsignedHint)
	}
	f.Doubt = cmp.Or(f.Doubt, fail.WithHint(doubt, "to use an older backup, specify its id"))
}

func (f *Found) sortPassed() {
	slices.SortStableFunc(f.Passed, func(a, b Passed) int { return b.Listing.began().Compare(a.Listing.began()) })
}

// Later returns the readable backups that the search skipped, oldest first.
func (f Found) Later() (later []*Backup) {
	for _, p := range slices.Backward(f.Passed) {
		if p.Backup != nil {
			later = append(later, p.Backup)
		}
	}
	return later
}

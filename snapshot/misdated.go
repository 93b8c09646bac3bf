package snapshot

import (
	"cmp"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/duration"
)

// A backup is dated in the future if the clock of either its writer or its reader is wrong. etcdha cannot tell which clock is
// wrong, so it compares revisions instead of dates to decide whether such a backup is the newest.

const (
	// usualSkew is an upper bound on the skew between clocks synchronized by NTP. A save warns about a larger skew.
	usualSkew = time.Minute

	// farSkew is an upper bound on the clock skew between two well-maintained hosts.
	farSkew = time.Hour
)

// IsFuture reports whether a time in the store is ahead of [Catalog.Now] by more than five minutes.
func (c *Catalog) IsFuture(t time.Time) bool { return c.Now != nil && duration.IsFuture(t, c.Now()) }

// IsFarFuture reports whether t is ahead of [Catalog.Now] by more than an hour. Such dates are ignored when the newest
// lineage is chosen.
func (c *Catalog) IsFarFuture(t time.Time) bool { return c.Now != nil && t.After(c.Now().Add(farSkew)) }

// LastListed returns the most recently added backup, of any kind and even if it is damaged. It ignores backups that are
// wrongly dated in the future. listed must not be empty.
func (c *Catalog) LastListed(listed []Listing) Listing {
	dated, _ := c.splitMisdated(listed, "")
	if len(dated) == 0 {
		dated = listed
	}
	return slices.MaxFunc(dated, func(a, b Listing) int { return cmp.Compare(a.ID, b.ID) })
}

func (l Listing) revision() int64 { return HighestRevision([]Listing{l}) }

// overtaken returns a predicate that detects backups whose future date is known to be wrong. The date is wrong if the same
// lineage has a backup that is not dated in the future, and has the same or a higher revision.
func (c *Catalog) overtaken(listed []Listing) func(Listing) bool {
	reached := make(map[string]int64)
	for _, l := range listed {
		if !c.IsFuture(l.began()) {
			reached[l.Lineage] = max(reached[l.Lineage], l.revision())
		}
	}
	return func(l Listing) bool { return c.IsFuture(l.began()) && l.revision() <= reached[l.Lineage] }
}

// splitMisdated separates out the backups that look newest only because they are dated in the future.
//
// Within a lineage, the revisions show whether such a backup is really the newest; see [Catalog.overtaken]. Revisions cannot be
// compared across lineages. So in all lineages other than the given one, a backup counts as misdated whenever it is dated far
// in the future.
//
// If the given lineage is "", splitMisdated uses the lineage of the newest backup, ignoring backups dated far in the future.
func (c *Catalog) splitMisdated(listed []Listing, lineage string) (dated, misdated []Listing) {
	isFar := func(l Listing) bool { return c.IsFarFuture(l.began()) }
	near := slices.DeleteFunc(slices.Clone(listed), isFar)
	if lineage == "" && len(near) > 0 {
		lineage = slices.MaxFunc(near, func(a, b Listing) int { return a.began().Compare(b.began()) }).Lineage
	}

	isOvertaken := c.overtaken(listed)
	for _, l := range listed {
		isOther := lineage != "" && l.Lineage != lineage
		if isOvertaken(l) || isOther && isFar(l) {
			misdated = append(misdated, l)
		} else {
			dated = append(dated, l)
		}
	}
	return dated, misdated
}

// warnOfClock logs a warning if a stored backup is dated later than the new backup. It is unknown which clock is wrong.
func (s *save) warnOfClock(t *target) {
	if t.Err != nil || len(t.search.listed) == 0 {
		return
	}

	last := slices.MaxFunc(t.search.listed, func(a, b Listing) int { return a.began().Compare(b.began()) })
	if last.began().After(s.Now().Add(usualSkew)) {
		s.Log.Warn("a stored backup is dated after this host's clock",
			"store", t.Catalog.Store.String(), "id", last.ID, "now", s.started.UTC().Format(time.RFC3339),
			"hint", advice.Hintf("correct the clock. If it is right, remove the misdated backup: %s",
				advice.Command("etcdha snapshot delete "+last.ID)))
	}
}

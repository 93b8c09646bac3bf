package snapshot

import (
	"cmp"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/duration"
)

// A date in the future comes from a wrong clock, which can also be the clock of the reader. So revisions decide whether such a
// backup is the newest.

const (
	// usualSkew is more than the difference between clocks that NTP keeps. A save warns of a larger one.
	usualSkew = time.Minute
	// farSkew is more than the difference between the clocks of two maintained hosts.
	farSkew = time.Hour
)

// IsFuture reports whether a time in the store is ahead of [Catalog.Now] by more than five minutes.
func (c *Catalog) IsFuture(t time.Time) bool { return c.Now != nil && duration.IsFuture(t, c.Now()) }

// IsFarFuture reports whether a time is ahead of [Catalog.Now] by more than an hour. Such a date does not make a lineage the newest.
func (c *Catalog) IsFarFuture(t time.Time) bool { return c.Now != nil && t.After(c.Now().Add(farSkew)) }

// LastListed returns the backup that was added last, of any kind and even if it is damaged. It ignores misdated ones. listed must
// not be empty.
func (c *Catalog) LastListed(listed []Listing) Listing {
	dated, _ := c.splitMisdated(listed, "")
	if len(dated) == 0 {
		dated = listed
	}
	return slices.MaxFunc(dated, func(a, b Listing) int { return cmp.Compare(a.ID, b.ID) })
}

func (l Listing) revision() int64 { return HighestRevision([]Listing{l}) }

// overtaken returns a function that reports whether a backup is dated in the future, although a rightly dated one of its
// lineage has reached its revision.
func (c *Catalog) overtaken(listed []Listing) func(Listing) bool {
	reached := make(map[string]int64)
	for _, l := range listed {
		if !c.IsFuture(l.began()) {
			reached[l.Lineage] = max(reached[l.Lineage], l.revision())
		}
	}
	return func(l Listing) bool { return c.IsFuture(l.began()) && l.revision() <= reached[l.Lineage] }
}

// splitMisdated separates the backups that only their date would make the newest. Revisions of two lineages cannot be compared:
// a backup far in the future has to be of the given lineage or, if that is "", of the newest one without such backups.
func (c *Catalog) splitMisdated(listed []Listing, lineage string) (dated, misdated []Listing) {
	isFar := func(l Listing) bool { return c.IsFarFuture(l.began()) }
	if near := slices.DeleteFunc(slices.Clone(listed), isFar); lineage == "" && len(near) > 0 {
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

// withoutOvertaken removes the misdated backups from those of a lineage, so that they are in the order of their revisions.
func (c *Catalog) withoutOvertaken(line []*Backup) []*Backup {
	var listed []Listing
	for _, b := range line {
		listed = append(listed, Listing{ID: b.ID})
	}
	isOvertaken := c.overtaken(listed)
	return slices.DeleteFunc(line, func(b *Backup) bool { return isOvertaken(Listing{ID: b.ID}) })
}

// warnOfClock warns if the store has a backup with a later date than the new one. The save cannot tell which clock is right.
func (s *save) warnOfClock(t *target) {
	if t.Err != nil || len(t.whose.listed) == 0 {
		return
	}
	last := slices.MaxFunc(t.whose.listed, func(a, b Listing) int { return a.began().Compare(b.began()) })
	if last.began().After(s.Now().Add(usualSkew)) {
		s.Log.Warn("a stored backup is dated after this host's clock, so 'latest' may select that backup instead of the new one",
			"store", t.Catalog.Store.String(), "id", last.ID, "now", s.started.UTC().Format(time.RFC3339),
			"hint", "correct the clock. If it is right, remove the misdated backup: etcdha snapshot delete "+last.ID)
	}
}

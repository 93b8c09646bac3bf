package snapshot

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/etcdclient"
)

// A move means that two backups have members in common, and none of these has kept its client address. A copy of a machine that saves
// while the original is off looks the same. So the last backup before a move is kept, and a restore names it.

// maxDoubt is how long the backups of a silent machine may still be those of production.
const maxDoubt = 30 * 24 * time.Hour

// placement says what the common members of two backups show about their machines.
type placement int

const (
	unknownPlace placement = iota // no member has its addresses in both backups, as after a restore with new ids
	samePlace
	otherPlace // a move
)

// comparePlace is the only test for a move. The order of the backups does not matter.
func (m *Manifest) comparePlace(other *Manifest) placement {
	place := unknownPlace
	for id, ours := range m.origin().ClientURLs {
		theirs := other.origin().ClientURLs[id]
		if len(theirs) == 0 {
			continue
		}

		kept := slices.DeleteFunc(slices.Clone(ours), func(url string) bool { return !slices.Contains(theirs, url) })
		switch {
		case slices.ContainsFunc(kept, func(url string) bool { return !etcdclient.OnLoopback(url) }):
			return samePlace
		case len(kept) < min(len(ours), len(theirs)): // an address was exchanged for another one
			place = otherPlace
		default: // a copy keeps loopback addresses too, so the other members decide
			place = cmp.Or(place, samePlace)
		}
	}
	return place
}

// hasAddresses is false for a backup of an earlier version.
func (m *Manifest) hasAddresses() bool { return len(m.origin().ClientURLs) > 0 }

// HasOtherAddresses reports whether there is a move between two backups: they have members in common, the client URLs of these have
// changed, and none has kept a URL other than on loopback. Adding, removing or replacing members is not a move.
func (m *Manifest) HasOtherAddresses(other *Manifest) bool {
	return m.comparePlace(other) == otherPlace
}

// WriterBefore is [Manifest.Writer] for a backup before a move.
//
// Deprecated: Use [Manifest.Writer].
func (m *Manifest) WriterBefore(*Manifest) string { return m.Writer() }

// beforeMoves returns the backups of a lineage that are the last before a move, and no older than maxDoubt. Both lists have the
// oldest first. The backup next, which may be nil, counts as following them all. As in retention, suspicious backups count separately.
func beforeMoves(lineage []*Backup, next *Backup, now time.Time) (last []*Backup) {
	following := map[bool]*Backup{false: next, true: next} // by trust
	for _, b := range slices.Backward(lineage) {
		if b.Kind != KindOrdinary || !b.hasAddresses() {
			continue
		}
		later := following[b.Trusted()]
		if later != nil && b.HasOtherAddresses(later.Manifest) && now.Sub(b.Started) <= maxDoubt {
			last = append(last, b)
		}
		following[b.Trusted()] = b
	}
	slices.Reverse(last)
	return last
}

// neededForMoves returns the backups of beforeMoves, and those that the next prune needs to find the same moves. If all members were
// replaced after a move, only a backup from before that replacement still shows it.
func neededForMoves(lineage []*Backup, next *Backup, now time.Time) (needed []*Backup) {
	for _, before := range beforeMoves(lineage, next, now) {
		needed = append(needed, before)

		later := slices.Clone(lineage[slices.Index(lineage, before)+1:])
		later = slices.DeleteFunc(later, func(b *Backup) bool {
			return b.Kind != KindOrdinary || !b.hasAddresses() || b.Trusted() != before.Trusted()
		})
		if next != nil {
			later = append(later, next)
		}

		end := slices.IndexFunc(later, func(b *Backup) bool { return !before.HasOtherAddresses(b.Manifest) })
		if end > 0 {
			needed = append(needed, later[end-1])
		}
	}
	return needed
}

// BeforeMoves returns the listed backups that a prune keeps because the members' client addresses changed after them, at most 30 days
// before b. Each may be the last backup of another machine. It returns the newest one for each set of addresses, the newest first.
// Backups that cannot be read, and suspicious ones that lack kube-system, are left out.
func (c *Catalog) BeforeMoves(ctx context.Context, listed []Listing, b *Backup) (last []*Backup) {
	recent := make(map[string][]Listing)
	for _, l := range listed {
		if b.Started.Sub(l.began()) <= maxDoubt {
			recent[l.Lineage] = append(recent[l.Lineage], l)
		}
	}
	var all, skipped []*Backup
	for _, lineage := range recent {
		backups, _ := c.readMoves(ctx, lineage)
		all = append(all, beforeMoves(backups, b, b.Started)...)
		skipped = append(skipped, slices.DeleteFunc(backups, func(other *Backup) bool { return !other.Started.After(b.Started) })...)
	}
	// After b, both machines may have taken suspicious backups, each in a lineage of its own.
	slices.SortFunc(skipped, byStart)
	all = append(all, beforeMoves(skipped, nil, b.Started)...)
	slices.SortFunc(all, byStart)
	for _, older := range slices.Backward(all) {
		isSuperseded := slices.ContainsFunc(last, func(newer *Backup) bool { return newer.comparePlace(older.Manifest) == samePlace })
		isWiped := !older.Trusted() && older.lacksKubeSystemOf(b.Manifest)
		if !isSuperseded && !isWiped {
			last = append(last, older)
		}
	}
	return last
}

// maxSampled is more backups than the usual rules of retention keep. It limits the requests in a store that nobody prunes.
const maxSampled = 128

// readMoves returns backups of one lineage that show its moves, oldest first, and whether the store has returned all that were asked
// for. Of many backups, it reads a sample, and then about as many again between the newest ones that differ.
func (c *Catalog) readMoves(ctx context.Context, listed []Listing) (_ []*Backup, isComplete bool) {
	listed = slices.SortedFunc(slices.Values(listed), func(a, b Listing) int { return cmp.Compare(a.ID, b.ID) })
	var sample, between []Listing
	for i, l := range listed {
		if i%(len(listed)/maxSampled+1) == 0 || i == len(listed)-1 {
			sample = append(sample, l)
		}
	}
	backups, problems, _ := c.readManifests(ctx, sample) // its error is that of the context
	for i := len(backups) - 1; i > 0 && len(between) < maxSampled; i-- {
		if from, to := backups[i-1], backups[i]; to.hasAddresses() && from.comparePlace(to.Manifest) != samePlace {
			isOutside := func(l Listing) bool { return l.ID <= from.ID || l.ID >= to.ID }
			between = append(between, slices.DeleteFunc(slices.Clone(listed), isOutside)...)
		}
	}
	more, moreProblems, _ := c.readManifests(ctx, between)
	isComplete = ctx.Err() == nil && storeFailure(append(problems, moreProblems...)) == nil
	return slices.SortedFunc(slices.Values(append(backups, more...)), byStart), isComplete
}

package snapshot

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"time"
)

// A move is a change of the members' client addresses between two backups. A copy of a machine that saves while the original is off
// looks the same. So the last backup before a move is kept, and a restore names it.

// maxDoubt is how long the backups of a silent machine may still be those of production.
const maxDoubt = 30 * 24 * time.Hour

// addresses returns the client URLs of all members, or "" if they are not known.
func (m *Manifest) addresses() string {
	urls := slices.Concat(slices.Collect(maps.Values(m.origin().ClientURLs))...)
	slices.Sort(urls)
	return strings.Join(slices.Compact(urls), ",")
}

// HasOtherAddresses reports whether the members of two backups are known to have different client URLs.
func (m *Manifest) HasOtherAddresses(other *Manifest) bool {
	ours, theirs := m.addresses(), other.addresses()
	return ours != "" && theirs != "" && ours != theirs
}

// WriterBefore is [Manifest.Writer] for a backup before a move. If the member that saved has not moved itself, it adds what differs in
// the later backup.
func (m *Manifest) WriterBefore(later *Manifest) string {
	kept := strings.Split(later.addresses(), ",")
	gone := slices.DeleteFunc(strings.Split(m.addresses(), ","), func(url string) bool { return slices.Contains(kept, url) })
	switch {
	case slices.ContainsFunc(m.origin().ClientURLs[m.Member.ID], func(url string) bool { return slices.Contains(gone, url) }):
		return m.Writer()
	case len(gone) == 0:
		return m.Writer() + ", with fewer addresses"
	}
	return m.Writer() + ", with a member at " + strings.Join(gone, ",")
}

// beforeMoves returns the backups of a lineage that are the last before a move, and no older than maxDoubt. Both lists have the
// oldest first. The backup next, which may be nil, counts as following them all. As in retention, suspicious backups count separately.
func beforeMoves(lineage []*Backup, next *Backup, now time.Time) (last []*Backup) {
	following := map[bool]*Backup{false: next, true: next} // by trust
	for _, b := range slices.Backward(lineage) {
		if b.Kind != KindOrdinary || b.addresses() == "" {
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

// BeforeMoves returns the listed backups that a prune keeps because the members' client addresses changed after them, at most 30 days
// before b. Each may be the last backup of another machine. It returns the newest one for each set of addresses, the newest first.
// Backups that cannot be read are left out.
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
		if !slices.ContainsFunc(last, func(newer *Backup) bool { return !newer.HasOtherAddresses(older.Manifest) }) {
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
		if from, to := backups[i-1], backups[i]; from.addresses() != to.addresses() {
			isOutside := func(l Listing) bool { return l.ID <= from.ID || l.ID >= to.ID }
			between = append(between, slices.DeleteFunc(slices.Clone(listed), isOutside)...)
		}
	}
	more, moreProblems, _ := c.readManifests(ctx, between)
	isComplete = ctx.Err() == nil && storeFailure(append(problems, moreProblems...)) == nil
	return slices.SortedFunc(slices.Values(append(backups, more...)), byStart), isComplete
}

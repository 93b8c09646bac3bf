package snapshot

import (
	"cmp"
	"context"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/etcdclient"
)

// A cluster has moved between two backups if the backups have members in common, and none of these members has kept its client
// address.
//
// The addresses also change if a cloned machine saves while the original machine is off. In that case, the last backup before the
// move is the newest backup of the original, which may hold the production data. etcdha cannot tell the two cases apart. A prune
// therefore keeps the last backup before every move, and a restore mentions that backup.

// originalGracePeriod is how long the last backup of a machine gets special protection after another machine has taken over
// saving backups. The new machine may be only a clone, and the old machine may still hold the production data.
const originalGracePeriod = 30 * 24 * time.Hour

// placement says whether two backups come from the same machines, judging by the members' addresses.
type placement int

const (
	// unknownPlace means that no member has its addresses recorded in both backups, so there is nothing to compare. This
	// happens after a restore.
	unknownPlace placement = iota

	samePlace
	otherPlace // the cluster has moved
)

// comparePlace compares the client URLs of the members that two backups have in common. The order of the backups does
// not matter. All detection of moves uses this method.
func (m *Manifest) comparePlace(other *Manifest) placement {
	place := unknownPlace
	for id, ours := range m.origin().ClientURLs {
		theirs := other.origin().ClientURLs[id]
		if len(theirs) == 0 {
			continue
		}

		ours, theirs = etcdclient.Identifying(ours, theirs)
		kept := slices.DeleteFunc(slices.Clone(ours), func(url string) bool { return !slices.Contains(theirs, url) })
		switch {
		case slices.ContainsFunc(kept, func(url string) bool { return !etcdclient.OnLoopback(url) }):
			return samePlace
		case len(kept) < min(len(ours), len(theirs)): // an address was replaced
			place = otherPlace
		default:
			// At most the member's loopback URLs match. A cloned machine has the same loopback URLs, so this match counts
			// only if no other member shows a move.
			place = cmp.Or(place, samePlace)
		}
	}
	return place
}

// hasAddresses reports whether the manifest records client URLs. Earlier etcdha versions did not record them.
func (m *Manifest) hasAddresses() bool { return len(m.origin().ClientURLs) > 0 }

// HasOtherAddresses reports whether the cluster has moved to other addresses between two backups. It compares only the members
// that are in both backups. The cluster has moved if their client URLs have changed, and none of them has kept a non-loopback
// URL. If a member has IP addresses in both backups, its host names do not count. Adding, removing or replacing members is not
// a move.
func (m *Manifest) HasOtherAddresses(other *Manifest) bool {
	return m.comparePlace(other) == otherPlace
}

// beforeMoves finds each point in a lineage at which the members' addresses changed (a move), and returns the last backup
// before each move. It omits backups older than originalGracePeriod. The input and the result are sorted oldest first.
//
// Trusted backups and suspicious backups (those that seem to have lost data) form two separate series, as they do for the
// retention policy. Each backup is compared with the following backup in its series. The last backup of a series has no such
// successor, so it is compared with laterBackup, unless that is nil.
func beforeMoves(lineage []*Backup, laterBackup *Backup, now time.Time) (last []*Backup) {
	nextTrusted := laterBackup
	nextSuspicious := laterBackup
	for _, b := range slices.Backward(lineage) {
		if b.Kind != KindOrdinary || !b.hasAddresses() {
			continue
		}

		var later *Backup
		if b.Trusted() {
			later = nextTrusted
			nextTrusted = b
		} else {
			later = nextSuspicious
			nextSuspicious = b
		}

		if later != nil && b.HasOtherAddresses(later.Manifest) && now.Sub(b.Started) <= originalGracePeriod {
			last = append(last, b)
		}
	}

	slices.Reverse(last)
	return last
}

// neededForMoves returns the result of beforeMoves, plus the backups that a future prune needs to detect the same moves.
//
// A move can be detected only by comparing two backups that have members in common. If all members were replaced after a move,
// the newest backups have no member in common with the backup before the move. The result then also includes a backup that was
// taken after the move, but before the replacement.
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

// BeforeMoves returns the last backup before each change of the members' client addresses. It ignores backups that are more
// than 30 days older than b. A prune keeps the returned backups, because each may be the last backup of another machine.
//
// The result has only the newest backup for each set of addresses, and is sorted newest first. It omits unreadable backups. It
// also omits suspicious backups that lack the kube-system namespace.
func (c *Catalog) BeforeMoves(ctx context.Context, listed []Listing, b *Backup) (last []*Backup) {
	recent := make(map[string][]Listing)
	for _, l := range listed {
		if b.Started.Sub(l.began()) <= originalGracePeriod {
			recent[l.Lineage] = append(recent[l.Lineage], l)
		}
	}

	var all, skipped []*Backup
	for _, lineage := range recent {
		backups, _ := c.readMoves(ctx, lineage)
		all = append(all, beforeMoves(backups, b, b.Started)...)
		newer := slices.DeleteFunc(backups, func(other *Backup) bool { return !other.Started.After(b.Started) })
		skipped = append(skipped, newer...)
	}

	// Compare the backups that are newer than b once more, this time across lineages. A machine and its clone may each have saved
	// suspicious backups in a separate lineage, and the loop above compares only within a lineage.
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

// maxSampled limits how many manifests readMoves samples, which matters in a store that is never pruned. Typical
// retention rules keep fewer backups.
const maxSampled = 128

// readMoves reads enough backups of one lineage to detect its address changes, and returns them oldest first.
// isComplete is false if the store failed to return a manifest.
//
// In a large lineage, readMoves first reads an evenly spaced sample. Where the addresses differ between two neighboring samples,
// it then reads the backups in between. It starts with the newest such pair, and stops after about maxSampled more backups.
func (c *Catalog) readMoves(ctx context.Context, listed []Listing) (_ []*Backup, isComplete bool) {
	listed = slices.SortedFunc(slices.Values(listed), func(a, b Listing) int { return cmp.Compare(a.ID, b.ID) })

	var sample, between []Listing
	for i, l := range listed {
		if i%(len(listed)/maxSampled+1) == 0 || i == len(listed)-1 {
			sample = append(sample, l)
		}
	}
	backups, problems, _ := c.readManifests(ctx, sample) // fails only if ctx is done, which is checked below

	for i := len(backups) - 1; i > 0 && len(between) < maxSampled; i-- {
		from, to := backups[i-1], backups[i]
		if to.hasAddresses() && from.comparePlace(to.Manifest) != samePlace {
			isOutside := func(l Listing) bool { return l.ID <= from.ID || l.ID >= to.ID }
			between = append(between, slices.DeleteFunc(slices.Clone(listed), isOutside)...)
		}
	}
	more, moreProblems, _ := c.readManifests(ctx, between)

	isComplete = ctx.Err() == nil && storeFailure(append(problems, moreProblems...)) == nil
	return slices.SortedFunc(slices.Values(append(backups, more...)), byStart), isComplete
}

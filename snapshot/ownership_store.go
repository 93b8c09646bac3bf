package snapshot

import (
	"context"
	"maps"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot/changelog"
)

// This file relates lineages to each other using only the store, without a live cluster.

// A lineageSummary holds the newest backups and the backup times of one lineage.
type lineageSummary struct {
	name        string
	head        *Backup // the newest ordinary backup
	trusted     *Backup // the newest trusted backup, or nil
	since, last time.Time
	starts      []time.Time // the start times of all backups, oldest first
	listed      []Listing
	isMisdated  bool
}

// summarizeLineages returns a summary of each lineage that has a readable ordinary (non-emergency) backup. The summaries are
// sorted by the date of each lineage's newest such backup. Other lineages get no summary, and their unreadable backups are
// returned as the second result.
func (c *Catalog) summarizeLineages(ctx context.Context, listed []Listing) (all []*lineageSummary, omitted []Problem, _ error) {
	byName := make(map[string][]Listing)
	for _, l := range slices.DeleteFunc(slices.Clone(listed), c.overtaken(listed)) {
		byName[l.Lineage] = append(byName[l.Lineage], l)
	}

	for _, name := range slices.Sorted(maps.Keys(byName)) {
		l := &lineageSummary{name: name, since: byName[name][0].began(), listed: byName[name]}
		for _, b := range byName[name] {
			l.starts = append(l.starts, b.began())
		}

		problems, err := c.readNewest(ctx, byName[name], func(group []*Backup) (bool, error) {
			for _, b := range slices.Backward(group) {
				l.add(b)
			}
			return l.trusted != nil, nil
		})
		if err != nil {
			return nil, nil, err
		}
		if l.head == nil {
			omitted = append(omitted, problems...)
			continue
		}

		if previous := l.head.origin().Previous; len(l.starts) == 1 && !previous.IsZero() { // the previous backup was pruned
			l.starts = slices.Insert(l.starts, 0, previous)
		}
		l.isMisdated = c.IsFuture(l.last)
		all = append(all, l)
	}

	slices.SortFunc(all, func(a, b *lineageSummary) int { return byStart(a.head, b.head) })
	return all, omitted, nil
}

// add updates the summary with b. Backups must be added newest first.
func (l *lineageSummary) add(b *Backup) {
	if l.trusted == nil && b.canBeLatest() {
		l.trusted = b
	}

	if l.head != nil || b.Kind != KindOrdinary {
		return
	}
	l.head = b
	l.last = b.Started
	if b.Origin != nil {
		l.since = b.Origin.Since
	}
}

// addLogs updates the time at which each lineage was last written, if the lineage's change log ends later than that time.
//
// liveLineage is the live cluster's lineage, or nil. addLogs skips all lineages that have the same cluster id as
// liveLineage, because the live cluster itself may have produced the latest entries in their change logs. This is possible
// because etcdha keeps appending to a cluster's old change log until it notices that the cluster has started a new lineage.
func (c *Catalog) addLogs(ctx context.Context, all []*lineageSummary, liveLineage *lineageSummary) error {
	for _, l := range all {
		if liveLineage != nil && l.head.Cluster.ID == liveLineage.head.Cluster.ID {
			continue
		}

		index, err := (&changelog.Log{Store: c.Store, Cluster: c.Cluster, Lineage: l.name}).Index(ctx)
		if err != nil {
			return err
		}
		if index.End.Until.After(l.last) {
			l.last = index.End.Until
		}
	}

	return nil
}

// wroteDuring reports whether l was written after the other lineage had begun.
func (l *lineageSummary) wroteDuring(other *lineageSummary) bool {
	return !l.isMisdated && l.last.After(other.since) && l.last.After(other.head.origin().Ahead[l.name])
}

// savedTwiceDuring reports whether l has received at least two backups since the other lineage started. A single backup
// may be just a recovery drill or a late save.
func (l *lineageSummary) savedTwiceDuring(other *lineageSummary) bool {
	return l.head.origin().Previous.After(other.since) || len(l.starts) > 1 && l.starts[len(l.starts)-2].After(other.since)
}

// minSilence and maxSilence bound the time that a lineage may go without a backup before it counts as ended. Within these
// bounds, a lineage ends once it has missed two backups while another lineage keeps receiving backups.
//
// minSilence keeps a short outage from ending a lineage. maxSilence is long enough for weekly backups, and for the wider
// gaps that pruning leaves between backups.
const (
	minSilence = 2 * 24 * time.Hour
	maxSilence = 8 * 24 * time.Hour
)

// hasEnded reports whether l is retired, or has received no backups for a long time while the active lineage continued.
func (l *lineageSummary) hasEnded(active *lineageSummary) bool {
	return l.isRetired() || active.last.Sub(l.last) > min(max(2*l.interval(), minSilence), maxSilence)
}

// interval estimates the time between backups. It uses the median of the last three gaps, so that one extra or late
// backup has no effect.
func (l *lineageSummary) interval() time.Duration {
	var gaps []time.Duration
	for i := max(1, len(l.starts)-3); i < len(l.starts); i++ {
		gaps = append(gaps, l.starts[i].Sub(l.starts[i-1]))
	}
	if len(gaps) == 0 {
		return 0
	}

	slices.Sort(gaps)
	return gaps[(len(gaps)-1)/2]
}

// isRival reports whether the clusters of two lineages have run at the same time.
func (l *lineageSummary) isRival(other *lineageSummary) bool {
	if l.name == other.name || l.isSplitByLoss(other) {
		return false
	}

	isRecorded := slices.Contains(l.head.origin().Rivals, other.name) || slices.Contains(other.head.origin().Rivals, l.name)
	overlaps := l.wroteDuring(other) && other.wroteDuring(l)
	return isRecorded || overlaps
}

// ranBeside reports whether the cluster of l ran at the same time as the live cluster. The argument must be the lineage of a
// cluster that is known to be running now.
func (l *lineageSummary) ranBeside(live *lineageSummary) bool {
	ranMeanwhile := l != live && l.wroteDuring(live) && !l.isSplitByLoss(live)
	return ranMeanwhile || l.isRival(live)
}

// IsRivalOf reports whether the two backups are known to come from different clusters with the same name. Each backup must be the
// newest in its lineage.
func (b *Backup) IsRivalOf(own *Backup) bool {
	theirs := &lineageSummary{name: b.Cluster.Lineage}
	ours := &lineageSummary{name: own.Cluster.Lineage}
	theirs.add(b)
	ours.add(own)

	if theirs.head == nil || ours.head == nil { // one of the two is an emergency backup
		return false
	}
	return theirs.isRetired() || b.Origin != nil && theirs.isRival(ours)
}

// isUnrelated reports whether two lineages are independent of each other. They are if the younger lineage started while the
// older lineage was still in use, and the younger lineage's cluster was not restored from the older lineage.
func (l *lineageSummary) isUnrelated(other *lineageSummary) bool {
	if l.head.Origin == nil && other.head.Origin == nil {
		distance := l.head.Revision - other.head.Revision
		return l.head.Cluster.ID != other.head.Cluster.ID && max(distance, -distance) < minBump
	}
	return slices.Contains(l.head.origin().Unrelated, other.name) || slices.Contains(other.head.origin().Unrelated, l.name)
}

// isSplitByLoss reports whether the two lineages stem from one cluster, and separated when a member restarted on an empty
// disk and saved backups of its own. etcdha treats that member as having lost its data. It does not treat the member as a
// second cluster, even if the other members keep running.
func (l *lineageSummary) isSplitByLoss(other *lineageSummary) bool {
	return l.isEmptied(other.head) || other.isEmptied(l.head)
}

// isEmptied reports whether l seems to come from a member that lost its data. The argument is a backup of the intact cluster.
func (l *lineageSummary) isEmptied(full *Backup) bool {
	b := l.head
	wasMember := slices.ContainsFunc(full.Members, func(m StoredMember) bool { return m.ID == b.Member.ID || m.Name == b.Member.Name })
	isAlone := wasMember && len(b.Members) == 1 && len(full.Members) > 1
	isNew := b.Cluster.ID == full.Cluster.ID && b.Revision < full.Revision/2
	return l.trusted == nil && (isAlone || isNew)
}

// current returns the lineages that are considered when the user asks for the backup "latest".
func (c *Catalog) current(all []*lineageSummary) []*lineageSummary {
	all = slices.DeleteFunc(slices.Clone(all), func(l *lineageSummary) bool { return l.trusted == nil })
	all = dropUnlessAll(all, (*lineageSummary).isRetired)
	return dropUnlessAll(all, func(l *lineageSummary) bool { return c.IsFarFuture(l.trusted.Started) })
}

// contenders returns the lineages that still receive backups: the newest lineage, and those of other active clusters with the
// same name. The result is sorted oldest first.
func contenders(current []*lineageSummary) []*lineageSummary {
	return slices.DeleteFunc(slices.Clone(current), func(l *lineageSummary) bool {
		newest := current[len(current)-1]
		competes := (l.isRival(newest) || l.isUnrelated(newest)) && !l.hasEnded(newest)
		return l != newest && !competes
	})
}

// dropUnlessAll filters out the lineages for which the callback returns true. If none would remain, it returns all of them.
func dropUnlessAll(all []*lineageSummary, drop func(*lineageSummary) bool) []*lineageSummary {
	if rest := slices.DeleteFunc(slices.Clone(all), drop); len(rest) > 0 {
		return rest
	}
	return all
}

// ambiguityError returns the error that asks the user to choose among the given lineages.
func (c *Catalog) ambiguityError(contenders []*lineageSummary) error {
	several := &LineagesError{Cluster: c.Cluster, InOneStore: true}
	for _, l := range contenders {
		several.Newest = append(several.Newest, l.trusted)
	}
	return fail.As(fail.ErrUsage, several)
}

func findLineage(all []*lineageSummary, name string) *lineageSummary {
	if i := slices.IndexFunc(all, func(l *lineageSummary) bool { return l.name == name }); i >= 0 {
		return all[i]
	}
	return nil
}

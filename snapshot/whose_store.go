package snapshot

import (
	"cmp"
	"context"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot/changelog"
)

// This file has rule 4 of whose.go: what a store shows of its lineages without a live cluster.

// A line sums up one lineage.
type line struct {
	name        string
	head        *Backup // the newest ordinary backup
	trusted     *Backup // the newest trusted one, or nil
	since, last time.Time
	isMisdated  bool
}

// lines returns the lineages that have a readable ordinary backup, by the date of the newest one. It keeps the manifests that it
// reads in listed. omitted has the problems of the other lineages.
func (c *Catalog) lines(ctx context.Context, listed []Listing) (all []*line, omitted []Problem, _ error) {
	byName := make(map[string][]Listing)
	for _, l := range slices.DeleteFunc(slices.Clone(listed), c.overtaken(listed)) {
		byName[l.Lineage] = append(byName[l.Lineage], l)
	}
	for _, name := range slices.Sorted(maps.Keys(byName)) {
		l := &line{name: name, since: byName[name][0].began()}
		problems, err := c.readNewest(ctx, byName[name], func(group []*Backup) (bool, error) {
			for _, b := range slices.Backward(group) {
				listed[slices.IndexFunc(listed, func(l Listing) bool { return l.backup.prefix == b.prefix })].backup.Manifest = b.Manifest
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
		l.isMisdated = c.IsFuture(l.last)
		all = append(all, l)
	}
	slices.SortFunc(all, func(a, b *line) int { return byStart(a.head, b.head) })
	return all, omitted, nil
}

// add is called with the newest backup first.
func (l *line) add(b *Backup) {
	if l.trusted == nil && b.counts() {
		l.trusted = b
	}
	if l.head != nil || b.Kind != KindOrdinary {
		return
	}
	l.head, l.last = b, b.Started
	if b.Origin != nil {
		l.since = b.Origin.Since
	}
}

// addLog extends a line to the end of its change log.
func (c *Catalog) addLog(ctx context.Context, l *line) error {
	index, err := (&changelog.Log{Store: c.Store, Cluster: c.Cluster, Lineage: l.name}).Index(ctx)
	if err == nil && index.End.Until.After(l.last) {
		l.last = index.End.Until
	}
	return err
}

// wroteDuring reports whether l was written after the other lineage had begun.
func (l *line) wroteDuring(other *line) bool {
	return !l.isMisdated && l.last.After(other.since) && l.last.After(other.head.origin().Ahead[l.name])
}

func (l *line) isApart(other *line) bool { return l.head.place().isApart(other.head.place()) }

// isRival reports whether the clusters of two lineages have run at the same time. At one place, dates do not show that, because a
// restore can be undone.
func (l *line) isRival(other *line) bool {
	if l.isEmptied(other) || other.isEmptied(l) {
		return false
	}
	isRecorded := slices.Contains(l.head.origin().Rivals, other.name) || slices.Contains(other.head.origin().Rivals, l.name)
	overlaps := l.wroteDuring(other) && other.wroteDuring(l)
	return isRecorded || overlaps && l.isApart(other)
}

// IsRivalOf reports whether a backup is known to be of another cluster with the name of own. Each is the newest of its lineage.
func (b *Backup) IsRivalOf(own *Backup) bool {
	theirs, ours := &line{name: b.Cluster.Lineage}, &line{name: own.Cluster.Lineage}
	theirs.add(b)
	ours.add(own)
	if theirs.head == nil || ours.head == nil { // an emergency backup
		return false
	}
	return theirs.isRetired() || b.Origin != nil && theirs.isRival(ours)
}

// isUnrelated reports whether one lineage began beside the other, and not with a restore of it.
func (l *line) isUnrelated(other *line) bool {
	if l.head.Origin == nil && other.head.Origin == nil {
		distance := l.head.Revision - other.head.Revision
		return l.isApart(other) && max(distance, -distance) < raised
	}
	return slices.Contains(l.head.origin().Unrelated, other.name) || slices.Contains(other.head.origin().Unrelated, l.name)
}

// mayHaveLost reports whether l can be the cluster of the other lineage after a loss of its data. One of several members can
// lose its data while the others go on, but a sole member cannot run beside itself.
func (l *line) mayHaveLost(other *line) bool {
	theirs := other.head.origin()
	isClone := len(theirs.ClientURLs) == 1 && slices.Contains(theirs.Rivals, l.name)
	return l.trusted == nil && !l.isApart(other) && !isClone
}

// isEmptied reports whether l comes from a member of the other cluster that has started on an empty disk. That is a loss of data,
// and no second cluster, even while the other members go on.
func (l *line) isEmptied(other *line) bool {
	isNew := l.head.Revision < other.head.Revision/2 || l.head.Cluster.ID != other.head.Cluster.ID
	return l.trusted == nil && l.head.origin().Replaces == other.name && isNew
}

// contenders returns the lineages that a restore without a live cluster can mean, oldest first: that of the newest trusted backup,
// and those that it has not replaced.
func (c *Catalog) contenders(ctx context.Context, all []*line) ([]*line, error) {
	all = slices.DeleteFunc(slices.Clone(all), func(l *line) bool { return l.trusted == nil })
	all = dropUnlessAll(all, (*line).isRetired)
	all = dropUnlessAll(all, func(l *line) bool { return c.IsFarFuture(l.trusted.Started) })
	if len(all) < 2 {
		return all, nil
	}
	slices.SortFunc(all, func(a, b *line) int { return byStart(a.trusted, b.trusted) })
	newest := all[len(all)-1]
	var found []*line
	for _, l := range all[:len(all)-1] {
		if l.isApart(newest) && !l.isRival(newest) {
			if err := c.addLog(ctx, l); err != nil {
				return nil, err
			}
		}
		if (l.isRival(newest) || l.isUnrelated(newest)) && !l.hasEnded(newest) {
			found = append(found, l)
		}
	}
	return append(found, newest), nil
}

func dropUnlessAll(all []*line, drop func(*line) bool) []*line {
	if rest := slices.DeleteFunc(slices.Clone(all), drop); len(rest) > 0 {
		return rest
	}
	return all
}

// askWhich returns the error that leaves the choice among contenders to the user.
func (c *Catalog) askWhich(contenders []*line) error {
	several := &LineagesError{Cluster: c.Cluster}
	for _, l := range contenders {
		several.Newest = append(several.Newest, l.trusted)
	}
	return fail.As(fail.ErrUsage, several)
}

func lineNamed(all []*line, name string) *line {
	if i := slices.IndexFunc(all, func(l *line) bool { return l.name == name }); i >= 0 {
		return all[i]
	}
	return nil
}

// decideByHost takes the newest lineage if this host has written none. It leaves Newest nil, since that is a guess.
func (w *ownerSearch) decideByHost(assumed string) {
	if len(w.all) == 0 {
		return
	}
	host, _ := os.Hostname()
	local := dropUnlessAll(w.all, func(l *line) bool { return l.trusted == nil })
	local = dropUnlessAll(local, (*line).isRetired)
	local = dropUnlessAll(local, func(l *line) bool { return l.head.origin().Host != host })
	own := cmp.Or(lineNamed(w.all, assumed), local[len(local)-1])
	for _, l := range slices.Backward(w.all) {
		if l.isRival(own) && !own.mayHaveLost(l) {
			w.addOther(l, l.hasEnded(own))
		}
	}
	w.setHome(own)
}

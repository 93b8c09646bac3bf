package retention

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/duration"
)

// lineage holds the decisions about the backups of one lineage, newest first.
type lineage []*Decision

func (l lineage) where(has func(*Decision) bool) lineage {
	var found lineage
	for _, d := range l {
		if has(d) {
			found = append(found, d)
		}
	}
	return found
}

// newest returns the newest backup that satisfies the predicate, or nil.
func (l lineage) newest(has func(*Decision) bool) *Decision {
	if i := slices.IndexFunc(l, has); i >= 0 {
		return l[i]
	}
	return nil
}

func (l lineage) decide(p Policy, now time.Time) {
	newestProven := l.keepByPolicy(p, now)
	l.keepDisplaced(p, now)
	l.keepDuplicates()
	l.explain(newestProven)
}

// keepDisplaced keeps the backups that the policy would keep if no backup had been taken for a change of members.
func (l lineage) keepDisplaced(p Policy, now time.Time) {
	usual := l.where(func(d *Decision) bool { return !d.IsForChange })
	if len(usual) == len(l) {
		return
	}

	var without lineage
	for _, d := range usual {
		without = append(without, &Decision{Backup: d.Backup})
	}
	without.keepByPolicy(p, now)

	for i, d := range usual {
		d.KeepLog = d.KeepLog || without[i].KeepLog
		if !d.Keep && without[i].Keep {
			d.keep(strings.Join(without[i].Reasons, ", ") + " (apart from the backups for changes of members)")
		}
	}
}

// keepByPolicy marks the backups to keep. It returns the newest backup that has passed a later verification or a test
// restore, or nil.
func (l lineage) keepByPolicy(p Policy, now time.Time) (newestProven *Decision) {
	dated := l.where(func(d *Decision) bool { return !d.Started.IsZero() && !d.Started.After(now) })
	ordinary := dated.where(func(d *Decision) bool { return !d.Emergency })
	sound := ordinary.where(func(d *Decision) bool { return !d.failed() })
	newestProven = sound.newest((*Decision).passed)

	l.keepProtected(now)
	ordinary.keepNewest("of its lineage", func(*Decision) bool { return true })
	ordinary.keepNewest("verified again", (*Decision).verified)
	ordinary.keepNewest("rehearsed", (*Decision).rehearsed)
	l.keepHighestRevision()
	l.where(func(d *Decision) bool { return d.flaw() == "" }).keepHighestRevision()
	dated.keepUntilSuperseded(newestProven)

	for _, r := range p.rules() {
		sound.keepByRule(r)
	}
	if p.Within > 0 {
		// Measure the period p.Within back from the newest backup that is not an emergency backup and has not failed a
		// check. That backup is always kept, so the next call of Plan measures from the same time.
		if len(sound) > 0 {
			now = sound[0].Started
		}
		dated.keepWithin(p.Within, now)
	}
	if p.MomentsPeriod() > 0 && len(sound) > 0 {
		sound.keepMoments(p)
	}

	kept := sound.where(func(d *Decision) bool { return d.Keep })
	for _, d := range kept[:min(2, len(kept))] {
		d.KeepLog = true
	}

	// keepBeforeMoves keeps the last backup before a change of the members' addresses, for 30 days. Call it only after the
	// loop above, so that the loop does not set KeepLog on such a backup. A change log can be shortened only from its
	// start, so KeepLog on that backup would retain 30 days of changes.
	l.keepBeforeMoves()
	l.keepAllBefore(p.AllBefore) // after the loop for the same reason
	return newestProven
}

// keepProtected keeps the backups that are held, are locked, or have no valid date.
func (l lineage) keepProtected(now time.Time) {
	for _, d := range l {
		if d.Held {
			d.keep("held")
		}
		if d.Locked != "" {
			d.keep("locked: " + d.Locked)
		}
		if d.Started.IsZero() {
			d.keep("not dated")
		}
		if d.Started.After(now) {
			d.keep("dated in the future")
		}
	}
}

// keepNewest keeps the newest backup that satisfies the predicate. If that backup has failed, it also keeps the newest
// matching backup that has not failed.
func (l lineage) keepNewest(what string, has func(*Decision) bool) {
	d := l.newest(has)
	if d == nil {
		return
	}
	d.keep("newest " + what)

	if !d.failed() {
		return
	}
	d = l.newest(func(d *Decision) bool { return has(d) && !d.failed() })
	if d != nil {
		d.keep("newest " + what + " that has not failed")
	}
}

// keepHighestRevision keeps the backup with the newest data, even if a wrong clock gave it an earlier date.
func (l lineage) keepHighestRevision() {
	if len(l) == 0 {
		return
	}
	if d := slices.MaxFunc(l, func(a, b *Decision) int { return cmp.Compare(a.Revision, b.Revision) }); d != l[0] {
		d.keep("highest revision")
	}
}

// keepBeforeMoves keeps the last backup before each change of the members' addresses. If that backup has failed or is
// an emergency backup, it also keeps the newest good backup before it.
func (l lineage) keepBeforeMoves() {
	for i, d := range l {
		if !d.IsBeforeMove {
			continue
		}

		sound := l[i:].newest(func(d *Decision) bool { return d.flaw() == "" })
		for _, kept := range []*Decision{d, sound} {
			if kept != nil {
				kept.keep(BeforeMove)
			}
		}
	}
}

// keepUntilSuperseded keeps each emergency backup, and each backup that has failed a check, unless newestProven started
// later. newestProven is the newest backup that has passed a later verification or a test restore, or nil.
func (l lineage) keepUntilSuperseded(newestProven *Decision) {
	for _, d := range l {
		if flaw := d.flaw(); flaw != "" && (newestProven == nil || !newestProven.Started.After(d.Started)) {
			d.keep(flaw + ": no later backup has been re-verified")
		}
	}
}

// keepByRule keeps the newest backup of each period, for up to r.number periods.
//
// It remembers all periods seen so far, because the backups of a period need not be adjacent. If a clock is set back
// across midnight, the backups of two days interleave.
func (l lineage) keepByRule(r rule) {
	seen := make(map[string]bool)
	for _, d := range l {
		if len(seen) == r.number {
			return
		}
		if period := r.period(d); !seen[period] {
			seen[period] = true
			d.keep(r.reason(period))
		}
	}
}

func (l lineage) keepWithin(within time.Duration, end time.Time) {
	start := end.Add(-within)
	for _, d := range l {
		if !d.Started.Before(start) {
			d.keep("within " + duration.Format(within))
		}
	}
}

func (l lineage) keepAllBefore(limit time.Time) {
	for _, d := range l {
		if d.Started.Before(limit) {
			d.keep(AllBefore)
		}
	}
}

// keepMoments keeps the backups that are needed to restore the cluster to any time within a window. The window starts
// [Policy.MomentsPeriod] before the newest backup.
//
// Each gapless part of the change log that overlaps the window needs one backup to be replayed on. Among the backups that
// this part continues, keepMoments keeps the last one before the window, or the oldest one if all lie in the window. A
// backup that no change log continues is kept if it lies in the window, unless the period is only the default.
func (l lineage) keepMoments(p Policy) {
	moments := p.MomentsPeriod()
	isDefault := p.Moments == 0
	reason := "moments of " + duration.Format(moments)
	start := l[0].Started.Add(-moments)
	bases := make(map[int64]*Decision) // the backup to keep for each log, keyed by the log's end time
	for _, d := range l {
		switch end := d.LogUntil.UnixNano(); {
		case isDefault && d.LogUntil.Before(start):
		case d.LogUntil.IsZero():
			if !d.Started.Before(start) {
				d.keep(reason)
			}
		case d.LogUntil.Before(start) && d.Started.Before(start):
		case bases[end] == nil || bases[end].Started.After(start):
			bases[end] = d
		}
	}

	for _, d := range bases {
		d.keep(reason)
		d.KeepLog = true
	}
	l.keepNextBase(start, reason)
}

// keepNextBase keeps the oldest backup since start that the newest part of the change log continues. It becomes the base when the
// window has moved past it. If other rules removed each backup before that, the base and the log after it would stay forever.
func (l lineage) keepNextBase(start time.Time, reason string) {
	end := slices.MaxFunc(l, func(a, b *Decision) int { return a.LogUntil.Compare(b.LogUntil) }).LogUntil
	next := l.where(func(d *Decision) bool { return d.LogUntil.Equal(end) && !d.Started.Before(start) })
	if len(next) > 0 && !end.Before(start) {
		next[len(next)-1].keep(reason)
	}
}

// keepDuplicates keeps every backup that has the same ID as a kept backup.
func (l lineage) keepDuplicates() {
	kept := make(map[string]bool)
	for _, d := range l {
		kept[d.ID] = kept[d.ID] || d.Keep
	}

	for _, d := range l {
		if !d.Keep && kept[d.ID] {
			d.keep("a backup with the same id is kept")
		}
	}
}

// explain adds a reason to each backup that will be removed. The reason for removing a failed or emergency backup names
// newestProven, the newer backup that has passed a check. newestProven may be nil: in that case no failed or emergency
// backup is removed, so it is never used.
func (l lineage) explain(newestProven *Decision) {
	for _, d := range l {
		if d.Keep {
			continue
		}

		reason := "outside every rule"
		if flaw := d.flaw(); flaw != "" {
			reason = flaw + "; " + newestProven.ID + " was verified again"
		}
		d.Reasons = append(d.Reasons, reason)
	}
}

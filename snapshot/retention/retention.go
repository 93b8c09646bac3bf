// Package retention decides which backups a store keeps. The result depends only on the
// arguments: the package reads no clock, no store and no file.
//
// These rules hold for every policy:
//
//   - In each lineage, a plan keeps the newest backup, the newest re-verified backup, the newest
//     rehearsed backup, and the backup with the highest revision.
//   - A plan never removes a backup that is held, locked or dated in the future, or the last
//     backup before the members' addresses changed.
//   - A backup that has failed, has a wrong date, or was taken for a change of members never displaces another backup.
//   - Lineages do not affect each other.
//   - After a plan was applied, the next plan with the same policy removes nothing more.
//   - If [Policy.Check] refuses the policy, every backup is kept.
package retention

import (
	"cmp"
	"slices"
	"time"
)

// Proof is the result of a backup's newest verification or rehearsal.
type Proof int

// Values of a [Proof]. Unproven means that no report exists, or that no report checked the structure of the db.
const (
	Unproven Proof = iota
	Passed
	Failed
)

// Backup holds the facts about a backup that a plan depends on.
type Backup struct {
	ID, Lineage string
	Started     time.Time
	Emergency   bool   // taken from a single surviving member, and possibly stale
	Verified    Proof  // result of a later verification that checked the db's structure
	Rehearsed   Proof  // result of a restore into a temporary cluster
	Held        bool   // true if a hold protects the backup
	Locked      string // description of the store's lock on the backup; "" if unlocked

	// Revision is the backup's etcd revision. It identifies the newest data even if a clock was set back.
	Revision int64

	// IsBeforeMove is true if this is the last backup before the members' addresses changed. Such a backup is kept, because
	// the later backups may come from a clone of the machine instead of the original.
	IsBeforeMove bool

	// IsForChange is true if the backup was taken for a change of members, before or after it.
	IsForChange bool

	// LogUntil is the time up to which the change log holds every change made after this backup. It is zero if no change
	// log continues the backup. Backups with the same LogUntil are continued by the same gapless part of the log.
	LogUntil time.Time
}

// BeforeMove is the reason given for keeping a backup because of [Backup.IsBeforeMove].
const BeforeMove = "last before the members' addresses changed (30 days)"

// AllBefore is the reason given for keeping a backup because of [Policy.AllBefore].
const AllBefore = "older than keepAllBefore"

// Decision says whether to keep one backup. It always has at least one reason. For a kept backup, it lists all reasons
// that apply.
type Decision struct {
	Backup
	Keep    bool
	KeepLog bool // true to also keep the change log from this backup onward
	Reasons []string
}

// Plan decides which backups to keep. It returns the decisions newest first, with ties ordered by descending ID. The
// order of the input does not matter.
//
// Each lineage is planned separately. Backups with the same lineage and ID cannot be removed separately, so they are
// all kept if any of them is.
//
// A backup that started after now, or has no start time, is kept. The policy and the rules below ignore it, because a
// clock that was ahead must not cause good backups to be removed.
//
// A backup has failed if its verification or its rehearsal has failed. It is proven if either check has passed and
// neither has failed. The rules of the policy select only ordinary backups that have not failed. A failed or emergency
// backup is kept if [Policy.Within] covers it. It is also kept until there is a later proven, ordinary backup, because
// it may be the only backup of its time.
//
// Three ordinary backups are always kept: the newest, the newest re-verified, and the newest rehearsed. If such a
// backup has failed any check, the newest backup of the same category that has not failed is kept as well.
//
// A backup is also kept if it would be kept without the backups that have [Backup.IsForChange].
//
// The change log is kept after the backups that [Policy.Moments] selects. It is also kept after the two newest kept
// backups that have not failed: if the newest turns out to be damaged, the second can restore the same moments. A
// backup that is kept only because of an address change or [Policy.AllBefore] is not counted among the two.
func Plan(backups []Backup, p Policy, now time.Time) []Decision {
	plan := make([]Decision, len(backups))
	for i, b := range backups {
		plan[i].Backup = b
	}
	slices.SortFunc(plan, newestFirst)

	policyErr := p.Check()
	lineages := make(map[string]lineage)
	for i := range plan {
		d := &plan[i]
		if policyErr != nil {
			d.keep("no policy: " + policyErr.Error())
			d.KeepLog = true
			continue
		}
		lineages[d.Lineage] = append(lineages[d.Lineage], d)
	}

	for _, l := range lineages {
		l.decide(p, now)
	}

	return plan
}

// newestFirst orders decisions by descending start time. It breaks ties by all other fields of the backup, so that the
// result does not depend on the input order.
func newestFirst(a, b Decision) int {
	return cmp.Or(
		b.Started.Compare(a.Started),
		cmp.Compare(b.ID, a.ID),
		cmp.Compare(b.Lineage, a.Lineage),
		compareBool(a.Emergency, b.Emergency),
		cmp.Compare(b.Verified, a.Verified),
		cmp.Compare(b.Rehearsed, a.Rehearsed),
		compareBool(a.Held, b.Held),
		cmp.Compare(b.Locked, a.Locked),
		b.LogUntil.Compare(a.LogUntil),
		cmp.Compare(b.Revision, a.Revision),
		compareBool(a.IsBeforeMove, b.IsBeforeMove),
		compareBool(a.IsForChange, b.IsForChange),
	)
}

func compareBool(a, b bool) int {
	switch {
	case a == b:
		return 0
	case b:
		return -1
	}
	return 1
}

func (d *Decision) keep(reason string) {
	d.Keep = true
	if !slices.Contains(d.Reasons, reason) {
		d.Reasons = append(d.Reasons, reason)
	}
}

func (d *Decision) failed() bool { return d.Verified == Failed || d.Rehearsed == Failed }

func (d *Decision) verified() bool { return d.Verified == Passed }

func (d *Decision) rehearsed() bool { return d.Rehearsed == Passed }

func (d *Decision) passed() bool { return d.verified() || d.rehearsed() }

// flaw returns the reason why the policy's rules ignore a backup, or "" if the backup is eligible.
func (d *Decision) flaw() string {
	switch {
	case d.Emergency:
		return "emergency"
	case d.Verified == Failed:
		return "failed its verification"
	case d.Rehearsed == Failed:
		return "failed its rehearsal"
	}
	return ""
}

// Package retention decides which backups a store keeps. The result depends only on the
// arguments: the package reads no clock, no store and no file.
//
// These rules hold for every policy:
//
//   - A plan never removes the newest backup of a lineage, the newest one that was verified
//     again after it was stored, the newest rehearsed one, or the one with the highest revision. It never removes a
//     backup that is held, locked, dated in the future, or the last before a move.
//   - A backup that has failed or has a wrong date does not replace another one.
//   - Lineages do not affect each other.
//   - After a plan was applied, the next plan with the same policy removes nothing more.
//   - If [Policy.Check] refuses the policy, every backup is kept.
package retention

import (
	"cmp"
	"slices"
	"time"
)

// Proof is the result of the newest report of a kind.
type Proof int

// Unproven means that there is no report, or none that checked the structure of the db.
const (
	Unproven Proof = iota
	Passed
	Failed
)

// Backup has the facts about a backup that a plan depends on.
type Backup struct {
	ID, Lineage string
	Started     time.Time
	Emergency   bool   // from a single survivor, possibly stale
	Verified    Proof  // by a verification after the save that reached the structure of the db
	Rehearsed   Proof  // by a restore into a throwaway cluster
	Held        bool   // by a hold
	Locked      string // describes the lock of the store; "" if there is none

	// Revision shows the newest data if a clock has fallen back.
	Revision int64
	// IsBeforeMove means that the members had other addresses in the next backup, which may therefore come from a copy of the machine.
	IsBeforeMove bool

	// LogUntil is the end of the unbroken log that continues the backup, or zero. Backups with the same time are on the same log.
	LogUntil time.Time
}

// BeforeMove is the reason for a backup with [Backup.IsBeforeMove].
const BeforeMove = "last before the members' addresses changed (30 days)"

// Decision is the decision about one backup. It always has a reason. A backup that is
// kept has all reasons that apply.
type Decision struct {
	Backup
	Keep    bool
	KeepLog bool // the changes after the backup are kept, up to the end of the log
	Reasons []string
}

// Plan decides about each backup, and returns the decisions newest first, and
// by the greater ID at equal times. The order of the input does not matter.
//
// The backups may belong to several lineages, and each lineage is planned separately. If
// two backups have the same lineage and ID, they cannot be removed separately, so both are
// kept if one is.
//
// A backup that started after now, or has no start time, is kept. No rule counts it, and
// neither do the following paragraphs: a clock that was ahead must not cause good backups
// to be removed.
//
// A backup has failed if its verification or its rehearsal has failed. It is proven if one
// of them has passed and none has failed. The rules of the policy select only ordinary
// backups that have not failed. A failed backup or an emergency backup is kept if
// [Policy.Within] covers it, or if no proven ordinary backup started after it: until then
// it may be the only backup of its time.
//
// The newest ordinary backup is protected, and so are the newest one that was verified again and the newest rehearsed one.
// If one of these has failed, as the newest of all or in the other kind of proof, the
// newest one that has not failed is protected as well.
//
// The log is kept after the backups that [Policy.Moments] selects, and after the newest two that stay and have not failed: if the
// newest one turns out to be damaged, the other one leads to the same moments. A backup that stays only for a move does not count.
func Plan(backups []Backup, p Policy, now time.Time) []Decision {
	plan := make([]Decision, len(backups))
	for i, b := range backups {
		plan[i].Backup = b
	}
	slices.SortFunc(plan, newestFirst)
	refused := p.Check()
	lineages := make(map[string]lineage)
	for i := range plan {
		d := &plan[i]
		if refused != nil {
			d.keep("no policy: " + refused.Error())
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

// newestFirst compares all fields, so that the order does not depend on the input.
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

// flaw returns why the rules do not count a backup, or "" if they do.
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

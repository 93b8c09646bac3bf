//go:build linux

package controlplane

import (
	"path"
	"slices"
	"strings"
	"testing"
	"time"
)

// judge ends the daemons, and checks their logs and everything that was ever in the store.
func (f *fleet) judge(t *testing.T, w *watched) {
	t.Helper()
	f.whole()
	for _, d := range f.daemons {
		d.end(t)
	}

	w.look(t.Context(), f.store)
	j := &judge{T: t, fleet: f, records: w.of(""), snapshots: w.of("snapshot"), backups: w.all()}
	for _, d := range f.daemons {
		j.terms = append(j.terms, d.terms()...)
	}
	slices.SortFunc(j.terms, func(a, b *term) int { return a.from.Compare(b.from) })
	t.Logf("%d terms, %d records, %d of them of snapshots, %d backups", len(j.terms), len(j.records), len(j.snapshots), len(j.backups))

	j.oneActs()
	j.runsBeginInTerms()
	j.runsDoNotOverlap()
	j.nothingLate()
	j.oneBackupEach()
	j.noneDoubled()
	j.noSlotLost()

	for _, d := range f.daemons {
		for _, l := range d.lives {
			if strings.Contains(l.stderr(), "another instance also ran this scheduled job") || strings.Contains(l.stderr(), "panic") {
				t.Errorf("%s logged\n%s", d.h.name, l.stderr())
			}
		}
	}
}

type judge struct {
	*testing.T
	*fleet
	terms     []*term
	records   []jobRecord
	snapshots []jobRecord
	backups   []backup
	delayed   []string // ids of the backups whose manifest arrived after the next term had begun
}

// oneActs checks that no term begins before the previous term of another instance has ended.
func (j *judge) oneActs() {
	for i, t := range j.terms {
		for _, before := range j.terms[:i] {
			if before.by == t.by {
				continue
			}
			if until := before.actedUntil(); until.IsZero() || until.After(t.from) {
				j.Errorf("%s is active from %v on, and %s until %v", t.by.h.name, t.from, before.by.h.name, until)
			}
		}
	}
}

// tick is the precision of times in a log.
const tick = time.Millisecond

// termOf returns the term in which an instance has started a run.
func (j *judge) termOf(instance string, began time.Time) *term {
	for _, t := range j.terms {
		until := t.actedUntil()
		during := !began.Before(t.from) && (until.IsZero() || began.Before(until.Add(tick)))
		if t.by.h.name == instance && during {
			return t
		}
	}
	return nil
}

func (j *judge) runsBeginInTerms() {
	for _, r := range j.records {
		t := j.termOf(r.Instance, r.Started)
		switch {
		case t == nil:
			j.Errorf("%s was not active when it started %+v", r.Instance, r)
		case t.unlocked != r.Unlocked:
			j.Errorf("the term of %s is unlocked: %t, and the record says %+v", r.Instance, t.unlocked, r)
		}
	}
}

func (j *judge) runsDoNotOverlap() {
	for i, a := range j.records {
		for _, b := range j.records[:i] {
			if a.Instance == b.Instance {
				continue
			}
			if j.acted(a).from.Before(j.acted(b).to) && j.acted(b).from.Before(j.acted(a).to) {
				j.Errorf("two instances acted at the same time: %+v and %+v", a, b)
			}
		}
	}
}

// acted returns the time in which a run can have had effects.
func (j *judge) acted(r jobRecord) span {
	s := span{r.Started, r.Finished}
	if t := j.termOf(r.Instance, r.Started); t != nil && !t.actedUntil().IsZero() && t.actedUntil().Before(s.to) {
		s.to = t.actedUntil()
	}
	return s
}

// nothingLate checks the log of the store: no instance creates or removes a backup once another one is active. A
// request that it has sent in its term may arrive after that term. It may remove its own objects, and objects without a manifest.
func (j *judge) nothingLate() {
	commits, removals := 0, 0
	half := make(map[string]string) // the address that has put the data of a backup without a manifest
	for _, r := range j.store.requests() {
		id := path.Dir(r.key)
		switch {
		case r.isRemoval() && half[id] == r.from:
			continue
		case r.isRemoval():
			removals++
		case r.isCommit():
			commits++
			delete(half, id)
		default:
			half[id] = r.from
			continue
		}
		sent := r.at
		if i := slices.IndexFunc(j.backups, func(b backup) bool { return b.ID == path.Base(id) }); r.isCommit() && i >= 0 {
			sent = j.backups[i].Finished // a host that is cut off or suspended just then delivers the manifest later
			if j.termBegan(sent, r.at) {
				j.delayed = append(j.delayed, j.backups[i].ID)
			}
		}
		within := slices.ContainsFunc(j.terms, func(t *term) bool {
			return t.by.h.address == r.from && r.at.Add(time.Second).After(t.from) && !j.termBegan(t.from, sent)
		})
		if !within {
			j.Errorf("%s was not active when the store carried out %s of %s at %v", r.from, r.operation, r.key, r.at)
		}
	}
	if commits == 0 || removals == 0 {
		j.Errorf("the store has logged %d backups and %d removals", commits, removals)
	}
}

// termBegan reports whether a term began after from, and not after to.
func (j *judge) termBegan(from, to time.Time) bool {
	return slices.ContainsFunc(j.terms, func(t *term) bool { return t.from.After(from) && !t.from.After(to) })
}

// oneBackupEach checks that each successful run made one backup, and that each backup belongs to one run.
func (j *judge) oneBackupEach() {
	runs := make(map[string][]jobRecord)
	for _, r := range j.snapshots {
		if id, _, _ := strings.Cut(r.Summary, ","); r.Passed {
			runs[id] = append(runs[id], r)
			if len(runs[id]) > 1 {
				j.Errorf("two runs have one backup: %+v", runs[id])
			}
			if !slices.ContainsFunc(j.backups, func(b backup) bool { return b.ID == id }) {
				j.Errorf("the backup of a run was never in the store: %+v", r)
			}
		}
	}
	for _, b := range j.backups {
		if b.Kind != "ordinary" {
			j.Errorf("an emergency backup without an outage: %+v", b)
		}
		if len(runs[b.ID]) == 0 && !j.lostRecord(b) {
			j.Errorf("a backup without a run: %+v", b)
		}
	}
}

// noneDoubled checks that no slot is run again if the store had its backup when the run started, whether or
// not it has a record.
func (j *judge) noneDoubled() {
	for _, r := range j.store.requests() {
		id := path.Base(path.Dir(r.key))
		i := slices.IndexFunc(j.backups, func(b backup) bool { return b.ID == id })
		if !r.isCommit() || i < 0 {
			continue
		}
		slot := j.backups[i].Started.Truncate(slotPeriod)
		for _, run := range j.snapshots {
			// The log of the store has whole seconds.
			startedLater := r.at.Add(time.Second).Before(run.Started)
			if !run.Slot.Equal(slot) || !startedLater {
				continue
			}
			if run.Passed && !strings.HasPrefix(run.Summary, id) {
				j.Errorf("the slot %v had the backup %s since %v, and was run again: %+v", slot, id, r.at, run)
			}
		}
	}
}

// unrecorded returns the slots of backups without a record: the instance was killed, or its term ended,
// before it could write one. It omits delayed backups, which the next instance could not see.
func (j *judge) unrecorded() (slots []time.Time) {
	for _, b := range j.backups {
		recorded := slices.ContainsFunc(j.snapshots, func(r jobRecord) bool { return strings.HasPrefix(r.Summary, b.ID) })
		if j.lostRecord(b) && !recorded && !slices.Contains(j.delayed, b.ID) {
			slots = append(slots, b.Started.Truncate(slotPeriod))
		}
	}
	slices.SortFunc(slots, time.Time.Compare)
	return slices.Compact(slots)
}

// lostRecord reports whether the instance of a backup may have been killed or interrupted before it could write the
// record: the backup is the last one of its term.
func (j *judge) lostRecord(b backup) bool {
	return slices.ContainsFunc(j.terms, func(t *term) bool {
		within := func(b backup) bool { return !b.Started.Before(t.from) && b.Started.Before(t.actedUntil()) }
		return within(b) && !slices.ContainsFunc(j.backups, func(later backup) bool { return within(later) && later.Started.After(b.Started) })
	})
}

// noSlotLost checks that each slot has a record or a backup, or is counted as missed once. Slots that a
// killed run had counted are counted by the next record.
func (j *judge) noSlotLost() {
	unrecorded, missed := j.unrecorded(), 0
	for i, r := range j.snapshots[1:] {
		before := j.snapshots[i].Slot
		lost := int(r.Slot.Sub(before)/slotPeriod) - 1
		for _, slot := range unrecorded {
			if slot.After(before) && slot.Before(r.Slot) {
				j.Logf("the slot %v has a backup and no record", slot)
				lost--
			}
		}
		if lost != r.Missed {
			j.Errorf("between %v and %v, %d slots were missed, but the record has %d: %+v after %+v",
				before, r.Slot, lost, r.Missed, r, j.snapshots[i])
		}
		missed += r.Missed
	}
	j.Logf("%d slots of snapshots were missed", missed)
}

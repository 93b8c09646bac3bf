package retention_test

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"
	"time"

	"github.com/etcdha/etcdha/snapshot/retention"
)

// check checks the invariants of every plan.
func check(h history, d dice) error {
	for _, property := range []func(history, dice) error{
		complete, orderly, reasoned, settled, indifferent, generous, separate, asTheOracleSays, onlyAdded,
	} {
		if err := property(h, d); err != nil {
			return err
		}
	}
	return nil
}

// complete checks that each backup is in the plan once, unchanged, and that the input is unchanged.
func complete(h history, _ dice) error {
	before := slices.Clone(h.backups)
	left := slices.Clone(h.backups)
	for _, d := range h.plan() {
		i := slices.Index(left, d.Backup)
		if i < 0 {
			return fmt.Errorf("complete: %s is not in the input", describe(d))
		}
		left = slices.Delete(left, i, i+1)
	}
	if len(left) != 0 {
		return fmt.Errorf("complete: no decision about %v", left)
	}
	if !slices.Equal(before, h.backups) {
		return fmt.Errorf("complete: the input has changed")
	}
	return nil
}

// orderly checks the order: newest first, and by ID at equal times.
func orderly(h history, _ dice) error {
	plan := h.plan()
	for i := 1; i < len(plan); i++ {
		older, newer := plan[i], plan[i-1]
		if older.Started.After(newer.Started) {
			return fmt.Errorf("orderly: %s comes after %s, want the newest first", describe(older), describe(newer))
		}
		if older.Started.Equal(newer.Started) && older.ID > newer.ID {
			return fmt.Errorf("orderly: %s comes after %s, want the higher ID first", describe(older), describe(newer))
		}
	}
	return nil
}

// reasoned checks that each decision has reasons, none empty and none twice.
func reasoned(h history, _ dice) error {
	for _, d := range h.plan() {
		reasons := slices.Compact(slices.Sorted(slices.Values(d.Reasons)))
		switch {
		case len(reasons) == 0 || reasons[0] == "":
			return fmt.Errorf("reasoned: %s has no reason, or an empty one", describe(d))
		case len(reasons) != len(d.Reasons):
			return fmt.Errorf("reasoned: %s repeats a reason", describe(d))
		case !d.Keep && len(reasons) > 1:
			return fmt.Errorf("reasoned: %s is removed for %d reasons, want one", describe(d), len(reasons))
		}
	}
	return nil
}

// settled checks that after a plan was applied, the next plan keeps the rest for the same reasons.
func settled(h history, _ dice) error {
	kept := slices.DeleteFunc(h.plan(), func(d retention.Decision) bool { return !d.Keep })
	again := history{backupsOf(kept), h.policy, h.now}.plan()
	return same("settled", kept, again)
}

// indifferent checks that the order and the time zones of the input do not matter.
func indifferent(h history, d dice) error {
	shuffled := slices.Clone(h.backups)
	for i := range shuffled {
		j := d.IntN(i + 1)
		shuffled[i], shuffled[j] = shuffled[j], shuffled[i]
	}
	for i := range shuffled {
		if b := &shuffled[i]; !b.Started.IsZero() {
			b.Started = b.Started.In(zones[d.IntN(len(zones))])
		}
	}
	now := h.now.In(zones[d.IntN(len(zones))])
	return same("indifferent", h.plan(), history{shuffled, h.policy, now}.plan())
}

// generous checks that a more generous policy never keeps fewer backups.
func generous(h history, d dice) error {
	for i, raise := range []func(*retention.Policy, int){
		func(p *retention.Policy, n int) { p.Last += n },
		func(p *retention.Policy, n int) { p.Hourly += n },
		func(p *retention.Policy, n int) { p.Daily += n },
		func(p *retention.Policy, n int) { p.Weekly += n },
		func(p *retention.Policy, n int) { p.Monthly += n },
		func(p *retention.Policy, n int) { p.Yearly += n },
		func(p *retention.Policy, n int) { p.Within += time.Duration(n) * 25 * time.Hour },
	} {
		more := h
		raise(&more.policy, 1+d.IntN(3))
		before, after := h.plan(), more.plan()
		for j := range before {
			if before[j].Keep && !after[j].Keep {
				return fmt.Errorf("generous: raising number %d removed %s", i, describe(before[j]))
			}
		}
	}
	return nil
}

// separate checks that the other lineages do not change the plan of a lineage.
func separate(h history, _ dice) error {
	plan := h.plan()
	for _, lineage := range []string{"l0", "l1"} {
		other := func(d retention.Decision) bool { return d.Lineage != lineage }
		with := slices.DeleteFunc(slices.Clone(plan), other)
		if err := same("separate", with, history{backupsOf(with), h.policy, h.now}.plan()); err != nil {
			return err
		}
	}
	return nil
}

// onlyAdded checks that backups for changes of members displace no other backup, and that the plan with them is settled.
func onlyAdded(h history, d dice) error {
	with := history{slices.Clone(h.backups), h.policy, h.now}
	without := history{nil, h.policy, h.now}
	for i, b := range h.backups {
		if d.IntN(3) == 0 {
			with.backups[i].IsForChange = true
		} else {
			without.backups = append(without.backups, b)
		}
	}

	plan := with.plan()
	for _, wanted := range without.plan() {
		isKept := func(d retention.Decision) bool {
			hasLog := d.KeepLog || !wanted.KeepLog
			return d.Backup == wanted.Backup && d.Keep && hasLog
		}
		if wanted.Keep && !slices.ContainsFunc(plan, isKept) {
			return fmt.Errorf("onlyAdded: %s is displaced", describe(wanted))
		}
	}
	return settled(with, d)
}

func backupsOf(plan []retention.Decision) []retention.Backup {
	var backups []retention.Backup
	for _, d := range plan {
		backups = append(backups, d.Backup)
	}
	return backups
}

// same checks that two plans are equal. Time zones do not matter.
func same(property string, a, b []retention.Decision) error {
	if len(a) != len(b) {
		return fmt.Errorf("%s: %d decisions, and then %d", property, len(a), len(b))
	}
	for i := range a {
		x, y := a[i], b[i]
		x.Started, y.Started = x.Started.UTC(), y.Started.UTC()
		if !reflect.DeepEqual(x, y) {
			return fmt.Errorf("%s: %s, and then %s", property, describe(a[i]), describe(b[i]))
		}
	}
	return nil
}

// Entries with the same id and time, but different other facts, always have the same order, so that two plans
// can be compared line by line.
func TestOrderOfDuplicateEntries(t *testing.T) {
	at := time.Unix(0, 0)
	h := history{policy: retention.Policy{Last: 1, Location: time.UTC}, now: at, backups: []retention.Backup{
		{ID: "a", Started: at}, {ID: "a", Started: at, Lineage: "l1"}, {ID: "a", Started: at, Emergency: true},
		{ID: "a", Started: at, Verified: retention.Passed}, {ID: "a", Started: at, Rehearsed: retention.Passed},
		{ID: "a", Started: at, Held: true}, {ID: "a", Started: at, Locked: "GOVERNANCE"},
	}}
	for seed := range uint64(100) {
		if err := indifferent(h, rand.New(rand.NewPCG(seed, 0))); err != nil {
			t.Fatal(err)
		}
	}
}

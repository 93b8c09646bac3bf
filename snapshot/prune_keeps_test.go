package snapshot_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
)

// upTo returns the checks of a report up to a rung.
func upTo(rung string, verdict snapshot.Verdict) snapshot.Checks {
	checks := snapshot.Checks{{Name: snapshot.RungStored, Verdict: snapshot.Match}}
	if rung != snapshot.RungStored {
		checks = append(checks, snapshot.Check{Name: snapshot.RungDigest, Verdict: snapshot.Match},
			snapshot.Check{Name: rung, Verdict: snapshot.Match})
	}
	checks[len(checks)-1].Verdict = verdict
	return checks
}

// A backup is verified if the latest report that has checked its structure has passed.
func TestWhatCountsAsVerified(t *testing.T) {
	type report struct {
		kind   string
		checks snapshot.Checks
	}

	verified := report{snapshot.ReportVerification, upTo(snapshot.RungStructure, snapshot.Match)}
	stored := report{snapshot.ReportVerification, upTo(snapshot.RungStored, snapshot.Match)}
	damaged := report{snapshot.ReportVerification, upTo(snapshot.RungStored, snapshot.Mismatch)}
	broken := report{snapshot.ReportVerification, upTo(snapshot.RungStructure, snapshot.Mismatch)}
	rehearsed := report{snapshot.ReportRehearsal, upTo(snapshot.RungStructure, snapshot.Match)}

	tests := []struct {
		name    string
		reports []report
		reasons string // of the second day's backup, which no rule keeps
	}{
		{"nothing was looked at", nil, ""},
		{"only the stored bytes", []report{stored}, ""},
		{"the structure", []report{verified}, "newest verified again"},
		{"later the stored bytes only", []report{verified, stored}, "newest verified again"},
		{"later the stored bytes, damaged", []report{verified, damaged}, "failed"},
		{"later the structure, broken", []report{verified, broken}, "failed"},
		{"damaged, and later well", []report{damaged, verified}, "newest verified again"},
		{"damaged, and later the stored bytes well", []report{damaged, stored}, "failed"},
		{"rehearsed", []report{rehearsed}, "newest verified again, newest rehearsed"},
		{"rehearsed, and later damaged", []report{rehearsed, damaged}, "newest rehearsed"},
	}

	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			c := &snapshot.Catalog{Store: january(), Cluster: "prod"}
			backups, _ := list(t, c)
			for i, r := range test.reports {
				report := snapshot.Report{Kind: r.kind, Time: start.Add(time.Duration(i) * time.Hour), Checks: r.checks}
				must.Do(c.AddReport(t.Context(), backups[1], report))
			}

			p := plan(t, c)
			reasons := strings.Join(p.Decisions[2].Reasons, ", ")
			switch {
			case p.Decisions[2].Backup.ID != backups[1].ID:
				t.Fatalf("decisions %+v", p.Decisions)
			case test.reasons == "" && p.Decisions[2].Keep, !strings.Contains(reasons, test.reasons):
				t.Errorf("kept %t: %s", p.Decisions[2].Keep, reasons)
			case test.reasons == "failed" && strings.Contains(reasons, "newest verified again"):
				t.Errorf("it counts as failed: %s", reasons)
			}
		})
	}
}

// An emergency backup does not replace an ordinary backup in a rule.
func TestEmergencyBackupReplacesNoOther(t *testing.T) {
	store := january()
	emergency := manifestAt("20260105T000000Z")
	emergency.Kind = snapshot.KindEmergency
	store.commitWhole(emergency)
	p := plan(t, &snapshot.Catalog{Store: store, Cluster: "prod"})
	if days(p, true) != "05 04" || days(p, false) != "03 02 01" {
		t.Errorf("keeps %s, removes %s", days(p, true), days(p, false))
	}
}

// lockable is a store that locks some of its objects.
type lockable struct {
	*memory
	locks map[string]string
	err   error
}

func (l *lockable) Lock(_ context.Context, key string) (string, error) { return l.locks[key], l.err }

func (l *lockable) Delete(ctx context.Context, key string) error {
	if l.locks[key] != "" {
		return storage.ErrLocked
	}
	return l.memory.Delete(ctx, key)
}

func TestLockedBackupsAreKept(t *testing.T) {
	for _, object := range []string{"db.zst", "manifest.json"} {
		store := &lockable{memory: january(), locks: map[string]string{keyOf(manifestAt("20260102T000000Z"), object): "COMPLIANCE until 2027"}}
		c := &snapshot.Catalog{Store: store, Cluster: "prod"}
		p := plan(t, c)
		if days(p, true) != "04 02" || !slices.Contains(p.Decisions[2].Reasons, "locked: COMPLIANCE until 2027") {
			t.Errorf("%s: plan %+v", object, p.Decisions)
		}
		store.err = errDown
		if _, err := c.PlanPrune(t.Context(), lastOne, today); !errors.Is(err, errDown) {
			t.Errorf("a lock that cannot be read: %v", err)
		}
	}
}

// A report that was added later is locked for longer than its backup. It does not keep the backup, and is removed when its
// own lock has ended.
func TestLockedReportKeepsNoBackup(t *testing.T) {
	store := &lockable{memory: january()}
	c := &snapshot.Catalog{Store: store, Cluster: "prod"}
	backups, _ := list(t, c)
	for _, b := range backups {
		must.Do(c.AddReport(t.Context(), b, proven))
	}
	report := store.clone().keys()
	report = slices.DeleteFunc(report, func(key string) bool { return !strings.Contains(key, backups[0].ID+"/reports/") })
	store.locks = map[string]string{report[0]: "COMPLIANCE until 2027", "storage-check/1/lock": "COMPLIANCE until 2027"}
	store.objects["storage-check/1/lock"] = []byte("tried out")

	carryOut(t, plan(t, c))
	left := slices.DeleteFunc(store.keys(), func(key string) bool { return strings.Contains(key, backups[3].ID) })
	if want := []string{report[0], "storage-check/1/lock"}; !slices.Equal(left, want) {
		t.Errorf("left are %q, want %q", left, want)
	}
	if p := plan(t, c); len(p.Leftovers) > 0 {
		t.Errorf("the plan has locked leftovers: %q", names(p.Leftovers))
	}
	data := keyOf(backups[0].Manifest, "db.zst")
	store.objects[data] = []byte("left by an interrupted removal")
	carryOut(t, plan(t, c))
	if store.objects[data] != nil || store.objects[report[0]] == nil {
		t.Errorf("left of an interrupted removal: %q", store.keys())
	}
	store.locks = nil
	carryOut(t, plan(t, c))
	if left := store.keys(); len(left) != 3 {
		t.Errorf("left after the locks have ended: %q", left)
	}
}

// The plan is checked again before a removal.
func TestChangesSinceThePlan(t *testing.T) {
	first := manifestAt("20260101T000000Z")
	for text, change := range map[string]func(*lockable, *snapshot.Catalog, *snapshot.Backup){
		"held": func(_ *lockable, c *snapshot.Catalog, b *snapshot.Backup) {
			must.Do(c.Hold(t.Context(), b, snapshot.Hold{Time: start}, bytes.NewReader([]byte{1, 2})))
		},
		"locked, GOVERNANCE": func(l *lockable, _ *snapshot.Catalog, _ *snapshot.Backup) {
			l.locks = map[string]string{keyOf(first, "manifest.json"): "GOVERNANCE"}
		},
		"accepted": func(l *lockable, _ *snapshot.Catalog, _ *snapshot.Backup) {
			l.objects[keyOf(first, "holds/20260201T000000Z-0001-accept.json")] = []byte("{}")
		},
		"verified or rehearsed": func(_ *lockable, c *snapshot.Catalog, b *snapshot.Backup) {
			must.Do(c.AddReport(t.Context(), b, proven))
		},
	} {
		t.Run(text, func(t *testing.T) {
			store := &lockable{memory: newMemory()}
			for day := range 4 {
				m := manifestAt(fmt.Sprintf("2026010%dT000000Z", day+1))
				m.Suspicious = "has 8 keys"
				store.commitWhole(m)
			}
			c := &snapshot.Catalog{Store: store, Cluster: "prod"}
			p := plan(t, c)
			remove := p.Remove()
			backups, _ := list(t, c)
			change(store, c, backups[0])
			before := store.clone().objects
			err := apply(t.Context(), p, remove[2])
			if !errors.Is(err, snapshot.ErrChanged) {
				t.Fatalf("got the error %v, want %v", err, snapshot.ErrChanged)
			}
			if want := "remove backup " + first.ID + ": "; !strings.HasPrefix(err.Error(), want) {
				t.Errorf("got the error %q, want the prefix %q", err, want)
			}
			if !strings.HasSuffix(err.Error(), text) {
				t.Errorf("got the error %q, want the suffix %q", err, text)
			}
			if diff := cmp.Diff(before, store.objects); diff != "" {
				t.Errorf("objects that are left (-want +got):\n%s", diff)
			}
			must.Do(apply(t.Context(), p, remove[1])) // the other decisions are still valid
		})
	}
}

// apply carries out one decision of a plan.
func apply(ctx context.Context, p *snapshot.PrunePlan, d snapshot.PruneDecision) error {
	one := *p
	one.Leftovers = nil
	one.Decisions = slices.DeleteFunc(slices.Clone(p.Decisions), func(other snapshot.PruneDecision) bool {
		return !other.Keep && other.Backup != d.Backup
	})
	return one.ApplyAll(ctx, snapshot.ApplyOptions{})
}

package snapshotcmd

import (
	"testing"
	"time"

	"github.com/etcdha/etcdha/snapshot"
)

// Each backup is verified by its save, and again by a verification or a rehearsal.
func TestWhenABackupWasVerified(t *testing.T) {
	report := func(hour int, rung string, verdict snapshot.Verdict) *snapshot.Report {
		return &snapshot.Report{
			Time: time.Date(2026, 3, 1, hour, 0, 0, 0, time.UTC), Passed: verdict == snapshot.Match,
			Checks: snapshot.Checks{{Name: rung, Verdict: verdict}},
		}
	}
	good := func(hour int) *snapshot.Report { return report(hour, snapshot.RungStructure, snapshot.Match) }
	bad := func(hour int) *snapshot.Report { return report(hour, snapshot.RungStructure, snapshot.Mismatch) }
	for name, with := range map[string]struct {
		verification, rehearsal *snapshot.Report
		want                    string
	}{
		"only saved":                   {nil, nil, "2026-03-01 00:30Z"},
		"only rehearsed":               {nil, good(2), "2026-03-01 02:00Z"},
		"the rehearsal failed":         {good(1), bad(2), "2026-03-01 01:00Z"},
		"rehearsed later":              {good(1), good(2), "2026-03-01 02:00Z"},
		"verified later":               {good(3), good(2), "2026-03-01 03:00Z"},
		"damaged since":                {bad(3), good(2), "FAILED 2026-03-01 03:00Z"},
		"only stored bytes were later": {report(3, snapshot.RungStored, snapshot.Match), good(2), "2026-03-01 02:00Z"},
	} {
		saved := &snapshot.Manifest{Finished: time.Date(2026, 3, 1, 0, 30, 0, 0, time.UTC)}
		if got := (listed{Manifest: saved, Verification: with.verification, Rehearsal: with.rehearsal}).verified(); got != with.want {
			t.Errorf("%s: %q, want %q", name, got, with.want)
		}
	}
}

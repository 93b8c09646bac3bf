package snapshot_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"path"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot"
)

var (
	passed = snapshot.Checks{
		{Name: "digest", Verdict: snapshot.Match, Detail: "equal", Seconds: 1.5},
		{Name: snapshot.RungStructure, Verdict: snapshot.Match},
	}
	failed = snapshot.Checks{{Name: "digest", Verdict: snapshot.Mismatch, Detail: "not equal"}}
)

// reported returns a catalog with one backup.
func reported(t testing.TB) (*memory, *snapshot.Catalog, *snapshot.Backup) {
	store := newMemory()
	store.commit(manifestAt("20260102T000000Z"))
	c := &snapshot.Catalog{Store: store, Cluster: "prod"}
	backups, _ := list(t, c)
	return store, c, backups[0]
}

func (m *memory) reports() []string {
	var names []string
	for _, key := range m.keys() {
		if path.Base(path.Dir(key)) == "reports" {
			names = append(names, path.Base(key))
		}
	}
	return names
}

func TestAReportIsReadBackAsItWasWritten(t *testing.T) {
	store, c, b := reported(t)
	want := snapshot.Report{Kind: snapshot.ReportVerification, Time: start.UTC(), Checks: passed, Etcdha: "v1.2.3"}
	must.Do(c.AddReport(t.Context(), b, want))
	want.Format, want.Passed, want.Backup, want.Name = 1, true, b.ID, "reports/20261120T235211Z-verification.json"

	again, _ := list(t, c)
	for name, backup := range map[string]*snapshot.Backup{"the same": b, "as listed anew": again[0]} {
		got, err := c.LatestReport(t.Context(), backup, snapshot.ReportVerification)
		if err != nil {
			t.Errorf("%s: %+v, error %v", name, got, err)
		} else if !reflect.DeepEqual(*got, want) {
			t.Errorf("%s: report (-want +got):\n%s", name, cmp.Diff(want, *got))
		}
		if none, err := c.LatestReport(t.Context(), backup, snapshot.ReportRehearsal); none != nil || err != nil {
			t.Errorf("%s: a rehearsal that never was: %+v, error %v", name, none, err)
		}
	}
	if got := store.reports(); !slices.Equal(got, []string{"20261120T235211Z-verification.json"}) {
		t.Errorf("reports %q", got)
	}
}

func TestTheLatestReportOfAKindCounts(t *testing.T) {
	_, c, b := reported(t)
	for i, r := range []snapshot.Report{
		{Kind: snapshot.ReportRehearsal, Checks: failed},
		{Kind: snapshot.ReportVerification, Checks: failed},
		{Kind: snapshot.ReportRehearsal, Checks: passed},
		{Kind: snapshot.ReportVerification, Checks: passed},
		{Kind: snapshot.ReportVerification, Checks: failed},
	} {
		r.Time = start.Add(time.Duration(i) * time.Hour)
		must.Do(c.AddReport(t.Context(), b, r))
	}
	again, _ := list(t, c)
	for kind, want := range map[string]bool{snapshot.ReportRehearsal: true, snapshot.ReportVerification: false} {
		r, err := c.LatestReport(t.Context(), again[0], kind)
		if err != nil || r.Passed != want {
			t.Errorf("%s: %+v, error %v", kind, r, err)
		}
	}
}

// A backup that is verified each day without its identity has many reports about its stored bytes. None of
// them hides the report that says more, and at most two of them are read.
func TestReportsOnStoredBytesAreNotAllRead(t *testing.T) {
	store, c, b := reported(t)
	counted := &metered{Store: store}
	c.Store = counted

	stored := snapshot.Checks{{Name: snapshot.RungStored, Verdict: snapshot.Match}, {Name: snapshot.RungStructure, Verdict: snapshot.NotAsked}}
	day := 0
	report := func(checks snapshot.Checks) {
		day++
		must.Do(c.AddReport(t.Context(), b, snapshot.Report{Kind: snapshot.ReportVerification, Time: start.AddDate(0, 0, day), Checks: checks}))
	}
	latest := func(want int) {
		t.Helper()
		again, _ := list(t, c)
		counted.opened.Store(0)
		r, err := c.LatestReport(t.Context(), again[0], snapshot.ReportVerification)
		if err != nil || !r.Time.Equal(start.AddDate(0, 0, want)) {
			t.Errorf("the report of day %d counts: %+v, error %v", want, r, err)
		}
		if n := counted.opened.Load(); n != 1 {
			t.Errorf("%d reports were read", n)
		}
	}

	for range 20 {
		report(stored)
	}
	latest(20)

	report(passed)
	for range 20 {
		report(stored)
	}
	latest(21)

	report(failed)
	report(stored)
	latest(42)
}

// Several reports within a second all stay.
func TestReportsAreNeverOverwritten(t *testing.T) {
	store, c, b := reported(t)
	for _, checks := range []snapshot.Checks{failed, passed, failed} {
		must.Do(c.AddReport(t.Context(), b, snapshot.Report{Kind: snapshot.ReportRehearsal, Time: start, Checks: checks}))
	}
	want := []string{"20261120T235211Z-rehearsal.json", "20261120T235212Z-rehearsal.json", "20261120T235213Z-rehearsal.json"}
	if got := store.reports(); !slices.Equal(got, want) {
		t.Fatalf("reports %q", got)
	}
	for i, passed := range []string{`"passed": false`, `"passed": true`, `"passed": false`} {
		data := store.objects[keyOf(b.Manifest, "reports/"+want[i])]
		if !bytes.Contains(data, []byte(passed)) || !bytes.Contains(data, []byte(`"time": "2026-11-20T23:52:11Z"`)) {
			t.Errorf("%s: %s", want[i], data)
		}
	}
}

func TestAReportThatCannotBeKeptIsAnError(t *testing.T) {
	store, c, b := reported(t)
	c.Store = &faulty{Store: store, put: func(context.Context, string, io.Reader) error { return errDown }}
	err := c.AddReport(t.Context(), b, snapshot.Report{Kind: snapshot.ReportRehearsal, Time: start, Checks: passed})
	if !errors.Is(err, errDown) || !strings.Contains(err.Error(), "save the rehearsal report of backup 20260102T000000Z-r8-beef") {
		t.Errorf("error %v", err)
	}
	if r, err := c.LatestReport(t.Context(), b, snapshot.ReportRehearsal); r != nil || err != nil {
		t.Errorf("%+v, error %v", r, err)
	}
}

// An unreadable report is not skipped, because the one before it may have another result.
func TestAnUnreadableReportIsAnError(t *testing.T) {
	for name, data := range map[string][]byte{
		"no sum":            []byte(`{"format":1,"passed":true}`),
		"no JSON":           sumAdded("["),
		"of another backup": sumAdded(`{"format":1,"backup":"20260101T000000Z-r8-beef","passed":true`),
	} {
		t.Run(name, func(t *testing.T) {
			store, c, b := reported(t)
			must.Do(c.AddReport(t.Context(), b, snapshot.Report{Kind: snapshot.ReportRehearsal, Time: start, Checks: passed}))
			store.objects[keyOf(b.Manifest, "reports/20991231T000000Z-rehearsal.json")] = data
			again, _ := list(t, c)
			if _, err := c.LatestReport(t.Context(), again[0], snapshot.ReportRehearsal); !errors.Is(err, fail.ErrVerification) {
				t.Errorf("error %v", err)
			}
			if _, err := c.Resolve(t.Context(), snapshot.LatestRehearsed, nil); !errors.Is(err, fail.ErrVerification) {
				t.Errorf("latest-rehearsed: error %v", err)
			}
		})
	}
}

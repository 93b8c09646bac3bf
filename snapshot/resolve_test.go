package snapshot_test

import (
	"errors"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot"
)

// rehearsals records rehearsals of each backup whose id begins so, with these results.
func rehearsals(t testing.TB, c *snapshot.Catalog, id string, passed ...bool) {
	t.Helper()
	b := must.Get(c.Resolve(t.Context(), id, nil))
	at := b.Finished
	for _, ok := range passed {
		verdict := snapshot.Match
		if !ok {
			verdict = snapshot.Mismatch
		}
		at = at.Add(1e9)
		must.Do(c.AddReport(t.Context(), b, snapshot.Report{
			Kind: snapshot.ReportRehearsal, Time: at,
			Checks: snapshot.Checks{{Name: "boot", Verdict: verdict}},
		}))
	}
}

// newWeek returns a catalog with a backup for each day.
func newWeek(t testing.TB) *snapshot.Catalog {
	store := newMemory()
	emergency := manifestAt("20260105T000000Z")
	emergency.Kind = snapshot.KindEmergency
	second := manifestAt("20260103T000000Z")
	second.ID = "20260103T000000Z-r8-cafe" // in the same second
	last := manifestAt("20260104T000000Z")
	last.Started = last.Started.Add(370 * time.Millisecond) // ids have whole seconds
	store.commit(manifestAt("20260101T000000Z"), manifestAt("20260102T000000Z"), manifestAt("20260103T000000Z"), second, last, emergency)
	c := &snapshot.Catalog{Store: store, Cluster: "prod"}
	rehearsals(t, c, "20260101", true)
	rehearsals(t, c, "20260102", false, true)
	rehearsals(t, c, "20260103T000000Z-r8-beef", true, false) // the second one failed
	rehearsals(t, c, "20260104", false)
	return c
}

func TestWaysToNameABackup(t *testing.T) {
	tests := []struct{ ref, want string }{
		{"20260102T000000Z-r8-beef", "20260102T000000Z-r8-beef"},
		{"20260102", "20260102T000000Z-r8-beef"},
		{"20260103T000000Z-r8-c", "20260103T000000Z-r8-cafe"},
		{"20260105", "20260105T000000Z-r8-beef"}, // emergency backups need their id
		{"latest", "20260104T000000Z-r8-beef"},
		{"latest-rehearsed", "20260102T000000Z-r8-beef"},
		{"@2026-01-04T00:00:00Z", "20260104T000000Z-r8-beef"}, // at
		{"@2026-01-03T23:59:59Z", "20260103T000000Z-r8-cafe"}, // or before
		{"@2026-01-02T01:00:00+02:00", "20260101T000000Z-r8-beef"},
		{"@20260102T120000Z", "20260102T000000Z-r8-beef"},
		{"@2030-01-01T00:00:00Z", "20260104T000000Z-r8-beef"},
	}
	c := newWeek(t)
	for _, test := range tests {
		b, err := c.Resolve(t.Context(), test.ref, nil)
		if err != nil {
			t.Errorf("%s: %v", test.ref, err)
		} else if b.ID != test.want {
			t.Errorf("%s is %s, want %s", test.ref, b.ID, test.want)
		}
	}
}

func TestAmbiguousAndUnknownReferencesAreRefused(t *testing.T) {
	tests := []struct{ ref, text, hint string }{
		{"20260103", `"20260103" is ambiguous: it matches 2 backups: 20260103T000000Z-r8-beef, 20260103T000000Z-r8-cafe`,
			"more characters of the id"},
		{"2026", `it matches 6 backups: `, "more characters of the id"},
		{"20270101", `no backup "20270101" found for cluster prod in memory:`, "etcdha snapshot list"},
		{"@2025-12-31T23:59:59Z", `no backup "@2025-12-31T23:59:59Z"`, "etcdha snapshot list"},
		{"@yesterday", `invalid time "yesterday"`, "for example @2026-11-20T23:52:11Z"},
		{"@", `invalid time ""`, "for example"},
	}
	c := newWeek(t)
	for _, test := range tests {
		t.Run(test.ref, func(t *testing.T) {
			_, err := c.Resolve(t.Context(), test.ref, nil)
			expect.ErrorIs(t, err, fail.ErrUsage)
			expect.Contains(t, err, test.text)
			expect.Contains(t, fail.Hint(err), test.hint)
		})
	}
}

// If the newest backup cannot be read, latest is an error instead of an older backup. Older ones are found by
// id or time.
func TestUnreadableNewestBackup(t *testing.T) {
	store := newMemory()
	store.commit(manifestAt("20260101T000000Z"), manifestAt("20260103T000000Z"))
	for _, at := range []string{"20260102T000000Z", "20260104T000000Z"} {
		store.objects[keyOf(manifestAt(at), "manifest.json")] = []byte("{")
	}
	store.objects["prod/"+life+"/snapshots/notes/manifest.json"] = []byte("no time in its name")
	c := &snapshot.Catalog{Store: store, Cluster: "prod"}

	for _, ref := range []string{"latest", "@2026-01-05T00:00:00Z", "@2026-01-04T00:00:00Z", "@2026-01-02T00:00:00Z"} {
		newer := "20260104T000000Z-r8-beef"
		if ref == "@2026-01-02T00:00:00Z" {
			newer = "20260102T000000Z-r8-beef"
		}
		_, err := c.Resolve(t.Context(), ref, nil)
		if !errors.Is(err, fail.ErrVerification) || !strings.HasPrefix(err.Error(), "the newest backup, "+newer+", cannot be read: ") {
			t.Errorf("%s: error %v", ref, err)
		}
		if !strings.Contains(fail.Hint(err).Text, "older backup, specify its id") {
			t.Errorf("%s: hint %q", ref, fail.Hint(err))
		}
	}

	// An unreadable backup after the rehearsed one may have been rehearsed, too.
	rehearsals(t, c, "20260101", true)
	delete(store.objects, keyOf(manifestAt("20260104T000000Z"), "manifest.json"))
	if b, err := c.Resolve(t.Context(), "latest-rehearsed", nil); err == nil || !strings.Contains(err.Error(),
		"the newest backup, 20260102T000000Z-r8-beef") {
		t.Errorf("latest-rehearsed: %v, error %v", b, err)
	}

	for ref, want := range map[string]string{
		"latest":                "20260103T000000Z-r8-beef",
		"@2026-01-03T12:00:00Z": "20260103T000000Z-r8-beef",
		"@2026-01-01T12:00:00Z": "20260101T000000Z-r8-beef",
		"20260103":              "20260103T000000Z-r8-beef",
	} {
		if b, err := c.Resolve(t.Context(), ref, nil); err != nil || b.ID != want {
			t.Errorf("%s: %v, error %v", ref, b, err)
		}
	}
}

// A store with only unreadable backups is not an empty store.
func TestOnlyUnreadableBackups(t *testing.T) {
	store := newMemory()
	store.objects[keyOf(manifestAt("20260102T000000Z"), "manifest.json")] = sumAdded(`{"format":2`)
	c := &snapshot.Catalog{Store: store, Cluster: "prod"}
	for _, ref := range []string{"latest", "latest-rehearsed", "@2026-01-02T00:00:00Z"} {
		if b, err := c.Resolve(t.Context(), ref, nil); !errors.Is(err, snapshot.ErrNewerFormat) {
			t.Errorf("%s: %v, error %v", ref, b, err)
		}
	}
}

func TestLatestWithoutAMatchingBackup(t *testing.T) {
	store := newMemory()
	emergency := manifestAt("20260105T000000Z")
	emergency.Kind = snapshot.KindEmergency
	store.commit(emergency)
	c := &snapshot.Catalog{Store: store, Cluster: "prod"}
	for _, ref := range []string{"latest", "latest-rehearsed", "@2030-01-01T00:00:00Z"} {
		if b, err := c.Resolve(t.Context(), ref, nil); !errors.Is(err, fail.ErrUsage) {
			t.Errorf("%s: %v, %v", ref, b, err)
		}
	}
}

// A complete id selects its backup, even if another id begins with it.
func TestIDIsPrefixOfAnother(t *testing.T) {
	longer := manifestAt("20260102T000000Z")
	longer.ID += "0"
	store := newMemory()
	store.commit(manifestAt("20260102T000000Z"), longer)
	c := &snapshot.Catalog{Store: store, Cluster: "prod"}
	b, err := c.Resolve(t.Context(), "20260102T000000Z-r8-beef", nil)
	if err != nil || b.ID != "20260102T000000Z-r8-beef" {
		t.Errorf("%v, %v", b, err)
	}
}

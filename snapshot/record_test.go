package snapshot_test

import (
	"bytes"
	"encoding/json"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/snapshot"
)

// The last member of a record is the SHA-256 of the bytes before it. Two standard commands verify it.
func TestRecordHasItsSHA256(t *testing.T) {
	need.Linux(t) // head -c with a negative number
	need.Programs(t, "sha256sum")
	v := newVault(t, true)
	file := filepath.Join(t.TempDir(), "record.json")

	for _, name := range v.names() {
		if !strings.HasSuffix(name, ".json") {
			continue
		}
		data := content(t, v.store, keyOf(v.backups[0].Manifest, name))
		must.Do(os.WriteFile(file, data, 0o600))
		out := must.Get(exec.CommandContext(t.Context(), "sh", "-c", `head -c -83 "$0" | sha256sum`, file).Output())

		var record struct{ SHA256 string }
		if err := json.Unmarshal(data, &record); err != nil {
			t.Errorf("%s: %v", name, err)
		}
		if record.SHA256 == "" || !strings.HasPrefix(string(out), record.SHA256+" ") {
			t.Errorf("%s has the sum %q, want that of sha256sum: %q", name, record.SHA256, out)
		}

		lines := strings.Split(string(data), "\n")
		if len(lines) < 8 {
			t.Fatalf("%s has %d lines, want at least 8: %.100q", name, len(lines), data)
		}
		expect.Equal(t, name+": first line", lines[0], "{")
		if !strings.HasPrefix(lines[1], `  "`) {
			t.Errorf("%s: the second line is %q, want an indented field", name, lines[1])
		}
	}
}

// A record with unknown fields of a later version can be read.
func TestFieldsMayBeAdded(t *testing.T) {
	store := newMemory()
	m := manifestAt("20260102T000000Z")
	body := strings.TrimSuffix(string(must.Get(json.MarshalIndent(m, "", "  "))), "\n}")
	store.objects[keyOf(m, "manifest.json")] = sumAdded(body + ",\n  \"colour\": \"red\"")
	backups, problems := list(t, &snapshot.Catalog{Store: store, Cluster: "prod"})
	expect.Equal(t, "problems", problems, nil)
	if len(backups) != 1 {
		t.Fatalf("got %d backups, want 1: %+v", len(backups), backups)
	}
	expect.Equal(t, "revision", backups[0].Revision, 8)
}

// Under another name, a record could become the newest of its kind, or turn a release into a hold.
func TestRecordNameIsChecked(t *testing.T) {
	v := newVault(t, false)
	m := v.backups[0].Manifest
	for _, test := range []struct{ from, to string }{
		{"reports/20261120T235211Z-rehearsal.json", "reports/20991231T000000Z-rehearsal.json"},
		{"reports/20261120T235211Z-rehearsal.json", "reports/20261121T000000Z-verification.json"},
		{"holds/20261120T235211Z-0102-hold.json", "holds/20261120T235211Z-0102-release.json"},
		{"holds/20261120T235211Z-0102-hold.json", "reports/20261121T000000Z-verification.json"},
		{"reports/20261120T235211Z-rehearsal.json", "holds/20261121T000000Z-0102-hold.json"},
	} {
		t.Run(test.from+" as "+test.to, func(t *testing.T) {
			store := inMemory(t, v.store)
			store.objects[keyOf(m, test.to)] = store.objects[keyOf(m, test.from)]
			c := v.catalog(store)
			backups, _ := list(t, c)
			verification, spool, err := c.VerifyBackup(t.Context(), backups[0], "", newClock().Now)
			must.Do(err)
			defer spool.Close()
			err = verification.Checks.Err()
			if !errors.Is(err, fail.ErrVerification) || !strings.Contains(err.Error(),
				keyOf(m, test.to)+` is in the wrong place: its content says that it is the file "`+test.from+`" of backup "`+m.ID+`"`) {
				t.Errorf("error %v", err)
			}
		})
	}
}

// liar returns a store that reports success for objects that it has dropped or changed.
func liar(store *memory, change func([]byte) []byte) *faulty {
	return changing(store, func(string) bool { return true }, change)
}

// Hold and Report succeed only if the record exists.
func TestRecordIsReadBack(t *testing.T) {
	for name, change := range map[string]func([]byte) []byte{
		"throws it away": nil,
		"flips a bit":    func(data []byte) []byte { return flipped(data, 100) },
		"cuts it off":    func(data []byte) []byte { return data[:100] },
	} {
		t.Run(name, func(t *testing.T) {
			store, c, b := reported(t)
			c.Store = liar(store, change)
			if err := c.Hold(t.Context(), b, snapshot.Hold{Time: start}, bytes.NewReader([]byte{1, 2})); err == nil || b.Held() {
				t.Errorf("hold: held %t, error %v", b.Held(), err)
			}
			if err := c.AddReport(t.Context(), b, proven); err == nil {
				t.Error("no error for the missing report")
			}
		})
	}
}

// An interrupted listing returns an error, not fewer backups.
func TestInterruptedListing(t *testing.T) {
	store := newMemory()
	for day := range 20 {
		store.commit(manifestAt(start.AddDate(0, 0, day).UTC().Format(idTime)))
	}
	for nth := 1; nth <= 20; nth++ {
		ctx, opened := newCountdown(t, nth)
		c := &snapshot.Catalog{Store: &faulty{Store: store, open: opened(store)}, Cluster: "prod"}
		if backups, _, err := c.List(ctx); err == nil && len(backups) != 20 {
			t.Errorf("given up at manifest %d: %d backups and no error", nth, len(backups))
		}
	}
}

// The times in a record are in UTC, whatever the zone of the clock.
func TestRecordsAreInUTC(t *testing.T) {
	store, c, b := reported(t)
	must.Do(c.Hold(t.Context(), b, snapshot.Hold{Time: start.Add(time.Nanosecond), Reason: "<audit> & more"}, bytes.NewReader([]byte{1, 2})))
	data := store.objects[keyOf(b.Manifest, "holds/20261120T235211Z-0102-hold.json")]
	var h snapshot.Hold
	must.Do(json.Unmarshal(data, &h))
	expect.Equal(t, "time", h.Time.Format(time.RFC3339Nano), "2026-11-20T23:52:11.000000001Z")
	expect.Equal(t, "backup", h.Backup, b.ID)
	expect.Equal(t, "reason", h.Reason, "<audit> & more")
	expect.Equal(t, "format", h.Format, 1)
}

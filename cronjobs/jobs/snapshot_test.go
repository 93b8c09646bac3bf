package jobs

import (
	"errors"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status/jobname"
	"github.com/etcdha/etcdha/storage"
)

// Every store gets the same backup, encrypted as configured. A second run for the same slot takes no other
// backup.
func TestSnapshot(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, "s3", "local")
	key, err := age.GenerateX25519Identity()
	w.must(err)
	identity := filepath.Join(t.TempDir(), "identity")
	w.must(os.WriteFile(identity, []byte(key.String()+"\n"), 0o600))
	w.config.Encryption = config.Encryption{Recipients: []string{key.Recipient().String()}, IdentityFiles: []string{identity}}

	slot := w.slot()
	summary := w.mustDo(jobname.Snapshot, slot)
	if !regexp.MustCompile(`^\d{8}T\d{6}Z-r\d+-[0-9a-f]{4}, \d+ KiB, in s3 and local, verified, live comparison: match$`).
		MatchString(summary) {
		t.Errorf("summary %q", summary)
	}
	id, _, _ := strings.Cut(summary, ",")
	for _, store := range []string{"s3", "local"} {
		b := w.backups(store)[0]
		expect.Equal(t, store+": ID", b.ID, id)
		expect.Equal(t, store+": kind", b.Kind, snapshot.KindOrdinary)
		expect.Equal(t, store+": encrypted", b.Encryption != nil, true)
		expect.Equal(t, store+": cluster", b.Cluster.Name, "production")
		expect.Equal(t, store+": version", b.Etcdha, "test")
	}
	if again := w.mustDo(jobname.Snapshot, slot); again != summary {
		t.Errorf("again %q", again)
	}
	next := w.mustDo(jobname.Snapshot, w.slot())
	ids := w.ids("local")
	if len(ids) != 2 {
		t.Fatalf("got %d backups, want 2: %+v", len(ids), ids)
	}
	expect.Equal(t, "first backup", ids[0], id)
	if !strings.HasPrefix(next, ids[1]) {
		t.Errorf("got the summary %q, want the prefix %q", next, ids[1])
	}
}

// A store that has failed gets a copy of the backup when it is available again.
func TestFailedStoreGetsCopy(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, "s3", "local")
	first := w.save(1)
	away := w.dirs["local"] + "-away"
	w.must(os.Rename(w.dirs["local"], away))
	w.must(os.WriteFile(w.dirs["local"], nil, 0o600)) // a file instead of the directory

	slot := w.slot()
	summary, err := w.do(jobname.Snapshot, slot)
	id := w.newestID("s3")
	if !errors.Is(err, storage.ErrUnavailable) || kindOf(err) != "store" {
		t.Fatalf("error %v of kind %q", err, kindOf(err))
	}
	if !strings.Contains(err.Error(), "backup "+id+" was saved in s3,") || !strings.Contains(err.Error(), "store local: open store") {
		t.Fatal(err)
	}
	if !strings.Contains(summary, id+", ") || !strings.Contains(summary, "in s3,") {
		t.Errorf("summary %q", summary)
	}

	w.must(os.Remove(w.dirs["local"]))
	w.must(os.Rename(away, w.dirs["local"]))
	if summary = w.mustDo(jobname.Snapshot, slot); !strings.HasPrefix(summary, id+", ") || !strings.Contains(summary, "in s3 and local") {
		t.Errorf("summary %q", summary)
	}
	if want := []string{first[0], id}; !reflect.DeepEqual(w.ids("s3"), want) || !reflect.DeepEqual(w.ids("local"), want) {
		t.Errorf("in s3 %q, in local %q, want %q", w.ids("s3"), w.ids("local"), want)
	}
}

// newestID returns the id of the newest backup in a store.
func (w *world) newestID(store string) string {
	w.Helper()
	ids := w.ids(store)
	return ids[len(ids)-1]
}

// An interrupted save has left objects under the id of the backup, so it cannot be copied to that store. The
// store gets a new backup in the same lineage.
func TestLeftoverPreventsCopy(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, "s3", "local")
	w.config.Stores = w.config.Stores[:1]
	slot := w.slot()
	w.mustDo(jobname.Snapshot, slot)
	b := w.backups("s3")[0]
	w.config.Stores = append(w.config.Stores, config.Store{Name: "local", URL: w.dirs["local"]})
	dir := filepath.Join(w.dirs["local"], "production", b.Cluster.Lineage, "snapshots", b.ID)
	w.must(os.MkdirAll(dir, 0o700))
	w.must(os.WriteFile(filepath.Join(dir, "db.zst"), []byte("other bytes"), 0o600))

	summary := w.mustDo(jobname.Snapshot, slot)
	own := w.backups("local")[0]
	if own.ID == b.ID {
		t.Errorf("local has the backup %s, want a new one", own.ID)
	}
	expect.Equal(t, "lineage", own.Cluster.Lineage, b.Cluster.Lineage)
	if want := b.ID + " and " + own.ID + ", "; !strings.HasPrefix(summary, want) {
		t.Errorf("got the summary %q, want the prefix %q", summary, want)
	}
}

// A damaged backup is not copied. The copy comes from another store with an undamaged one; if there is none,
// the store gets a new backup.
func TestDamagedBackupIsNotCopied(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, "first", "second", "late", "last")
	all := w.config.Stores
	w.config.Stores = all[:2]
	slot := w.slot()
	w.mustDo(jobname.Snapshot, slot)
	id := w.newestID("first")
	w.flip(w.file("first", id, "db.zst"))

	w.config.Stores = all[:3]
	if summary := w.mustDo(jobname.Snapshot, slot); !strings.HasPrefix(summary, id+", ") ||
		!strings.Contains(summary, "in first, second and late,") {
		t.Errorf("summary %q", summary)
	}
	w.must(w.openStore("late").CheckStored(t.Context(), w.backups("late")[0]))
	log := w.log.String()
	if !strings.Contains(log, `msg="cannot copy a backup" cluster=production from=first to=late`) || strings.Contains(log, "from=second") {
		t.Errorf("log:\n%s", log)
	}

	w.flip(w.file("second", id, "db.zst"))
	w.flip(w.file("late", id, "db.zst"))
	w.config.Stores = all
	summary := w.mustDo(jobname.Snapshot, slot)
	own := w.backups("last")
	if len(own) != 1 {
		t.Fatalf("got %d backups in the last store, want 1: %+v", len(own), own)
	}
	if own[0].ID == id {
		t.Errorf("the last store has the backup %s, want a new one", id)
	}
	expect.Equal(t, "lineage", own[0].Cluster.Lineage, w.backups("first")[0].Cluster.Lineage)
	if want := id + " and " + own[0].ID + ", "; !strings.HasPrefix(summary, want) {
		t.Errorf("got the summary %q, want the prefix %q", summary, want)
	}
	w.must(w.openStore("last").CheckStored(t.Context(), own[0]))
}

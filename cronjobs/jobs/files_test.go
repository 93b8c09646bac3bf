package jobs

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"filippo.io/age"

	"github.com/etcdha/etcdha/cronjobs/config"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/status/jobname"
)

// A backup has the files of the host. If they cannot be read, the backup is taken without them, once, and the run fails. As soon
// as they can be read again, the slot gets a backup that has them. So does an emergency backup.
func TestFilesOfTheHost(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	w := newWorld(t, 1, "local")
	key, err := age.GenerateX25519Identity()
	w.must(err)
	dir := t.TempDir()
	identity, ca := filepath.Join(dir, "identity"), filepath.Join(dir, "ca.key")
	w.must(os.WriteFile(identity, []byte(key.String()+"\n"), 0o600))
	w.must(os.WriteFile(ca, []byte("the key of the CA"), 0o600))
	w.config.Encryption = config.Encryption{Recipients: []string{key.Recipient().String()}, IdentityFiles: []string{identity}}
	w.config.WithFiles, w.config.Local = []string{ca}, w.cluster.Members[0].ClientURL

	slot := w.slot()
	w.mustDo(jobname.Snapshot, slot)
	w.wantFile(0, ca)

	w.must(os.Rename(ca, ca+".away"))
	w.mustDo(jobname.Snapshot, slot) // the backup of the slot has the files
	slot = w.slot()
	for range 2 {
		summary, err := w.do(jobname.Snapshot, slot)
		expect.ErrorIs(t, err, fail.ErrUsage)
		expect.Contains(t, err, "the backup does not include the host files: keep file: open "+ca)
		if fail.Hint(err).IsZero() {
			t.Errorf("the error has no hint: %v", err)
		}
		all := w.backups("local")
		if len(all) != 2 {
			t.Fatalf("got %d backups, want 2: %+v", len(all), all)
		}
		if all[1].Files != nil {
			t.Fatalf("got the files %+v, want none", all[1].Files)
		}
		if want := all[1].ID + ", "; !strings.HasPrefix(summary, want) {
			t.Fatalf("got the summary %q, want the prefix %q", summary, want)
		}
	}

	w.must(os.Rename(ca+".away", ca))
	w.mustDo(jobname.Snapshot, slot)
	w.wantFile(2, ca)

	_, err = w.worker().SaveEmergency(t.Context())
	w.must(err)
	w.wantFile(3, ca)

	// A sample finds damaged files, also if the backup was verified before. So does its next attempt.
	w.mustDo(jobname.Verify, w.slot())
	newest := w.backups("local")[3]
	w.flip(w.file("local", newest.ID, newest.Files.Name))
	slot = w.slot()
	for range 2 {
		_, err := w.do(jobname.VerifySample, slot)
		if !errors.Is(err, fail.ErrVerification) || !strings.Contains(err.Error(), "backup "+newest.ID+": files: ") {
			t.Errorf("damaged files: %v", err)
		}
	}
}

// One unreadable file does not cost the others. The run fails until a backup of its slot has all of them.
func TestOneFileIsUnreadable(t *testing.T) {
	t.Parallel()
	w := newWorld(t, 1, "local")
	key, err := age.GenerateX25519Identity()
	w.must(err)
	identity, hidden := filepath.Join(t.TempDir(), "identity"), filepath.Join(t.TempDir(), "keys.yaml")
	w.must(os.WriteFile(identity, []byte(key.String()+"\n"), 0o600))
	w.config.Encryption = config.Encryption{Recipients: []string{key.Recipient().String()}, IdentityFiles: []string{identity}}
	w.config.WithFiles = []string{hidden, identity}

	slot := w.slot()
	for range 2 {
		if _, err := w.do(jobname.Snapshot, slot); !strings.HasSuffix(fail.Hint(err).Text, "etcdha init") {
			t.Errorf("error %v, hint %q", err, fail.Hint(err))
		}
		w.wantFile(0, identity)
	}
	w.must(os.WriteFile(hidden, nil, 0o600))
	w.mustDo(jobname.Snapshot, slot)
	if all := w.backups("local"); len(all) != 2 || !all[1].Files.AreComplete() {
		t.Errorf("backups: %+v", all)
	}
}

// wantFile checks that backup number i has a file of the host, and nothing else.
func (w *world) wantFile(i int, name string) {
	w.Helper()
	all := w.backups("local")
	if len(all) != i+1 {
		w.Fatalf("%d backups, want %d", len(all), i+1)
	}
	files, err := w.openStore("local").Files(w.Context(), all[i])
	w.must(err)
	kept, err := files.All()
	w.must(err)
	want, err := os.ReadFile(name)
	w.must(err)
	if len(kept) != 1 {
		w.Fatalf("got %d kept files, want 1: %+v", len(kept), kept)
	}
	expect.Equal(w, "name of the kept file", kept[0].Name, name)
	expect.Equal(w, "content of the kept file", string(kept[0].Data), string(want))
}

package snapshot_test

import (
	"bytes"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage/seal"
)

// newHostFiles returns files of this host, and their names.
func newHostFiles(t testing.TB) (*snapshot.Files, []string) {
	dir := t.TempDir()
	var names []string
	for name, mode := range map[string]os.FileMode{"ca.crt": 0o644, "ca.key": 0o600} {
		name = filepath.Join(dir, name)
		must.Do(os.WriteFile(name, []byte("content of "+filepath.Base(name)), mode))
		names = append(names, name)
	}
	slices.Sort(names)
	return must.Get(snapshot.ReadFiles(names...)), names
}

// A backup with files beside the snapshot is copied, verified and removed as a whole.
func TestFilesBesideTheSnapshot(t *testing.T) {
	key := newAgeKey(t)
	s := newSaving(t, newSource(t, newKubernetes(t)), "store")
	files, names := newHostFiles(t)
	s.options.Files, s.options.Seal.Recipients = files, key.recipients
	s.mustSave()
	s.catalog.Identities = key.identities
	backups, _ := list(t, s.catalog)
	b := backups[0]

	wantFiles := func(c *snapshot.Catalog) {
		t.Helper()
		kept, err := c.Files(t.Context(), b)
		if err != nil {
			t.Fatal(err)
		}
		for i, f := range must.Get(kept.All()) {
			want := must.Get(os.ReadFile(names[i]))
			expect.Equal(t, "name", f.Name, names[i])
			expect.Equal(t, "content of "+f.Name, f.Data, want)
			expect.Equal(t, "mode of "+f.Name, f.Mode, must.Get(os.Stat(names[i])).Mode())
			expect.Equal(t, "owner of "+f.Name, f.UID, os.Getuid())
		}
	}
	wantFiles(s.catalog)
	if sealed := s.objectOf(b, "files.tar.zst.age"); b.Files.Sum != sumOf(sealed) || bytes.Contains(sealed, []byte("content of")) {
		t.Errorf("the manifest has %+v", b.Files)
	}

	other := &snapshot.Catalog{Store: newMemory(), Cluster: "prod", Identities: key.identities}
	must.Get(s.catalog.Copy(t.Context(), b, other.Store, snapshot.CopyOptions{}))
	wantFiles(other)

	store := inMemory(t, other.Store)
	damaged := &snapshot.Catalog{Store: store, Cluster: "prod", Identities: key.identities}
	object := store.key(t, "files.tar.zst.age")
	good := store.objects[object]
	for name, change := range map[string]func(){
		"flipped": func() { store.objects[object] = flipped(good, len(good)/2) },
		"missing": func() { delete(store.objects, object) },
	} {
		change()
		if _, err := damaged.Files(t.Context(), b); !errors.Is(err, fail.ErrVerification) {
			t.Errorf("%s: %v", name, err)
		}
		checks := must.Get(damaged.VerifyStored(t.Context(), b, newClock().Now))
		wantChecks(t, checks, "stored bytes match", "files mismatch")
		if checks.Err() == nil || checks.ContentErr() != nil {
			t.Errorf("%s: the snapshot can still be restored: %v", name, checks.ContentErr())
		}
	}
	store.objects[object] = good
	verified, spool, err := damaged.VerifyBackup(t.Context(), b, t.TempDir(), newClock().Now)
	must.Do(err)
	defer spool.Close()
	wantChecks(t, verified.Checks, "stored bytes match", "files match", "digest match", "structure match", "records match")
}

// The keys of a cluster are never stored where others can read them.
func TestFilesNeedEncryption(t *testing.T) {
	for _, destination := range destinations {
		member := newSource(t, newKubernetes(t))
		s := newSaving(t, member, destination)
		s.options.Files, _ = newHostFiles(t)
		if destination == "file" {
			s.options.Seal = seal.Options{Recipients: newAgeKey(t).recipients}
		}
		if err := s.mustFail("can be saved only in an encrypted backup"); !errors.Is(err, fail.ErrUsage) || member.snapshots.Load() != 0 {
			t.Errorf("%s: %v after %d streams", destination, err, member.snapshots.Load())
		}
	}
}

func TestFilesThatCannotBeKept(t *testing.T) {
	dir := t.TempDir()
	large := filepath.Join(dir, "large")
	must.Do(os.WriteFile(large, make([]byte, 4<<20), 0o600))
	for _, name := range []string{dir, large, filepath.Join(dir, "missing")} {
		if files, err := snapshot.ReadFiles(name); files != nil || !errors.Is(err, fail.ErrUsage) {
			t.Errorf("%s: %v", name, err)
		}
	}
}

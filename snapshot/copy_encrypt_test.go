package snapshot_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"path"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/seal"
)

// copyWith copies the first backup of a vault.
func (v *vault) copyWith(t testing.TB, to storage.Store, o snapshot.CopyOptions) (snapshot.Copied, error) {
	return v.catalog(v.store).Copy(t.Context(), v.backups[0], to, o)
}

// wantEncrypted checks that a store has only encrypted data, and that the key opens the same snapshot.
func (v *vault) wantEncrypted(t *testing.T, store *memory, key ageKey) {
	t.Helper()
	for _, object := range store.keys() {
		if name := path.Base(object); strings.HasPrefix(name, "db") && name != "db.zst.age" {
			t.Errorf("got the object %s, want the name db.zst.age", object)
		}
		if bytes.Contains(store.objects[object], []byte("/registry/pods")) {
			t.Errorf("%s is not encrypted: it contains /registry/pods", object)
		}
	}
	c := &snapshot.Catalog{Store: store, Cluster: "prod", VerifyKeys: v.verifyKeys, Identities: key.identities}
	if checks, err := v.complaint(t, c, v.backups[0].ID); err != nil || len(checks) < 5 {
		t.Errorf("the copy: %v, %v", checks, err)
	}
}

// A plain backup is encrypted on its way, and keeps its id, reports and holds.
func TestACopyIsEncryptedOnItsWay(t *testing.T) {
	v, key, to := newVault(t, false), newAgeKey(t), newMemory()
	o := snapshot.CopyOptions{Recipients: key.recipients}
	if copied, err := v.copyWith(t, to, o); err != nil || copied != (snapshot.Copied{Data: true, Added: 3}) {
		t.Fatalf("%+v, error %v", copied, err)
	}
	v.wantEncrypted(t, to, key)
	for _, again := range []snapshot.CopyOptions{o, {}} {
		if copied, err := v.copyWith(t, to, again); err != nil || copied != (snapshot.Copied{}) {
			t.Errorf("again: %+v, error %v", copied, err)
		}
	}

	// A copy that exists and is plain, or encrypted to others, is an error. It may be the only backup, so that no hint says to
	// delete it.
	plain := newMemory()
	must.Get(v.copyWith(t, plain, snapshot.CopyOptions{}))
	for _, there := range []*memory{to, plain} {
		_, err := v.copyWith(t, there, snapshot.CopyOptions{Recipients: newAgeKey(t).recipients})
		expect.ErrorIs(t, err, fail.ErrUnsafe)
		expect.Contains(t, err, "not encrypted to the requested recipients")
		expect.Equal(t, "hint", fail.Hint(err).Text, "copy it to another directory or prefix")
	}

	// What an interrupted plain copy has left does not stay beside the encrypted one, even if that was killed right after
	// its manifest.
	delete(plain.objects, plain.key(t, "manifest.json"))
	data := plain.key(t, "db.zst")
	left := plain.objects[data]
	must.Get(v.copyWith(t, plain, o))
	v.wantEncrypted(t, plain, key)
	plain.objects[data] = left
	locked := &faulty{Store: plain, del: func(context.Context, string) error { return storage.ErrLocked }}
	if _, err := v.copyWith(t, locked, o); !errors.Is(err, storage.ErrLocked) || fail.Hint(err).Text != "in memory:, delete "+data {
		t.Errorf("unencrypted data that is locked: %v, hint %q", err, fail.Hint(err))
	}
	must.Get(v.copyWith(t, plain, o))
	v.wantEncrypted(t, plain, key)
}

// A backup that is encrypted stays as it is, unless the copy is for others.
func TestACopyForOtherRecipients(t *testing.T) {
	v, key := newVault(t, true), newAgeKey(t)
	recipients := new(seal.Recipients)
	must.Do(recipients.Add(key.recipient))
	o := snapshot.CopyOptions{Recipients: recipients}
	if _, err := v.copyWith(t, newMemory(), o); !errors.Is(err, fail.ErrUsage) || fail.Hint(err).Text != "give --sign-key" {
		t.Errorf("a signed backup without a key: %v", err)
	}
	o.SignKey = signKey(1)
	to := newMemory()
	if copied, err := v.copyWith(t, to, o); err != nil || !copied.Data {
		t.Fatalf("%+v, error %v", copied, err)
	}
	v.wantEncrypted(t, to, key)

	withoutKeys := &snapshot.Catalog{Store: v.store, Cluster: "prod"}
	if _, err := withoutKeys.Copy(t.Context(), v.backups[0], newMemory(), o); !errors.Is(err, seal.ErrNoIdentity) {
		t.Errorf("without an identity: %v", err)
	}
	withoutKeys.Identities = key.identities
	if _, err := withoutKeys.Copy(t.Context(), v.backups[0], newMemory(), o); !errors.Is(err, seal.ErrNoIdentity) {
		t.Errorf("with another identity: %v", err)
	}
	// Nobody gets a signature for what somebody else has signed.
	o.SignKey = signKey(2)
	withoutKeys.Identities = v.identities
	_, err := withoutKeys.Copy(t.Context(), v.backups[0], newMemory(), o)
	if !errors.Is(err, fail.ErrVerification) || !strings.Contains(fail.Hint(err).Text, "--verify-key") {
		t.Errorf("signed by another key: %v", err)
	}
	same := newMemory()
	must.Get(v.copyWith(t, same, snapshot.CopyOptions{Recipients: v.recipients}))
	got, want := same.objects[same.key(t, "db.zst.age")], content(t, v.store, keyOf(v.backups[0].Manifest, "db.zst.age"))
	if !bytes.Equal(got, want) {
		t.Error("a copy for the same recipients was encrypted again")
	}
}

// The files of a host are encrypted to the new recipients too.
func TestFilesForOtherRecipients(t *testing.T) {
	old, key, to := newAgeKey(t), newAgeKey(t), newMemory()
	s := newSaving(t, newSource(t, newKubernetes(t)), "store")
	s.options.Files, _ = newHostFiles(t)
	s.options.Seal.Recipients = old.recipients
	s.mustSave()
	s.catalog.Identities = old.identities
	backups, _ := list(t, s.catalog)
	must.Get(s.catalog.Copy(t.Context(), backups[0], to, snapshot.CopyOptions{Recipients: key.recipients}))
	c := &snapshot.Catalog{Store: to, Cluster: "prod", Identities: key.identities}
	copied, _ := list(t, c)
	if files := must.Get(must.Get(c.Files(t.Context(), copied[0])).All()); len(files) != 2 || string(files[0].Data) != "content of ca.crt" {
		t.Errorf("%d files", len(files))
	}
}

// A copy that fails at any step leaves nothing listed, and nothing in the way of the next one.
func TestAnEncryptedCopyThatFails(t *testing.T) {
	v, key := newVault(t, false), newAgeKey(t)
	o := snapshot.CopyOptions{Recipients: key.recipients}
	for nth := 0; ; nth++ {
		to, puts := newMemory(), 0
		_, err := v.copyWith(t, &faulty{Store: to, put: func(ctx context.Context, key string, r io.Reader) error {
			if puts++; puts > nth {
				return errDown
			}
			return to.Put(ctx, key, r)
		}}, o)
		if err == nil {
			if nth != 5 {
				t.Errorf("it took %d puts", nth)
			}
			return
		}
		if backups, problems := list(t, v.catalog(to)); !errors.Is(err, errDown) || len(backups)+len(problems) != 0 {
			t.Errorf("after %d puts: %v, listed are %q", nth, err, ids(backups))
		}
		if nth == 4 { // the manifest may be there in spite of the error: a prune removes the data
			continue
		}
		must.Get(v.copyWith(t, to, o))
		v.wantEncrypted(t, to, key)
	}
}

// With Object Lock, a failed copy stays in the way, and the next one says for how long.
func TestAnEncryptedCopyThatFailsAndIsLocked(t *testing.T) {
	v, to := newVault(t, false), newMemory()
	o := snapshot.CopyOptions{Recipients: newAgeKey(t).recipients}
	ctx, opened := newCountdown(t, 2) // the manifest, which is not there, and the data
	locked := &faulty{Store: to, open: opened(to), del: func(context.Context, string) error { return storage.ErrLocked }}
	if _, err := v.catalog(v.store).Copy(ctx, v.backups[0], locked, o); !errors.Is(err, context.Canceled) {
		t.Errorf("interrupted: %v", err)
	}
	if _, err := v.copyWith(t, to, o); !errors.Is(err, storage.ErrExist) ||
		!strings.Contains(fail.Hint(err).Text, "For now, copy to another") {
		t.Errorf("%v, hint %q", err, fail.Hint(err))
	}
}

// An interrupt while the copy is read back does not leave it in the way either.
func TestAnEncryptedCopyThatIsInterrupted(t *testing.T) {
	v, key, to := newVault(t, false), newAgeKey(t), newMemory()
	o := snapshot.CopyOptions{Recipients: key.recipients}
	ctx, opened := newCountdown(t, 2) // the manifest, which is not there, and the data
	_, err := v.catalog(v.store).Copy(ctx, v.backups[0], &faulty{Store: to, open: opened(to)}, o)
	if !errors.Is(err, context.Canceled) || len(to.keys()) > 0 {
		t.Errorf("%v, left are %q", err, to.keys())
	}
	must.Get(v.copyWith(t, to, o))
	v.wantEncrypted(t, to, key)
}

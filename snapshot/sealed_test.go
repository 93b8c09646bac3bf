package snapshot_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"sync"
	"testing"

	"golang.org/x/crypto/ssh"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/dbtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/seal"
	"github.com/etcdha/etcdha/storage/storagetest"
)

func TestManifestOfASealedBackup(t *testing.T) {
	key := newAgeKey(t)
	two := new(seal.Recipients)
	must.Do(two.Add(key.recipient))
	must.Do(two.Add(newAgeKey(t).recipient))

	tests := []struct {
		name        string
		options     seal.Options
		object      string
		compression seal.Compression
	}{
		{"by default", seal.Options{}, "db.zst", seal.Zstd},
		{"level 1", seal.Options{Level: 1}, "db.zst", seal.Zstd},
		{"level 19", seal.Options{Compression: seal.Zstd, Level: 19}, "db.zst", seal.Zstd},
		{"as it is", seal.Options{Compression: seal.None}, "db", seal.None},
		{"encrypted", seal.Options{Recipients: key.recipients}, "db.zst.age", seal.Zstd},
		{"encrypted for two", seal.Options{Recipients: two}, "db.zst.age", seal.Zstd},
		{"encrypted and not compressed", seal.Options{Compression: seal.None, Recipients: key.recipients}, "db.age", seal.None},
	}

	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			e := newKubernetes(t)
			s := newSaving(t, newSource(t, e), "store")
			s.options.Seal = test.options
			saved := s.mustSave().Stores[0]

			s.catalog.Identities = key.identities
			backups, _ := list(t, s.catalog)
			b := backups[0]
			data := s.objectOf(b, test.object)

			expect.Equal(t, "compression", b.Compression, test.compression)
			expect.Equal(t, "name of the stored object", b.Stored.Name, test.object)
			expect.Equal(t, "sum of the stored object", b.Stored.Sum, sumOf(data))
			expect.Equal(t, "sum of the db", b.DB, sumOf(dbtest.Unseal(e.Snapshot())))
			if files := filesIn(s.storage); len(files) != 2 {
				t.Errorf("the store holds %q", files)
			}

			switch r := test.options.Recipients; {
			case r == nil && b.Encryption != nil:
				t.Errorf("encryption %+v", b.Encryption)
			case r != nil && (b.Encryption == nil || b.Encryption.Format != "age"):
				t.Errorf("encryption %+v, want age", b.Encryption)
			case r != nil && !slices.Equal(b.Encryption.Recipients, r.Fingerprints()):
				t.Errorf("encryption %+v, want that for %q", b.Encryption, r.Fingerprints())
			case r != nil && !strings.Contains(saved.Check.Detail, "without decrypting"):
				t.Errorf("an object without an identity was opened: %+v", saved.Check)
			case r == nil && saved.Check.Detail != "read back; the decoded data matches the snapshot":
				t.Errorf("check %+v", saved.Check)
			}

			if test.options.Format().Suffix() == "" && !bytes.Equal(data, e.Snapshot()) {
				t.Error("an object without compression and encryption differs from the stream")
			}
			wantFetched(t, s.catalog, b, e.Snapshot())
		})
	}
}

func wantFetched(t testing.TB, c *snapshot.Catalog, b *snapshot.Backup, want []byte) {
	t.Helper()
	var plain bytes.Buffer
	if err := c.Fetch(t.Context(), b, &plain); err != nil || !bytes.Equal(plain.Bytes(), want) {
		t.Errorf("fetched %d bytes, want %d; error %v", plain.Len(), len(want), err)
	}
}

// If the requested sealing is impossible, the save fails before the stream. It never uses another one
// instead.
func TestUnsupportedSealingIsRefusedAtOnce(t *testing.T) {
	for text, options := range map[string]seal.Options{
		"no recipient":                 {Recipients: new(seal.Recipients)},
		"unknown compression":          {Compression: "gzip"},
		"compression level 23 must be": {Level: 23},
	} {
		member := newSource(t, newKubernetes(t))
		s := newSaving(t, member, "file and store")
		s.options.Seal = options
		if err := s.mustFail(text); !errors.Is(err, fail.ErrUsage) || member.snapshots.Load() != 0 {
			t.Errorf("error %v after %d streams", err, member.snapshots.Load())
		}
		s.wantUntouched()
		s.wantEmptyStore()
	}
}

// With an identity, a save decrypts the stored object and verifies its content.
func TestSaveWithAnIdentityVerifiesThePlainBytes(t *testing.T) {
	key := newAgeKey(t)
	s := newSaving(t, newSource(t, newKubernetes(t)), "store")
	s.options.Seal.Recipients, s.catalog.Identities = key.recipients, key.identities
	if check := s.mustSave().Stores[0].Check; check.Detail != "read back; the decoded data matches the snapshot" {
		t.Errorf("check %+v", check)
	}
}

// counting returns a store that counts in n how often objects with a name are opened.
func counting(store storage.Store, name string, n *int) *faulty {
	return &faulty{Store: store, open: func(ctx context.Context, key string) (io.ReadCloser, error) {
		if path.Base(key) == name {
			*n++
		}
		return store.Open(ctx, key)
	}}
}

func TestWithoutAnIdentityTheStoredBytesAreVerified(t *testing.T) {
	v := newVault(t, true)
	store := inMemory(t, v.store)
	key := keyOf(v.backups[0].Manifest, "db.zst.age")
	good := store.objects[key]

	for name, test := range map[string]struct {
		data    []byte
		verdict string
	}{
		"good":    {good, "match"},
		"flipped": {flipped(good, len(good)/2), "mismatch"},
		"cut off": {good[:len(good)-1], "mismatch"},
	} {
		store.objects[key] = test.data
		c := &snapshot.Catalog{Store: store, Cluster: "prod"}
		dir := t.TempDir()

		verification, spool, err := c.VerifyBackup(t.Context(), v.backups[0], dir, newClock().Now)
		if err != nil || spool != nil {
			t.Fatalf("%s: spool %v, error %v", name, spool, err)
		}
		wantChecks(t, verification.Checks, "reports match", "stored bytes "+test.verdict,
			"digest not-asked", "structure not-asked", "records not-asked")
		for _, check := range verification.Checks[2:] {
			if !strings.HasPrefix(check.Detail, "needs an identity: encrypted to SHA256:") {
				t.Errorf("%s: %s says %q", name, check.Name, check.Detail)
			}
		}
		if err := verification.Checks.Err(); errors.Is(err, fail.ErrVerification) != (test.verdict == "mismatch") {
			t.Errorf("%s: error %v", name, err)
		}
	}

	// A store that fails is not a failed check.
	c := &snapshot.Catalog{Store: brokenAt(store, "db.zst.age", errDown), Cluster: "prod"}
	if _, _, err := c.VerifyBackup(t.Context(), v.backups[0], "", newClock().Now); !errors.Is(err, errDown) || kindOf(err) != nil {
		t.Errorf("error %v", err)
	}
}

func TestWithoutTheRightIdentityNothingIsFetched(t *testing.T) {
	v := newVault(t, true)
	b := v.backups[0]
	opened := 0
	c := &snapshot.Catalog{Store: counting(v.store, "db.zst.age", &opened), Cluster: "prod"}

	for i, identities := range []*seal.Identities{nil, newAgeKey(t).identities} {
		name := []string{"none", "another"}[i]
		t.Run(name, func(t *testing.T) {
			c.Identities = identities
			var plain bytes.Buffer
			err := c.Fetch(t.Context(), b, &plain)
			if !errors.Is(err, seal.ErrNoIdentity) {
				t.Fatalf("got the error %v, want %v", err, seal.ErrNoIdentity)
			}
			expect.ErrorIs(t, kindOf(err), nil)
			expect.Equal(t, "bytes fetched", plain.Len(), 0)
			if want := "fetch backup " + b.ID + ": "; !strings.HasPrefix(err.Error(), want) {
				t.Errorf("got the error %q, want the prefix %q", err, want)
			}

			keys, compare, _ := strings.Cut(fail.Hint(err).Text, "\n")
			if keys != "give an identity (private key) whose public key has one of these fingerprints: "+b.Encryption.Recipients[0] ||
				!strings.HasPrefix(compare, "to print the fingerprint of an age key: age-keygen -y FILE ") {
				t.Errorf("%s: hint %q, %q", name, keys, compare)
			}
			if wrong := strings.Contains(err.Error(), "the given identity does not match"); wrong != (identities != nil) {
				t.Errorf("%s: error %v", name, err)
			}
			if identities == nil && opened != 0 {
				t.Errorf("the data was opened %d times without the right identity", opened)
			}
		})
	}

	verified, spool, err := c.VerifyBackup(t.Context(), b, "", newClock().Now)
	if err != nil || spool != nil {
		t.Fatalf("verified with another identity: spool %v, error %v", spool, err)
	}
	wantChecks(t, verified.Checks, "reports match", "stored bytes match", "digest not-asked", "structure not-asked", "records not-asked")
}

// A header with a damaged key looks like one for another recipient. The checksum of the stored bytes shows
// the damage, with any identity.
func TestDamagedHeaderIsNotAMissingIdentity(t *testing.T) {
	v := newVault(t, true)
	store := inMemory(t, v.store)
	key := keyOf(v.backups[0].Manifest, "db.zst.age")
	good := store.objects[key]
	header := bytes.Index(good, []byte("\n---"))
	if header < 0 {
		t.Fatal("the object has no age header")
	}
	for name, identities := range map[string]*seal.Identities{"the right one": v.identities, "another": newAgeKey(t).identities} {
		c := &snapshot.Catalog{Store: store, Cluster: "prod", Identities: identities}
		for at := range header + 60 {
			store.objects[key] = flipped(good, at)
			if err := c.Fetch(t.Context(), v.backups[0], io.Discard); !errors.Is(err, fail.ErrVerification) || errors.Is(err, seal.ErrNoIdentity) {
				t.Errorf("%s, byte %d of the header: error %v", name, at, err)
			}
		}
	}
}

// tapped records everything that is written to a store, including failed writes.
type tapped struct {
	storage.Store
	mu   sync.Mutex
	seen bytes.Buffer
}

func (s *tapped) Put(ctx context.Context, key string, r io.Reader) error {
	return s.Store.Put(ctx, key, io.TeeReader(r, s))
}

func (s *tapped) Write(p []byte) (int, error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.seen.Write(p)
}

// holds reports whether any part of a secret was written.
func (s *tapped) holds(secret string) bool {
	s.mu.Lock()
	defer s.mu.Unlock()
	for ; len(secret) >= 8; secret = secret[8:] {
		if bytes.Contains(s.seen.Bytes(), []byte(secret[:8])) {
			return true
		}
	}
	return false
}

// With encryption, no plain bytes reach the store, even if it fails.
func TestPlainBytesNeverReachAStore(t *testing.T) {
	e := newEtcd(t)
	secret := fmt.Sprintf("%x", rand.NewPCG(1, 2).Uint64()) + strings.Repeat("tOpSeCrEt-vAlUe.", 8)
	e.Put("/registry/secrets/default/token", secret)
	member, key := newSource(t, e), newAgeKey(t)

	save := func(ctx context.Context, t *testing.T, store *tapped, options seal.Options) error {
		s := newSaving(t, member, "store")
		s.options.Catalogs, s.options.SignKey, s.options.Seal = []*snapshot.Catalog{{Store: store, Cluster: "prod"}}, signKey(1), options
		_, err := snapshot.Save(ctx, s.options)
		return err
	}

	everyOperation(t, func(ctx context.Context, t *testing.T, arrange func(storage.Store) *storagetest.Faulty) {
		store := &tapped{Store: arrange(newMemory())}
		_ = save(ctx, t, store, seal.Options{Compression: seal.None, Recipients: key.recipients}) // may fail
		if store.holds(secret) {
			t.Error("plain bytes reached the store")
		}
	})

	open := &tapped{Store: newMemory()}
	if err := save(t.Context(), t, open, seal.Options{Compression: seal.None}); err != nil || !open.holds(secret) {
		t.Errorf("the test does not find the secret without encryption either; error %v", err)
	}
}

// The comments of keys and the names of their owners are private.
func TestManifestHasOnlyFingerprintsOfRecipients(t *testing.T) {
	s := newSaving(t, newSource(t, newKubernetes(t)), "store")
	s.options.Seal.Recipients = new(seal.Recipients)
	public := must.Get(ssh.NewPublicKey(signKey(1).Public()))
	line := strings.TrimSpace(string(ssh.MarshalAuthorizedKey(public)))
	must.Do(s.options.Seal.Recipients.Add(line + " backup@example.com"))
	b := s.mustSave().Stores[0].Backup
	manifest := string(s.objectOf(b, "manifest.json"))
	expect.Contains(t, manifest, `"`+ssh.FingerprintSHA256(public)+`"`)
	expect.Omits(t, manifest, "AAAAC3NzaC1lZDI1NTE5", "example.com")
}

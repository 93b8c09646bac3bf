package snapshot_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"testing"

	"filippo.io/age"
	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/seal"
)

// ranged counts the bytes that are read from parts of objects. It can damage them, or refuse to read any.
type ranged struct {
	storage.Store
	storage.Ranger
	read    int64
	damaged bool
	gone    bool
}

func newRanged(store storage.Store) *ranged {
	return &ranged{Store: store, Ranger: store.(storage.Ranger)}
}

func (r *ranged) ReadRange(ctx context.Context, key string, p []byte, offset int64) error {
	if r.gone {
		return storage.ErrUnavailable
	}
	r.read += int64(len(p))
	err := r.Ranger.ReadRange(ctx, key, p, offset)
	if r.damaged && len(p) > 100<<10 { // a frame
		p[len(p)/2] ^= 1
	}
	return err
}

// records returns the records of a history.
func records(t testing.TB, db *dbfile.File, from int64) (all []string) {
	must.Do(db.ForEachRecord(t.Context(), from, func(r dbfile.Record) error {
		all = append(all, fmt.Sprintf("%d %s %x", r.Main, r.Key, r.Value))
		return nil
	}))
	return all
}

// lockedIdentity returns an identity with a passphrase that nobody types.
func lockedIdentity(t testing.TB) *seal.Identities {
	recipient := must.Get(age.NewScryptRecipient("passphrase"))
	recipient.SetWorkFactor(1)
	var content bytes.Buffer
	must.Do(must.Get(age.Encrypt(&content, recipient)).Close())
	name, ids := filepath.Join(t.TempDir(), "identity"), new(seal.Identities)
	must.Do(os.WriteFile(name, content.Bytes(), 0o600))
	must.Do(ids.AddFile(name, nil))
	return ids
}

// The latest changes in a large backup are read without the rest of it.
func TestOnlyTheHistoryIsRead(t *testing.T) {
	rounds.FullOnly(t)
	e := newEtcd(t)
	random := rand.NewChaCha8([32]byte{1})
	value := make([]byte, 1<<20)
	for i := range 48 {
		_, _ = random.Read(value) // never fails
		e.Put(fmt.Sprintf("/registry/secrets/default/%d", i), string(value))
	}
	e.Compact(e.KV.Rev())
	large := make([]byte, 3<<20) // ends in another frame than it begins
	_, _ = random.Read(large)
	e.Put("/registry/configmaps/default/large", string(large))
	for i := range 100 {
		e.Put(fmt.Sprintf("/registry/configmaps/default/%d", i), "k8s\x00 changed")
	}
	s, key := newSaving(t, newSource(t, e), "store"), newAgeKey(t)
	s.options.Seal.Recipients = key.recipients
	b := s.mustSave().Stores[0].Backup
	store := newRanged(s.catalog.Store)
	c := &snapshot.Catalog{Store: store, Cluster: "prod", Identities: key.identities}
	h := must.Get(c.OpenHistory(t.Context(), b, t.TempDir()))
	store.gone = true
	stream := e.Snapshot()
	whole := must.Get(dbfile.Open(bytes.NewReader(stream), int64(len(stream))))
	if got, want := records(t, h.DB, b.CompactRevision+1), records(t, whole, b.CompactRevision+1); len(want) != 101 {
		t.Errorf("%d records, want %d", len(got), len(want))
	} else if diff := cmp.Diff(want, got); diff != "" {
		t.Errorf("records (-want +got):\n%s", diff)
	}
	if h.Read != store.read || store.read > b.Stored.Size/4 {
		t.Errorf("%d bytes were read of %d, and %d counted", store.read, b.Stored.Size, h.Read)
	}
	must.Do(h.Close())

	store.gone = false
	another := *b.Manifest
	another.Revision++
	swapped := *b
	swapped.Manifest = &another
	_, err := c.OpenHistory(t.Context(), &swapped, t.TempDir())
	if !errors.Is(err, snapshot.ErrWhole) || !errors.Is(err, fail.ErrVerification) {
		t.Errorf("the db of another backup: %v", err)
	}
	store.damaged = true
	if _, err := c.OpenHistory(t.Context(), b, t.TempDir()); !errors.Is(err, snapshot.ErrWhole) || !errors.Is(err, seal.ErrDamaged) {
		t.Errorf("damaged: %v", err)
	}
	store.damaged = false
	c.Identities = newAgeKey(t).identities
	_, openErr := c.OpenHistory(t.Context(), b, t.TempDir())
	if openErr != snapshot.ErrWhole { //nolint:errorlint // without a cause: the next step names it
		t.Errorf("with another identity: %v", openErr)
	}
	c.Identities = lockedIdentity(t)
	if _, err := c.OpenHistory(t.Context(), b, t.TempDir()); err == nil || errors.Is(err, snapshot.ErrWhole) {
		t.Errorf("without its passphrase, which would be asked for again: %v", err)
	}
	store.read = 0
	for reason, c := range map[string]*snapshot.Catalog{
		"a store without ranges": {Store: &metered{Store: s.catalog.Store}, Identities: key.identities},
		"a signature":            {Store: store, Identities: key.identities, VerifyKeys: public(signKey(1))},
	} {
		if _, err := c.OpenHistory(t.Context(), b, t.TempDir()); !errors.Is(err, snapshot.ErrWhole) || store.read > 0 {
			t.Errorf("%s: %v", reason, err)
		}
	}
}

// Of a small backup, no part is read.
func TestPartsOfASmallBackup(t *testing.T) {
	s := newSaving(t, newSource(t, newKubernetes(t)), "store")
	b := s.mustSave().Stores[0].Backup
	store := newRanged(s.catalog.Store)
	_, err := (&snapshot.Catalog{Store: store, Cluster: "prod"}).OpenHistory(t.Context(), b, t.TempDir())
	if !errors.Is(err, snapshot.ErrWhole) || store.read > 0 {
		t.Errorf("%v, and %d bytes were read", err, store.read)
	}
}

// If the latest changes have most of the bytes, their parts are not all read one by one.
func TestPartsOfLargeValues(t *testing.T) {
	rounds.FullOnly(t)
	e := newEtcd(t)
	random, value := rand.NewChaCha8([32]byte{1}), make([]byte, 6<<20)
	_, _ = random.Read(value) // never fails

	for i := range 4 {
		e.Put(fmt.Sprintf("/registry/secrets/default/%d", i), string(value[i<<20:][:1<<20]))
	}
	e.Compact(e.KV.Rev())
	for i := range 4 {
		_, _ = random.Read(value)
		e.Put(fmt.Sprintf("/registry/configmaps/default/%d", i), string(value))
	}
	for i := range 5 { // in the last page, which is read first
		e.Put(fmt.Sprintf("/registry/configmaps/default/small-%d", i), "k8s\x00")
	}

	s := newSaving(t, newSource(t, e), "store")
	b := s.mustSave().Stores[0].Backup
	store := newRanged(s.catalog.Store)

	_, err := (&snapshot.Catalog{Store: store, Cluster: "prod"}).OpenHistory(t.Context(), b, t.TempDir())
	expect.ErrorIs(t, err, snapshot.ErrWhole)
	if store.read < b.Stored.Size/4 || store.read > b.Stored.Size*9/10 {
		t.Errorf("read %d of %d bytes, want 25%% to 90%%", store.read, b.Stored.Size)
	}
}

package snapshot_test

import (
	"bytes"
	"fmt"
	"io"
	"slices"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
)

// tampering is a change to a store, with the expected report.
type tampering struct {
	name    string
	objects map[string][]byte // new content by key; nil removes the object
	backup  int               // the backup that must be reported
	records bool              // only reports or holds change, not the snapshot
}

// Every change to a store is reported, without a panic, and no Get returns wrong content without an error.
func TestTamperingIsNoticed(t *testing.T) {
	for name, sealed := range map[string]bool{"signed and encrypted": true, "in the clear": false} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			v := newVault(t, sealed)
			good := inMemory(t, v.store)
			v.wantNotNoticed(t, good)
			all := v.tamperings(good)
			for i, d := range all {
				if i%rounds.Of(1, 97) != 0 {
					continue
				}
				store := good.clone()
				for key, data := range d.objects {
					if store.objects[key] = data; data == nil {
						delete(store.objects, key)
					}
				}
				v.wantNoticed(t, store, d)
			}
			t.Logf("%d ways to tamper with %d objects", len(all), len(good.objects))
			if len(all) < 3000 {
				t.Error("too few changes were tested")
			}
		})
	}
}

// spread returns every position of small content, and some positions of large content.
func spread(size, most int) []int {
	step := max(1, size/most)
	var at []int
	for i := 0; i < size; i += step {
		at = append(at, i)
	}
	if last := size - 1; at[len(at)-1] != last {
		at = append(at, last)
	}
	return at
}

func (v *vault) tamperings(good *memory) []tampering {
	var all []tampering
	for _, name := range v.names() {
		key := keyOf(v.backups[0].Manifest, name)
		data := good.objects[key]
		add := func(what string, data []byte) {
			all = append(all, tampering{fmt.Sprintf("%s %s", name, what), map[string][]byte{key: data}, 0, isRecord(name)})
		}
		most := 3000
		if name == v.backups[0].Stored.Name {
			most = 400
		}
		for _, at := range spread(len(data), most) {
			add(fmt.Sprintf("with byte %d changed", at), flipped(data, at))
			add(fmt.Sprintf("cut to %d bytes", at), data[:at:at])
		}
		add("with a byte more", append(bytes.Clone(data), '\n'))
		add("with a byte before", append([]byte{'\n'}, data...))
		add("twice", append(bytes.Clone(data), data...))
		if !isRecord(name) { // a removed report cannot be noticed
			add("removed", nil)
		}
	}
	return slices.Concat(all, v.swaps(good))
}

// swaps exchanges two objects with the same name, or two of the same backup.
func (v *vault) swaps(good *memory) []tampering {
	var all []tampering
	swap := func(a, b string, backup int, records bool) {
		all = append(all, tampering{fmt.Sprintf("%s for %s", a, b),
			map[string][]byte{a: good.objects[b], b: good.objects[a]}, backup, records})
	}
	first, second := v.backups[0].Manifest, v.backups[1].Manifest
	names := v.names()
	for i, name := range names {
		for backup := range v.backups {
			swap(keyOf(first, name), keyOf(second, name), backup, isRecord(name))
		}
		for _, other := range names[:i] {
			swap(keyOf(first, name), keyOf(first, other), 0, isRecord(name) && isRecord(other))
		}
	}
	return all
}

func (v *vault) wantNotNoticed(t *testing.T, store storage.Store) {
	t.Helper()
	for _, b := range v.backups {
		if _, said := v.complaint(t, v.catalog(store), b.ID); said != nil {
			t.Fatalf("unchanged store: %v", said)
		}
	}
}

func (v *vault) wantNoticed(t *testing.T, store storage.Store, d tampering) {
	t.Helper()
	c := v.catalog(store)
	if d.records {
		c.Identities = nil // not needed, and decryption is slow
	}
	checks, said := v.complaint(t, c, v.backups[d.backup].ID)
	switch {
	case said == nil:
		t.Errorf("%s: the change is not reported", d.name)
	case d.records && len(checks) == 0:
		t.Errorf("%s: no checks", d.name)
	case d.records && (checks[0].Name != snapshot.RungReports || checks[0].Verdict != snapshot.Mismatch):
		t.Errorf("%s: checks %+v", d.name, checks)
	}
}

// complaint returns the first problem that listing, resolving or verifying reports for a backup. It fails the
// test if a fetch returns wrong content.
func (v *vault) complaint(t *testing.T, c *snapshot.Catalog, id string) (snapshot.Checks, error) {
	t.Helper()
	b, err := c.Resolve(t.Context(), id, nil) // lists, and returns the problem of id
	if err != nil {
		return nil, err
	}

	var plain bytes.Buffer
	if err := c.Fetch(t.Context(), b, &plain); err == nil && !bytes.Equal(plain.Bytes(), v.all[id]) {
		t.Errorf("%s: Get returned %d wrong bytes", id, plain.Len())
	}

	verification, spool, err := c.VerifyBackup(t.Context(), b, "", newClock().Now)
	if err != nil {
		return nil, err
	}
	if spool != nil {
		defer spool.Close()
		if got := must.Get(io.ReadAll(io.NewSectionReader(spool, 0, spool.Size()))); !bytes.Equal(got, v.all[id]) {
			t.Errorf("%s: the spool has %d wrong bytes", id, len(got))
		}
	}
	return verification.Checks, verification.Checks.Err()
}

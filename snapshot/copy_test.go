package snapshot_test

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
)

// copying has a backup with reports and holds in one store, and another store that is empty.
type copying struct {
	*vault
	from, to *memory
	backup   *snapshot.Backup
}

func newCopying(t testing.TB) *copying {
	v := newVault(t, true)
	c := &copying{vault: v, from: inMemory(t, v.store), to: newMemory(), backup: v.backups[0]}
	maps.DeleteFunc(c.from.objects, func(key string, _ []byte) bool { return strings.Contains(key, v.backups[1].ID) })
	return c
}

func (c *copying) key(name string) string { return keyOf(c.backup.Manifest, name) }

// copy copies the backup without any keys.
func (c *copying) copy(t testing.TB, to storage.Store) (snapshot.Copied, error) {
	source := &snapshot.Catalog{Store: c.from, Cluster: "prod"}
	backups, _ := list(t, source)
	return source.Copy(t.Context(), backups[0], to, snapshot.CopyOptions{})
}

// wantSame checks that the target equals the source, byte for byte.
func (c *copying) wantSame(t testing.TB, what string) {
	t.Helper()
	if diff := cmp.Diff(c.from.objects, c.to.objects); diff != "" {
		t.Errorf("%s: objects of the target (-want +got):\n%s", what, diff)
	}
}

func (c *copying) wantNothingListed(t testing.TB, what string) {
	t.Helper()
	if backups, problems := list(t, c.catalog(c.to)); len(backups)+len(problems) != 0 {
		t.Errorf("%s: listed are %q, problems %v", what, ids(backups), problems)
	}
}

func TestACopyIsTheSameByteForByte(t *testing.T) {
	c := newCopying(t)
	if copied, err := c.copy(t, c.to); err != nil || copied != (snapshot.Copied{Data: true, Added: 3}) {
		t.Errorf("%+v, error %v", copied, err)
	}
	c.wantSame(t, "copied")
	if copied, err := c.copy(t, c.to); err != nil || copied != (snapshot.Copied{}) {
		t.Errorf("again: %+v, error %v", copied, err)
	}
	wantWholeVault(t, c.vault, c.to, c.backup.ID)
	// A copy of the copy, to a third store.
	third := newMemory()
	backups, _ := list(t, c.catalog(c.to))
	if _, err := c.catalog(c.to).Copy(t.Context(), backups[0], third, snapshot.CopyOptions{}); err != nil {
		t.Errorf("the copy of the copy has %q, error %v", third.keys(), err)
	} else if diff := cmp.Diff(c.from.objects, third.objects); diff != "" {
		t.Errorf("objects of the copy of the copy (-want +got):\n%s", diff)
	}
}

func TestCopyReportsProgress(t *testing.T) {
	c := newCopying(t)
	var done int64
	source := c.catalog(c.from)
	source.Progress = func(d, total int64) {
		if d < done || total != c.backup.Stored.Size {
			t.Errorf("progress %d of %d after %d", d, total, done)
		}
		done = d
	}
	must.Get(source.Copy(t.Context(), c.backup, c.to, snapshot.CopyOptions{}))
	if done != c.backup.Stored.Size {
		t.Errorf("the last progress was %d of %d", done, c.backup.Stored.Size)
	}
}

// An interrupted copy continues where it stopped, and is listed only at the end.
func TestCopyResumes(t *testing.T) {
	c := newCopying(t)
	for n := range len(c.from.objects) {
		c.to = newMemory()
		var put []string
		stopped := &faulty{Store: c.to, put: func(ctx context.Context, key string, r io.Reader) error {
			if len(put) == n {
				return errDown
			}
			put = append(put, key)
			return c.to.Put(ctx, key, r)
		}}
		what := fmt.Sprintf("stopped after %q", put)
		if _, err := c.copy(t, stopped); !errors.Is(err, errDown) || !strings.HasPrefix(err.Error(), "copy backup "+c.backup.ID+" to memory:: ") {
			t.Errorf("%s: error %v", what, err)
		}
		c.wantNothingListed(t, what)
		if n > 0 && put[0] != c.key("db.zst.age") {
			t.Errorf("%s is put before the data", put[0])
		}
		dataPuts := 0
		counted := &faulty{Store: c.to, put: func(ctx context.Context, key string, r io.Reader) error {
			err := c.to.Put(ctx, key, r)
			if err == nil && key == c.key("db.zst.age") {
				dataPuts++
			}
			return err
		}}
		if copied, err := c.copy(t, counted); err != nil || !copied.Data {
			t.Errorf("%s: got %+v and the error %v, want the data to be copied", what, copied, err)
		}
		if n > 0 {
			expect.Equal(t, what+": repeated puts of the data", dataPuts, 0)
		}
		c.wantSame(t, what)
	}
}

func TestACopyThatIsCancelledLeavesNothingListed(t *testing.T) {
	c := newCopying(t)
	for nth := 1; ; nth++ {
		c.to = newMemory()
		ctx, opened := newCountdown(t, nth)
		source := c.catalog(&faulty{Store: c.from, open: opened(c.from)})
		_, err := source.Copy(ctx, c.backup, obedient{c.to}, snapshot.CopyOptions{})
		if err == nil {
			if nth < 6 {
				t.Errorf("only %d objects were opened", nth-1)
			}
			return
		}
		if !errors.Is(err, context.Canceled) || kindOf(err) != nil {
			t.Errorf("cancelled at %d: error %v", nth, err)
		}
		c.wantNothingListed(t, fmt.Sprintf("cancelled at %d", nth))
		if _, err := c.copy(t, c.to); err != nil {
			t.Errorf("second copy: %v", err)
		}
		c.wantSame(t, "gone on")
	}
}

// obedient does nothing after the end of its context.
type obedient struct{ *memory }

func (o obedient) Put(ctx context.Context, key string, r io.Reader) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	return o.memory.Put(ctx, key, r)
}

func TestAnotherBackupWithTheSameIDIsNotTouched(t *testing.T) {
	c := newCopying(t)
	other := *c.backup.Manifest
	other.DB = sumOf([]byte("other content"))
	c.to.commit(&other)
	before := c.to.clone().objects
	copied, err := c.copy(t, c.to)
	expect.ErrorIs(t, err, fail.ErrVerification)
	expect.Contains(t, err, "another backup with the same id exists")
	expect.Equal(t, "result", copied, snapshot.Copied{})
	if diff := cmp.Diff(before, c.to.objects); diff != "" {
		t.Errorf("objects of the target (-want +got):\n%s", diff)
	}
}

// A save to two stores encrypts the same snapshot twice. A copy between them finds the existing backup, and
// adds only new reports and holds.
func TestCopyToStoreOfTheSameSave(t *testing.T) {
	c := newCopying(t)
	other := *c.backup.Manifest
	other.Encryption, other.Stored = nil, snapshot.StoredObject{Name: "db.zst", Sum: sumOf([]byte("sealed in another way"))}
	c.to.commit(&other)
	c.to.objects[c.key("db.zst")] = []byte("sealed in another way")
	if copied, err := c.copy(t, c.to); err != nil || copied != (snapshot.Copied{Added: 3}) {
		t.Errorf("%+v, error %v", copied, err)
	}
	backups, _ := list(t, &snapshot.Catalog{Store: c.to, Cluster: "prod"})
	if len(backups) != 1 {
		t.Fatalf("got %d backups, want 1: %+v", len(backups), backups)
	}
	expect.Equal(t, "name of the data", backups[0].Stored.Name, "db.zst")
	expect.Equal(t, "the backup is held", backups[0].Held(), true)
	if c.to.objects[c.key("db.zst.age")] != nil || c.to.objects[c.key("manifest.sig")] != nil {
		t.Errorf("the target has %q", c.to.keys())
	}
}

// A second copy adds later holds and reports.
func TestLaterHoldsAndReportsAreCopied(t *testing.T) {
	c := newCopying(t)
	must.Get(c.copy(t, c.to))
	source := c.catalog(c.from)

	step := func(held bool, added int, change func(*snapshot.Backup)) {
		t.Helper()
		backups, _ := list(t, source)
		change(backups[0])
		if copied, err := c.copy(t, c.to); err != nil || copied != (snapshot.Copied{Added: added}) {
			t.Errorf("%+v, error %v", copied, err)
		}
		if there, _ := list(t, c.catalog(c.to)); there[0].Held() != held {
			t.Errorf("held in the target: %t", there[0].Held())
		}
		c.wantSame(t, "gone on")
	}

	step(false, 1, func(b *snapshot.Backup) { must.Do(source.Release(t.Context(), b, snapshot.Hold{Time: later(1)})) })
	step(true, 2, func(b *snapshot.Backup) {
		must.Do(source.Hold(t.Context(), b, snapshot.Hold{Time: later(2)}, bytes.NewReader([]byte{3, 4})))
		must.Do(source.AddReport(t.Context(), b, proven))
	})
	step(true, 0, func(*snapshot.Backup) {})
}

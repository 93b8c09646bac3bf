package restore_test

import (
	"bytes"
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/dbtest"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/restore"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// without selects keys by their text.
func without(keys ...string) restore.Selection {
	return func(context.Context, *dbfile.File, int64) (selected [][]byte, err error) {
		for _, key := range keys {
			selected = append(selected, []byte(key))
		}
		return selected, nil
	}
}

// Keys that are left out are deleted in one transaction after the restored revision. Their values of that time are kept.
func TestLeftOutKeys(t *testing.T) {
	o := options(filepath.Join(t.TempDir(), "data"), oneMember)
	o.Moment, o.Without = atRevision(6), without("/registry/pods/a", "/registry/pods/c")

	result := mustRestore(t, newSnapshot(t), o)
	if result.Report.Revision != 7 || result.Report.TotalKeys != 1 {
		t.Errorf("revision %d, %d keys", result.Report.Revision, result.Report.TotalKeys)
	}

	for name, want := range map[string]string{"a": "two", "c": "first"} {
		if got := must.Get(os.ReadFile(filepath.Join(restore.LeftOut(o.DataDir), "registry/pods", name))); string(got) != want {
			t.Errorf("%s is %q, want %q", name, got, want)
		}
	}

	db := must.Get(os.ReadFile(filepath.Join(o.DataDir, "member/snap/db")))
	var left []string
	must.Do(must.Get(dbfile.Open(bytes.NewReader(db), int64(len(db)))).ForEachLive(t.Context(), func(r dbfile.Record) error {
		left = append(left, string(r.Key))
		return nil
	}))
	if len(left) != 1 || left[0] != "/registry/pods/d" {
		t.Errorf("left are %q", left)
	}
}

// A key is not trusted as the name of a file.
func TestLeftOutKeyMustBeAValidFileName(t *testing.T) {
	root := t.TempDir()
	m := dbtest.New(t)
	const key = "/registry/pods/../../../../../../escaped"
	m.Put(key, "value")
	o := options(filepath.Join(root, "data"), oneMember)
	o.Without = without(key)
	if _, err := restore.Restore(t.Context(), input(m.Snapshot()), o); !errors.Is(err, fail.ErrUsage) {
		t.Errorf("error %v", err)
	}
	if left := names(root); len(left) != 1 {
		t.Errorf("left are %q", left)
	}
}

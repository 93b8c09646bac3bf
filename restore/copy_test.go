package restore_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/restore"
)

// memberOf returns the options of one of three members.
func memberOf(t testing.TB, name, host string) restore.Options {
	o := options(filepath.Join(t.TempDir(), "data"), threeMembers)
	o.Name, o.PeerURLs, o.Token = name, []string{"https://" + host + ":2380"}, "copies"
	raise(&o, 1000)
	return o
}

func TestCopiedMemberEqualsRestoredOne(t *testing.T) {
	good := newSnapshot(t)
	first := memberOf(t, "m1", "10.0.0.1")
	copied, restored := memberOf(t, "m2", "10.0.0.2"), memberOf(t, "m2", "10.0.0.2")
	copied.Token = mustRestore(t, good, first).Token
	if err := restore.CopyMember(t.Context(), first.DataDir, copied); err != nil {
		t.Fatal(err)
	}
	mustRestore(t, good, restored)
	if diff := cmp.Diff(names(restored.DataDir), names(copied.DataDir)); diff != "" {
		t.Errorf("files (-want +got):\n%s", diff)
	}
	wantSameFiles(t, copied, restored)
	wantSameDB(t, copied, restored)
}

func TestFailedCopyLeavesNothing(t *testing.T) {
	first := memberOf(t, "m1", "10.0.0.1")
	mustRestore(t, newSnapshot(t), first)
	ended, end := context.WithCancel(t.Context())
	end()

	for _, test := range []struct {
		name   string
		ctx    context.Context
		from   string
		change func(*restore.Options)
		kind   error
	}{
		{"a caller who gives up", ended, first.DataDir, func(*restore.Options) {}, context.Canceled},
		{"no member to copy", t.Context(), t.TempDir(), func(*restore.Options) {}, os.ErrNotExist},
		{"no token", t.Context(), first.DataDir, func(o *restore.Options) { o.Token = "" }, fail.ErrUsage},
		{"a member of another cluster", t.Context(), first.DataDir, func(o *restore.Options) { o.Name = "m4" }, fail.ErrUsage},
	} {
		t.Run(test.name, func(t *testing.T) {
			o := memberOf(t, "m2", "10.0.0.2")
			test.change(&o)

			if err := restore.CopyMember(test.ctx, test.from, o); !errors.Is(err, test.kind) {
				t.Errorf("error %v, want %v", err, test.kind)
			}
			if _, err := os.Stat(o.DataDir); !errors.Is(err, os.ErrNotExist) {
				t.Errorf("%s is left: %v", o.DataDir, err)
			}
		})
	}
}

package restore_test

import (
	"crypto/sha256"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"syscall"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/internal/testing/must"
)

// files has everything below a directory, by path: mode, owner, inode and content.
type files map[string]string

func tree(root string) files {
	all := make(files)
	must.Do(filepath.WalkDir(root, func(path string, d fs.DirEntry, err error) error {
		must.Do(err)
		fi := must.Get(d.Info())
		st := fi.Sys().(*syscall.Stat_t)
		content := ""
		if fi.Mode().IsRegular() {
			content = fmt.Sprintf("%d bytes, %x", fi.Size(), sha256.Sum256(must.Get(os.ReadFile(path))))
		}
		all[must.Get(filepath.Rel(root, path))] = fmt.Sprintf("%v %d:%d inode %d %s", fi.Mode(), st.Uid, st.Gid, st.Ino, content)
		return nil
	}))
	return all
}

func (f files) names() []string { return slices.Sorted(maps.Keys(f)) }

// names returns the paths below a directory.
func names(root string) []string {
	var all []string
	must.Do(filepath.WalkDir(root, func(path string, _ fs.DirEntry, err error) error {
		all = append(all, must.Get(filepath.Rel(root, path)))
		return err
	}))
	return all
}

// wantTree checks that nothing below root has changed.
func wantTree(t testing.TB, root string, before files) {
	t.Helper()
	after := tree(root)
	if diff := cmp.Diff(before.names(), after.names()); diff != "" {
		t.Errorf("files (-before +after):\n%s", diff)
		return
	}
	for name, was := range before {
		if after[name] != was {
			t.Errorf("%s is now %s, was %s", name, after[name], was)
		}
	}
}

package file_test

import (
	"crypto/rand"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/storagetest"
)

// Without these capabilities, root is locked out of other users' directories, as on NFS with root_squash.
func TestSquashedRoot(t *testing.T) {
	need.Root(t, "test")
	const owner = 4242
	closed := func(t *testing.T, dir string) string {
		if err := errors.Join(os.Mkdir(dir, 0o700), os.Chown(dir, owner, owner)); err != nil {
			t.Fatal(err)
		}
		return dir
	}
	if os.Getenv("SQUASHED") == "" {
		cmd := exec.Command("setpriv", "--bounding-set=-dac_override,-dac_read_search", os.Args[0], "-test.run=^TestSquashedRoot$")
		tmp := t.TempDir()
		if err := errors.Join(os.Chmod(tmp, 0o755), os.Chmod(filepath.Dir(tmp), 0o755)); err != nil {
			t.Fatal(err)
		}
		cmd.Env = append(os.Environ(), "SQUASHED="+tmp)
		if out, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
		return
	}
	share := os.Getenv("SQUASHED") // the parent can remove it
	storagetest.Run(t, func(t *testing.T) storage.Store { return open(t, closed(t, filepath.Join(share, rand.Text()))) })

	// Only the directory of the cluster is closed.
	dir, s := closed(t, filepath.Join(share, "cluster")), open(t, share)
	put(t, s, "cluster/a/b", "secret")
	found := 0
	for _, err := range s.List(t.Context(), "cluster") {
		if _, denied := os.ReadDir(dir); err != nil || denied == nil {
			t.Errorf("the listing: %v; the caller's own access: %v", err, denied)
		}
		found++
	}
	if found != 1 {
		t.Errorf("%d objects", found)
	}
}

package restore

import (
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/need"
)

// FILE gets the salvaged snapshot although a store is lost with the cluster. The error of the store comes at the end.
func TestSalvageWithALostStore_long(t *testing.T) {
	t.Parallel()
	c := e2etest.StartCluster(t, "37", 1)
	c.Fill(t)
	c.Kill()
	data := c.Members[0].DataDir
	for name, store := range map[string]string{
		"a directory that is not mounted": filepath.Join(t.TempDir(), "absent", "backups"),
		"a server that does not answer":   "s3://backups/etcd?path-style=true&retries=1&timeout=1s&endpoint=http://" + e2etest.SilentServer(t),
	} {
		t.Run(name, func(t *testing.T) {
			file := filepath.Join(t.TempDir(), "salvaged.db")
			stdout, stderr, code := e2etest.Etcdha(t, "restore", "salvage", data, "--out", file, "--store", store, e2etest.Plain)
			checkLostStore(t, file, stdout, stderr, code)

			stdout, stderr, code = e2etest.Etcdha(t, "restore", "salvage", data, "--store", store, e2etest.Plain)
			e2etest.ExpectExit(t, code, 12, stderr)
			expect.Equal(t, "stdout without FILE", stdout, "")
			expect.Contains(t, stderr, "store unavailable")
		})
	}
	t.Run("a mount whose server is gone", func(t *testing.T) {
		need.Root(t, "test-long") // only root can open /dev/fuse everywhere
		need.UserNamespaces(t, "test-long")
		// Nobody answers the requests of this file system. With its own mount namespace, nothing has to be unmounted.
		const script = `exec 3<>/dev/fuse && mount -i -t fuse -o fd=3,rootmode=40000,user_id=0,group_id=0 silent "$0" && exec "$@"`
		mount, file := t.TempDir(), filepath.Join(t.TempDir(), "salvaged.db")
		stdout, stderr, code := e2etest.Run(t, "unshare", "--mount", "--map-root-user", "sh", "-c", script, mount,
			e2etest.Tool("etcdha"), "restore", "salvage", data, "--out", file, "--store", mount)
		checkLostStore(t, file, stdout, stderr, code)
		if !strings.Contains(stderr, "cannot read the backups, so the data directories will not be compared with them") {
			t.Errorf("the comparison is not given up:\n%s", stderr)
		}
	})
}

func checkLostStore(t *testing.T, file, stdout, stderr string, code int) {
	t.Helper()
	e2etest.ExpectExit(t, code, 12, stdout+stderr)
	expect.Contains(t, stdout, "Snapshot saved at "+file)
	expect.Contains(t, stderr, "store unavailable")
	e2etest.MustEtcdha(t, "snapshot", "verify", file)
}

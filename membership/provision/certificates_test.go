package provision

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestTheKeyOfTheCAIsFoundInOrdinaryPlaces(t *testing.T) {
	dir := t.TempDir()
	path := func(name string) string { return filepath.Join(dir, name) }
	for _, name := range []string{"etcd/trusted.pem", "etcd/ca.key", "vault/root.pem", "vault/root-key.pem", "home/ca-key.pem"} {
		expect.NoError(t, writeFile(path(name), []byte("content"), 0o600))
	}
	expect.NoError(t, os.Symlink(path("vault/root.pem"), path("link.pem")))
	expect.Contains(t, keysOfCA(path("etcd/trusted.pem"), path("link.pem"), path("home/ca.pem"), ""),
		path("etcd/ca.key"), path("vault/root-key.pem"), path("home/ca-key.pem"))
}

package backup

import (
	"bytes"
	"context"
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

func TestStandardToolsRestoreABackupWithoutFreePages(t *testing.T) {
	t.Parallel()
	restoreWithoutFreePages(t, "37")
}

func TestFreePagesOfOlderVersions_long(t *testing.T) {
	t.Parallel()
	for _, version := range []string{"35", "36"} {
		t.Run("etcd"+version, func(t *testing.T) { restoreWithoutFreePages(t, version) })
	}
}

// deletedValue begins each value that the story deletes.
const deletedValue = "this value was deleted"

// restoreWithoutFreePages deletes two thirds of a db, and takes a backup in each way. age, zstd and etcdutl then restore it.
func restoreWithoutFreePages(t *testing.T, version string) {
	need.Linux(t) // etcdha finds the data directory in /proc
	need.Programs(t, "age", "age-keygen", "openssl", "zstd")
	c, keys := e2etest.StartCluster(t, version, 1), e2etest.NewKeyring(t)
	deleteMostValues(t, c)
	etcdutl := e2etest.Tool("etcd37/etcdutl")

	for _, from := range []string{"host", "stream"} {
		store, dir := t.TempDir(), t.TempDir()
		e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "snapshot", "save", "--store", store, "--from", from, "--encrypt-to", keys.Recipient)...)

		// The hash of etcdutl covers the raft index, which a save from the host raises. So etcdctl saves afterward.
		streamed := filepath.Join(dir, "etcdctl.db")
		e2etest.MustRun(t, e2etest.Tool("etcd"+version+"/etcdctl"), e2etest.With(c.Flags(), "snapshot", "save", streamed)...)
		e2etest.MustRun(t, "zstd", "-1", streamed)
		if !bytes.Contains(e2etest.ReadFile(t, streamed), []byte(deletedValue)) {
			t.Fatal("etcdctl's snapshot has no deleted value")
		}

		object, plain := e2etest.OnlyFile(t, store, "db.zst.age"), filepath.Join(dir, "db")
		e2etest.MustRun(t, "age", "-d", "-i", keys.Identity, "-o", plain+".zst", object)
		e2etest.MustRun(t, "zstd", "-d", plain+".zst")

		if got, limit := e2etest.FileSize(t, object), e2etest.FileSize(t, streamed+".zst")*45/100; got > limit {
			t.Errorf("from %s: the object has %d bytes, want at most %d", from, got, limit)
		}
		if bytes.Contains(e2etest.ReadFile(t, plain), []byte(deletedValue)) {
			t.Errorf("from %s: the backup has a deleted value", from)
		}

		want := e2etest.MustRun(t, etcdutl, "snapshot", "status", streamed)
		if got := e2etest.MustRun(t, etcdutl, "snapshot", "status", plain); got != want {
			t.Errorf("from %s: etcdutl prints %q, want %q", from, got, want)
		}
		e2etest.MustRun(t, etcdutl, "snapshot", "restore", plain, "--data-dir", filepath.Join(dir, "by-etcdutl"))

		client, _ := e2etest.RestoreAndServe(t, filepath.Join(dir, "data"), "restore", "latest", "--store", store, "--identity", keys.Identity)
		if !maps.Equal(e2etest.AllKeys(t, client), e2etest.AllKeys(t, c.Client)) {
			t.Errorf("from %s: the restored keys or values differ from those of the cluster", from)
		}
	}
}

// deleteMostValues writes 24 MiB, deletes two of three values, and compacts the history.
func deleteMostValues(t *testing.T, c *e2etest.Cluster) {
	random := rand.New(rand.NewPCG(1, 0))
	var deleted []string
	for i := range 96 {
		key, value := fmt.Sprintf("/registry/secrets/ns/s-%d", i), e2etest.Noise(random, 256<<10)
		if i%3 > 0 {
			deleted = append(deleted, key)
			value = deletedValue + value
		}
		c.Put(t, key, value)
	}

	for _, key := range deleted {
		_, err := c.Client.Delete(t.Context(), key)
		expect.NoError(t, err)
	}
	e2etest.Compact(t, c.Client, c.Put(t, "/last", "write"))

	// etcd counts the pages of a compaction as free only after further writes have been committed.
	wait.Until(t, "etcd reports the free pages", func(ctx context.Context) error {
		c.Put(t, "/last", "write")
		status, err := c.Client.Status(ctx, c.Members[0].ClientURL)
		if err != nil {
			return err
		}
		return wait.That(status.DbSizeInUse < status.DbSize/2, "%d of %d bytes are in use", status.DbSizeInUse, status.DbSize)
	})
}

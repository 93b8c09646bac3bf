package snapshot_test

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"os"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/internal/testing/etcdtest"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
)

// twins are two copies of the disk of one member. They run in turns, at the same address and on the same host.
type twins struct {
	*testing.T
	cluster *throwaway.Cluster
	catalog *snapshot.Catalog
}

// run starts a disk, creates keys, compacts the history away, and takes a backup.
func (t twins) run(disk, prefix string, keys int) *snapshot.Backup {
	m := t.cluster.Members[0]
	must(os.RemoveAll(m.DataDir))
	must(os.Symlink(disk, m.DataDir))
	must(t.cluster.Start(t.Context()))
	defer t.cluster.Kill()
	client := must1(t.cluster.Config().Dial(m.ClientURL))
	defer client.Close()
	var last *clientv3.PutResponse
	for i := range keys {
		last = wait.Etcd(t, func(ctx context.Context) (*clientv3.PutResponse, error) {
			return client.Put(ctx, fmt.Sprint(prefix, i), "")
		})
	}
	must1(client.Compact(t.Context(), last.Header.Revision, clientv3.WithCompactPhysical()))
	live := must1(snapshot.Connect(t.Context(), t.cluster.Config(), discard))
	defer live.Close()
	return must1(snapshot.Save(t.Context(), snapshot.SaveOptions{
		Member: must1(live.Choose(t.Context(), false)), Catalogs: []*snapshot.Catalog{t.catalog},
		SpoolDir: t.TempDir(), Now: time.Now, Random: rand.Reader, Log: discard,
	})).Stores[0].Backup
}

// Ids, addresses and host are the same, and each copy is ahead of the other's backup. Only their content keeps them apart.
func TestContentKeepsClonesApart(t *testing.T) {
	t.Parallel()
	cluster := etcdtest.Cluster(t, throwaway.Options{Members: 1, Token: "twins", Quota: 64 << 20})
	cluster.Kill()
	both := twins{t, cluster, &snapshot.Catalog{Store: newMemory(), Cluster: "prod"}}
	original, clone := t.TempDir(), t.TempDir()
	both.run(original, "/base/", 5)
	must(os.CopyFS(clone, os.DirFS(original)))
	theirs, ours := both.run(clone, "/staging/", 10), both.run(original, "/prod/", 20)
	if theirs.Cluster.Lineage == ours.Cluster.Lineage || !ours.Trusted() {
		t.Fatalf("the original goes on in %s, the clone in %s: %s", ours.Cluster.Lineage, theirs.Cluster.Lineage, ours.Suspicious)
	}
	if next := both.run(clone, "/staging/later/", 30); next.Cluster != theirs.Cluster || !next.Trusted() {
		t.Errorf("the clone goes on in %s: %s", next.Cluster.Lineage, next.Suspicious)
	}
	if next := both.run(original, "/prod/later/", 1); next.Cluster != ours.Cluster || !next.Trusted() {
		t.Errorf("the original goes on in %s: %s", next.Cluster.Lineage, next.Suspicious)
	}
	_, err := both.catalog.Resolve(t.Context(), snapshot.Latest, nil)
	several, ok := errors.AsType[*snapshot.LineagesError](err)
	if !ok || len(several.Newest) != 2 {
		t.Fatalf("latest does not ask: %v", err)
	}
	if !several.Newest[1].IsRivalOf(several.Newest[0]) {
		t.Error("a restore of one twin would offer the other as its newer state")
	}
	silent := *both.catalog
	silent.Store = silentBelow{silent.Store, "prod/" + theirs.Cluster.Lineage}
	if b, err := silent.Resolve(t.Context(), snapshot.Latest, nil); !errors.Is(err, storage.ErrUnavailable) {
		t.Errorf("a failure of the store hides a lineage: %v, %v", b, err)
	}
}

// silentBelow lists the objects below a prefix, and fails to return them.
type silentBelow struct {
	storage.Store
	prefix string
}

func (s silentBelow) Open(ctx context.Context, key string) (io.ReadCloser, error) {
	if strings.HasPrefix(key, s.prefix) {
		return nil, storage.ErrUnavailable
	}
	return s.Store.Open(ctx, key)
}

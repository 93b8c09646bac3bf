package salvage

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/backoff"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/restore"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// serve restores a result, and lets etcd of the cluster's version count its keys.
func (c *trial) serve(file string, report *dbfile.Report) error {
	ctx, cancel := context.WithTimeout(c.t.Context(), wait.Patience)
	defer cancel()
	data, err := os.ReadFile(file)
	expect.NoError(c.t, err)

	dir := filepath.Join(filepath.Dir(file), "restored")
	defer func() { expect.NoError(c.t, os.RemoveAll(dir)) }()
	const peer = "http://127.0.0.1:0"
	o := restore.Options{Name: "m", DataDir: dir, InitialCluster: "m=" + peer, PeerURLs: []string{peer}, NoSync: true, KeepRevision: true}
	if _, err := restore.Restore(ctx, restore.FileInput(bytes.NewReader(data), int64(len(data))), o); err != nil {
		return err
	}

	endpoint := c.endpoints[0]
	etcd := exec.CommandContext(ctx, e2etest.Tool("etcd"+c.version+"/etcd"), "--name=m", "--data-dir="+dir, "--listen-peer-urls="+peer,
		"--listen-client-urls="+endpoint, "--advertise-client-urls="+endpoint, "--heartbeat-interval=5",
		"--election-timeout=25", "--log-level=error", "--unsafe-no-fsync")
	logged := make(chan []byte)
	go func() {
		out, _ := etcd.CombinedOutput()
		cancel()
		logged <- out
	}()

	keys, err := countKeys(ctx, endpoint)
	cancel()
	log := <-logged
	return wait.That(err == nil && keys == report.TotalKeys, "etcd serves %d of %d keys: %v\n%s", keys, report.TotalKeys, err, log)
}

func countKeys(ctx context.Context, endpoint string) (int64, error) {
	const pause = 20 * time.Millisecond
	often := grpc.WithConnectParams(grpc.ConnectParams{
		Backoff:           backoff.Config{BaseDelay: pause, MaxDelay: pause, Multiplier: 1},
		MinConnectTimeout: wait.Patience,
	})
	client, err := clientv3.New(clientv3.Config{Endpoints: []string{endpoint}, Logger: zap.NewNop(), DialOptions: []grpc.DialOption{often}})
	if err != nil {
		return 0, err
	}
	defer client.Close()
	found, err := client.Get(ctx, "", clientv3.WithFromKey(), clientv3.WithCountOnly())
	if err != nil {
		return 0, err
	}
	return found.Count, nil
}

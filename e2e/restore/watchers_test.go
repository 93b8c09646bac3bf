package restore

import (
	"context"
	"errors"
	"os/exec"
	"path/filepath"
	"testing"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// A client keeps watching while its etcd is restored to an earlier revision.
func TestRunningWatchers(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	g := startGateway(t)
	file := filepath.Join(t.TempDir(), "backup.db")
	g.put("saved")
	e2etest.MustEtcdha(t, "snapshot", "save", file, "--endpoints", g.address)

	ctx, cancel := context.WithTimeout(t.Context(), 3*wait.Patience)
	defer cancel()
	g.put("lost")
	watch := g.client.Watch(ctx, "route", clientv3.WithRev(g.put("seen")))
	<-watch

	// If the revisions are kept, the watcher misses two writes without an error, and then goes on.
	g.restore(file, "--bump-revision=0")
	g.put("missed")
	g.put("missed")
	g.put("seen again")
	if r := <-watch; len(r.Events) == 0 || string(r.Events[0].Kv.Value) != "seen again" {
		t.Fatalf("after a restore that keeps the revisions, the watcher got %v, %v", r.Events, r.Err())
	}

	// By default, it learns that it has to read again.
	g.restore(file)
	if r := <-watch; !errors.Is(r.Err(), rpctypes.ErrCompacted) {
		t.Fatalf("after a plain restore, the watcher got %v, %v", r.Events, r.Err())
	}
}

// gateway is an etcd without Kubernetes, which keeps its address and its client when it is restored.
type gateway struct {
	t             *testing.T
	address, peer string
	etcd          *exec.Cmd
	client        *clientv3.Client
}

func startGateway(t *testing.T) *gateway {
	g := &gateway{t: t, address: "http://" + e2etest.FreeAddress(t), peer: "http://" + e2etest.FreeAddress(t)}
	g.client = e2etest.Connect(t, g.address)
	g.start(t.TempDir())
	return g
}

func (g *gateway) memberFlags(dataDir string) []string {
	return []string{"--data-dir=" + dataDir, "--name=m1", "--initial-cluster=m1=" + g.peer, "--initial-advertise-peer-urls=" + g.peer}
}

func (g *gateway) start(dataDir string) {
	g.etcd = e2etest.StartEtcd(g.t, dataDir, append(g.memberFlags(dataDir),
		"--listen-peer-urls="+g.peer, "--listen-client-urls="+g.address, "--advertise-client-urls="+g.address))
	e2etest.UntilItServes(g.t, g.client)
}

// restore replaces the member by one that is restored from a file.
func (g *gateway) restore(file string, flags ...string) {
	_ = g.etcd.Process.Kill()
	_ = g.etcd.Wait()

	dataDir := g.t.TempDir()
	e2etest.MustEtcdha(g.t, append(e2etest.With([]string{"restore", file}, flags...), g.memberFlags(dataDir)...)...)
	g.start(dataDir)
}

func (g *gateway) put(value string) (revision int64) {
	r, err := g.client.Put(g.t.Context(), "route", value)
	if err != nil {
		g.t.Fatal(err)
	}
	return r.Header.Revision
}

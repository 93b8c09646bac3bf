package restore

import (
	"context"
	"errors"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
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

	// By default, the watcher misses two writes without an error, and then goes on.
	warning := g.restore(file)
	g.put("missed")
	g.put("missed")
	g.put("seen again")
	if r := <-watch; len(r.Events) == 0 || string(r.Events[0].Kv.Value) != "seen again" {
		t.Fatalf("after a plain restore, the watcher got %v, %v", r.Events, r.Err())
	}

	// With the flags that the restore has named, it learns that it has to read again.
	flags := regexp.MustCompile(`--bump-revision \d+ --mark-compacted`).FindString(warning)
	if flags == "" {
		t.Fatalf("the restore names no flags:\n%s", warning)
	}
	if said := g.restore(file, strings.Fields(flags)...); strings.Contains(said, "miss writes") {
		t.Errorf("a raised revision has a warning:\n%s", said)
	}
	if r := <-watch; !errors.Is(r.Err(), rpctypes.ErrCompacted) {
		t.Fatalf("after a restore with %s, the watcher got %v, %v", flags, r.Events, r.Err())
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

// restore replaces the member by one that is restored from a file, and returns the warnings of the restore.
func (g *gateway) restore(file string, flags ...string) string {
	_ = g.etcd.Process.Kill()
	_ = g.etcd.Wait()

	dataDir := g.t.TempDir()
	_, stderr, code := e2etest.Etcdha(g.t, append(e2etest.With([]string{"restore", file}, flags...), g.memberFlags(dataDir)...)...)
	if code != 0 {
		g.t.Fatalf("exit code %d\n%s", code, stderr)
	}

	g.start(dataDir)
	return stderr
}

func (g *gateway) put(value string) (revision int64) {
	r, err := g.client.Put(g.t.Context(), "route", value)
	if err != nil {
		g.t.Fatal(err)
	}
	return r.Header.Revision
}

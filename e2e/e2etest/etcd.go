package e2etest

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// StartWithoutTLS starts the members of a cluster without TLS, for etcd's proxy: it refuses client
// certificates with a common name.
func StartWithoutTLS(t *testing.T, n int) (members []*exec.Cmd, endpoints []string) {
	t.Helper()
	var initial []string
	var flags [][]string
	for _, name := range []string{"m1", "m2", "m3"}[:n] {
		peer, client := "http://"+FreeAddress(t), "http://"+FreeAddress(t)
		initial, endpoints = append(initial, name+"="+peer), append(endpoints, client)
		flags = append(flags, []string{
			"--name=" + name, "--listen-peer-urls=" + peer, "--initial-advertise-peer-urls=" + peer,
			"--listen-client-urls=" + client, "--advertise-client-urls=" + client,
		})
	}

	for _, own := range flags {
		members = append(members, StartEtcd(t, t.TempDir(), With(own, "--initial-cluster="+strings.Join(initial, ","))))
	}
	for _, endpoint := range endpoints {
		UntilHealthy(t, endpoint)
	}
	return members, endpoints
}

// StartProxy starts etcd's own proxy in front of members, and returns its address.
func StartProxy(t *testing.T, members []string, flags ...string) string {
	t.Helper()
	address := FreeAddress(t)
	StartEtcd(t, t.TempDir(),
		With([]string{"grpc-proxy", "start", "--endpoints=" + strings.Join(members, ","), "--listen-addr=" + address}, flags...))
	UntilHealthy(t, "http://"+address)
	return "http://" + address
}

// UntilHealthy waits until etcdctl reports an endpoint without TLS as healthy.
func UntilHealthy(t *testing.T, endpoint string) {
	t.Helper()
	wait.Until(t, endpoint+" is healthy", func(context.Context) error {
		return TryRun(t, Tool("etcd37/etcdctl"), "endpoint", "health", "--endpoints="+endpoint)
	})
}

// FreeAddress returns an address on loopback that is reserved until the test ends.
func FreeAddress(t *testing.T) string {
	t.Helper()
	ports, release, err := throwaway.FreePorts(1)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(release)
	return fmt.Sprintf("127.0.0.1:%d", ports[0])
}

// PrintedFlags returns the flags that a restore has printed for one member.
func PrintedFlags(t *testing.T, out, name string) []string {
	t.Helper()
	_, block, found := strings.Cut(out, "--name="+name+" \\\n")
	if !found {
		t.Fatalf("no flags for %s:\n%s", name, out)
	}
	block, _, _ = strings.Cut(block, "\n\n")
	flags := []string{"--name=" + name}
	for line := range strings.Lines(block) {
		flags = append(flags, strings.TrimSuffix(strings.TrimSpace(line), " \\"))
	}
	return flags
}

// oneThread saves CPU time. Dozens of members share the cores, and each idle Go thread spins in search of work.
const oneThread = "GOMAXPROCS=1"

// EtcdCommand returns the command line that runs an etcd binary as a member of a throwaway cluster.
func EtcdCommand(program string) []string { return []string{"env", oneThread, "GOGC=" + GOGC, program} }

// StartEtcd starts etcd 3.7 in a directory. It is killed at the end of the test.
func StartEtcd(t *testing.T, dir string, args []string) *exec.Cmd {
	t.Helper()
	return StartEtcdOf(t, "etcd37", dir, args)
}

// StartEtcdOf starts a member of an older release.
func StartEtcdOf(t *testing.T, version, dir string, args []string) *exec.Cmd {
	t.Helper()
	cmd := exec.Command(need.Built(t, version+"/etcd"), args...)
	cmd.Dir, cmd.Env = dir, append(cmd.Environ(), oneThread)
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = cmd.Process.Kill()
		_ = cmd.Wait()
	})
	return cmd
}

// HashAt returns a member's HashKV of a revision.
func HashAt(t *testing.T, client *clientv3.Client, rev int64) *pb.HashKVResponse {
	t.Helper()
	hash, err := pb.NewMaintenanceClient(client.ActiveConnection()).HashKV(t.Context(), &pb.HashKVRequest{Revision: rev})
	if err != nil {
		t.Fatalf("HashKV of revision %d: %v", rev, err)
	}
	return hash
}

// KeysIn returns the live keys of a snapshot.
func KeysIn(t *testing.T, file string) map[string]bool {
	t.Helper()
	f, err := os.Open(file)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()

	fi, err := f.Stat()
	if err != nil {
		t.Fatal(err)
	}
	db, err := dbfile.Open(f, fi.Size())
	if err != nil {
		t.Fatal(err)
	}

	keys := make(map[string]bool)
	if err := db.ForEachLive(t.Context(), func(r dbfile.Record) error {
		keys[string(r.Key)] = true
		return nil
	}); err != nil {
		t.Fatal(err)
	}
	return keys
}

// Connect returns a client of members without TLS, until the test ends. It logs nothing: every attempt before a member
// listens would be a line among the failures.
func Connect(t *testing.T, endpoints ...string) *clientv3.Client {
	t.Helper()
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints, Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	return client
}

// UntilItServes waits until a member that starts answers a linearizable read.
func UntilItServes(t *testing.T, client *clientv3.Client) {
	t.Helper()
	wait.Until(t, "the member serves", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		_, err := client.Get(ctx, "x")
		return err
	})
}

// RestoreAndServe restores a single member into a data directory, starts its etcd, and returns a client and what the restore printed.
// Unless the arguments have a bump, it keeps the revisions, so that a test can compare the history with that of the original.
func RestoreAndServe(t *testing.T, dataDir string, restore ...string) (client *clientv3.Client, out string) {
	t.Helper()
	if !strings.Contains(strings.Join(restore, " "), "--bump-revision") {
		restore = With(restore, "--bump-revision=0")
	}

	peer, address := "http://"+FreeAddress(t), "http://"+FreeAddress(t)
	stdout, stderr, code := Etcdha(t,
		With(restore, "--data-dir", dataDir, "--name=m1", "--initial-cluster=m1="+peer, "--initial-advertise-peer-urls="+peer)...)
	if code != 0 {
		t.Fatalf("%s: exit %d\n%s", restore, code, stderr)
	}
	StartEtcd(t, t.TempDir(), append(PrintedFlags(t, stdout, "m1"), "--listen-client-urls="+address, "--advertise-client-urls="+address))
	client = Connect(t, address)
	UntilItServes(t, client)
	return client, stdout + stderr
}

// AllKeys returns the keys of a cluster with their values.
func AllKeys(t *testing.T, client *clientv3.Client) map[string]string {
	t.Helper()
	out, err := client.Get(t.Context(), "", clientv3.WithFromKey())
	if err != nil {
		t.Fatal(err)
	}
	all := make(map[string]string)
	for _, kv := range out.Kvs {
		all[string(kv.Key)] = string(kv.Value)
	}
	return all
}

// SilentServer accepts connections and never answers.
func SilentServer(t *testing.T) (address string) {
	t.Helper()
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = l.Close() })
	go func() {
		for {
			conn, err := l.Accept()
			if err != nil {
				return
			}
			defer conn.Close()
		}
	}()
	return l.Addr().String()
}

package e2e

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	clientv3 "go.etcd.io/etcd/client/v3"
	"go.uber.org/zap"

	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/internal/throwaway"
	"github.com/etcdha/etcdha/storage/azblob/azblobtest"
	"github.com/etcdha/etcdha/storage/s3/s3test"
)

// bin is the directory in which make builds etcdha and the tools.
var bin string

// versions are the supported releases of etcd.
var versions = []string{"35", "36", "37"}

func TestMain(m *testing.M) {
	var err error
	if bin, err = filepath.Abs("../bin"); err == nil {
		_, err = os.Stat(filepath.Join(bin, "etcdha"))
	}
	if err != nil {
		fmt.Fprintf(os.Stderr, "e2e: %v\nhint: make test builds what these tests run\n", err)
		os.Exit(2) //nolint:forbidigo // a test binary's own exit
	}
	for _, name := range os.Environ() {
		if key, _, _ := strings.Cut(name, "="); strings.HasPrefix(key, "ETCD") {
			_ = os.Unsetenv(key) // the variables of the caller must not affect the tests
		}
	}
	s3test.Setenv()
	azblobtest.Setenv()
	m.Run()
}

// tool returns the path of a built binary, such as "etcd37/etcdctl".
func tool(name string) string {
	name = filepath.Join(bin, name)
	_, _ = os.Stat(name) // so that go test runs the tests again if the binary has changed
	return name
}

// cluster is a real etcd cluster for one test.
type cluster struct {
	*throwaway.Cluster
	version string
	client  *clientv3.Client
}

// ampleQuota is a quota in bytes that no test reaches.
const ampleQuota = 8 << 30

// startCluster starts members of an etcd release, which are stopped at the end of the test.
func startCluster(t *testing.T, version string, members int) *cluster {
	t.Helper()
	return startClusterWithQuota(t, version, members, ampleQuota)
}

func startClusterWithQuota(t *testing.T, version string, members int, quota int64) *cluster {
	t.Helper()
	c, err := newCluster(t.Context(), t.TempDir(), version, members, quota)
	if c != nil {
		t.Cleanup(func() { _ = c.Close() })
	}
	if err != nil {
		t.Fatal(err)
	}
	return c
}

func newCluster(ctx context.Context, dir, version string, members int, quota int64) (*cluster, error) {
	tc, err := throwaway.New(throwaway.Options{
		Parent: dir, Members: members, Command: []string{tool("etcd" + version + "/etcd")},
		Token: "e2e-" + filepath.Base(dir), Quota: quota, Now: time.Now,
	})
	if err != nil {
		return nil, err
	}
	c := &cluster{Cluster: tc, version: version}
	ctx, cancel := context.WithTimeout(ctx, wait.Patience)
	defer cancel()
	if err := tc.Start(ctx); err != nil {
		return c, err
	}
	config := tc.Config()
	c.client, err = config.Dial(config.Endpoints[0])
	return c, err
}

// Close closes the client, stops the members and removes their data.
func (c *cluster) Close() error {
	if c.client != nil {
		_ = c.client.Close()
	}
	return c.Cluster.Close()
}

// flags returns the flags with which etcdha and etcdctl connect to the cluster.
func (c *cluster) flags() []string {
	config := c.Config()
	return []string{
		"--endpoints=" + strings.Join(config.Endpoints, ","),
		"--cacert=" + config.CACert, "--cert=" + config.Cert, "--key=" + config.Key,
	}
}

// connect returns a client of members without TLS, until the test ends. It logs nothing: every attempt before a member
// listens would be a line among the failures.
func connect(t *testing.T, endpoints ...string) *clientv3.Client {
	t.Helper()
	client, err := clientv3.New(clientv3.Config{Endpoints: endpoints, Logger: zap.NewNop()})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = client.Close() })
	return client
}

// etcdha runs the binary, and returns its output and exit code.
func etcdha(t *testing.T, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	return run(t, tool("etcdha"), args...)
}

func run(t *testing.T, name string, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	cmd := exec.CommandContext(t.Context(), name, args...)
	var out, errs strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil && cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return out.String(), errs.String(), cmd.ProcessState.ExitCode()
}

// must runs a command, which has to succeed.
func must(t *testing.T, name string, args ...string) string {
	t.Helper()
	stdout, stderr, code := run(t, name, args...)
	if code != 0 {
		t.Fatalf("%s %s: exit %d\n%s%s", filepath.Base(name), strings.Join(args, " "), code, stdout, stderr)
	}
	return stdout
}

// mustEtcdha runs the binary, which has to succeed.
func mustEtcdha(t *testing.T, args ...string) string {
	t.Helper()
	return must(t, tool("etcdha"), args...)
}

// attempt runs a command. If that fails, the error has its exit code and its output.
func attempt(t *testing.T, name string, args ...string) error {
	t.Helper()
	stdout, stderr, code := run(t, name, args...)
	return wait.That(code == 0, "%s %s: exit %d\n%s%s", filepath.Base(name), strings.Join(args, " "), code, stdout, stderr)
}

// untilItServes waits until a member that starts answers a linearizable read.
func untilItServes(t *testing.T, client *clientv3.Client) {
	t.Helper()
	wait.Until(t, "the member serves", func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, time.Second)
		defer cancel()
		_, err := client.Get(ctx, "x")
		return err
	})
}

func with(args []string, more ...string) []string {
	return append(append([]string{}, args...), more...)
}

// silentServer accepts connections and never answers.
func silentServer(t *testing.T) (address string) {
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

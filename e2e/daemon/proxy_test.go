package daemon

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

const proxiedYAML = `
stores:
  disk: {url: %q}
defaults:
  stores: [disk]
  tls: {insecureTransport: true}
  jobs: {snapshot: {schedule: "@every 2s"}, health: {schedule: "@every 1s"}}
clusters:
- {name: proxied, endpoints: [%s]}
- {name: direct, endpoints: [%s]}
`

// The endpoint of one cluster is etcd's grpc-proxy, whose replies lack fields that members always send. This
// does not affect the backups of the other cluster.
func TestProxyAffectsOnlyItsCluster(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	_, members := e2etest.StartWithoutTLS(t, 1)
	proxy := e2etest.StartProxy(t, members)
	store := filepath.Join(t.TempDir(), "backups")
	if err := os.Mkdir(store, 0o700); err != nil {
		t.Fatal(err)
	}
	config := fmt.Sprintf(proxiedYAML, store, proxy, members[0])
	file := filepath.Join(t.TempDir(), "etcdha.yaml")
	e2etest.WriteFile(t, file, config)

	stdout, stderr, code := e2etest.Etcdha(t, "daemon", "check", "--config="+file)
	if code != 0 && code != 10 {
		t.Errorf("exit code %d, want 0 or 10:\n%s%s", code, stdout, stderr)
	}
	expect.Contains(t, stdout, "cluster proxied", "1 of 1 healthy")

	d := e2etest.StartDaemon(t, "cp-1", config, e2etest.BriefLease...)
	wait.Until(t, "the other cluster has three backups", func(ctx context.Context) error {
		made, _ := filepath.Glob(filepath.Join(store, "direct", "*", "snapshots", "*"))
		if len(made) < 3 {
			return fmt.Errorf("the backups are %q", made)
		}
		return d.Saying("cluster=proxied")(ctx)
	})
	d.AskToEnd()
	d.UntilEnded()
}

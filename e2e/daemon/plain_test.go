package daemon

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/snapshot"
)

// The configuration of an earlier release has a directory and a bucket, but no keys.
func TestABucketWithoutKeysFailsAlone(t *testing.T) {
	t.Parallel()
	cluster, server, dir := e2etest.StartCluster(t, "37", 1), e2etest.StartS3(t), t.TempDir()
	server.MakeBucket(t, "backups")

	var hasAlerted atomic.Bool
	webhook := httptest.NewServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) {
		if body, _ := io.ReadAll(r.Body); strings.Contains(string(body), "store far: refusing") {
			hasAlerted.Store(true)
		}
	}))
	defer webhook.Close()

	config := fmt.Sprintf(`{stores: {near: {url: %q}, far: {url: %q}}, webhooks: [{name: w, url: %q}],
  clusters: [{name: default, endpoints: %s, tls: %s, stores: [far, near], capture: true, jobs: {snapshot: {schedule: "@every 2s"}}}]}`,
		dir, server.URL("backups", "etcd"), webhook.URL, cluster.EndpointList(), cluster.TLSKeys())
	file := filepath.Join(t.TempDir(), "config.yaml")
	e2etest.WriteFile(t, file, config)

	for _, mode := range []string{"--offline", "--offline=false"} {
		stdout, stderr, code := e2etest.Etcdha(t, "daemon", "check", "--config", file, mode)
		e2etest.ExpectExit(t, code, 10, stderr)
		expect.Contains(t, stdout, "store far: refusing")
		expect.Contains(t, stderr, string(snapshot.NewKeyCommand))
	}

	e2etest.StartDaemon(t, "a", config, e2etest.BriefLease...)
	wait.Until(t, "the daemon alerts, and goes on saving to the directory", func(context.Context) error {
		saved := len(e2etest.BackupIDs(t, dir))
		return wait.That(hasAlerted.Load() && saved >= 3, "alert: %t, backups: %d", hasAlerted.Load(), saved)
	})
	for _, object := range server.Objects(t, "backups") {
		if !strings.Contains(*object.Key, "/jobs/") {
			t.Errorf("the bucket has %s", *object.Key)
		}
	}
}

package daemon

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

const ownDirectoryYAML = `{stores: {s: {url: %q}}, clusters: [{name: prod, endpoints: [%q], local: %[2]q,
  tls: {insecureTransport: true}, stores: [s], capture: true, jobs: {snapshot: {schedule: "@yearly"}, verify: {schedule: "@every 5s"}}}]}`

// Each daemon has a directory of its own. status beside the standby follows the active daemon, also when a backup is damaged.
func TestStatusWithADirectoryOnEachHost_long(t *testing.T) {
	t.Parallel()
	_, endpoints := e2etest.StartWithoutTLS(t, 3)
	store := t.TempDir()
	active := e2etest.StartDaemon(t, "a", fmt.Sprintf(ownDirectoryYAML, store, endpoints[0]), e2etest.BriefLease...)
	wait.Until(t, "the first daemon captures", active.Saying("msg=capturing"))

	config := fmt.Sprintf(ownDirectoryYAML, t.TempDir(), endpoints[1])
	file := filepath.Join(t.TempDir(), "etcdha.yaml")
	e2etest.WriteFile(t, file, config)
	e2etest.StartDaemon(t, "b", config, e2etest.BriefLease...)

	awaitStatus := func(wantCode int, text string) {
		t.Helper()
		expect.NoError(t, wait.For(t.Context(), 3*time.Minute, func(context.Context) error {
			stdout, stderr, code := e2etest.Etcdha(t, "status", "--config", file)
			return wait.That(code == wantCode && strings.Contains(stdout, text), "exit code %d: %s%s", code, stdout, stderr)
		}))
	}
	awaitStatus(0, "has the newest backups in its own directory")

	objects, err := filepath.Glob(filepath.Join(store, "prod/*/snapshots/*/db.zst"))
	expect.NoError(t, err)
	if len(objects) == 0 {
		t.Fatalf("%s has no backup to damage", store)
	}
	for _, name := range objects {
		expect.NoError(t, os.Truncate(name, 100))
	}
	awaitStatus(13, "verify failed")
}

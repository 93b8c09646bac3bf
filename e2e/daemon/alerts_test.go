package daemon

import (
	"context"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// A dead member is one alert and one end, although the daemon is restarted in between.
func TestOneAlertAndOneEnd_long(t *testing.T) {
	t.Parallel()
	members, endpoints := e2etest.StartWithoutTLS(t, 3)
	hook, store := &posted{}, t.TempDir()
	webhook := httptest.NewServer(hook)
	defer webhook.Close()
	config := fmt.Sprintf(`{webhooks: [{name: a, url: "%s/hunter2"}], stores: {s: {url: %q}},
  clusters: [{name: prod, endpoints: [%q], tls: {insecureTransport: true}, stores: [s], jobs: {health: {schedule: "@every 2s"}}}]}`,
		webhook.URL, store, endpoints[0])
	e2etest.MustEtcdha(t, "--endpoints", endpoints[0], "snapshot", "save", "--cluster=prod", "--store", store)

	untilStored := func(text string) {
		t.Helper()
		wait.Until(t, "the record has "+text, func(context.Context) error {
			var newest []byte
			if names, _ := filepath.Glob(filepath.Join(store, "prod/jobs/alerts/2*.json")); len(names) > 0 {
				newest, _ = os.ReadFile(names[len(names)-1])
			}
			return wait.That(strings.Contains(string(newest), text) && strings.Contains(string(newest), `"delivered": true`), "%s", newest)
		})
	}

	if err := members[2].Process.Kill(); err != nil {
		t.Fatal(err)
	}
	first := e2etest.StartDaemon(t, "cp1", config, e2etest.BriefLease...)
	untilStored("prod: etcd member m3 is down")
	first.AskToEnd()
	first.UntilEnded()

	second := e2etest.StartDaemon(t, "cp1", config, e2etest.With(e2etest.BriefLease, "--log-level=debug")...)
	wait.Until(t, "the job has failed again", second.Saying("job=health", "m3 is down"))
	e2etest.StartEtcd(t, members[2].Dir, members[2].Args[1:])
	untilStored("prod: etcd member m3 is back")

	hook.mu.Lock()
	defer hook.mu.Unlock()
	if len(hook.events) < 2 {
		t.Fatalf("got the events %q, want at least 2", hook.events)
	}
	if !strings.HasSuffix(hook.events[0], "(seen on cp1)") {
		t.Errorf("got the events %q, want the first one seen on cp1", hook.events)
	}
	if !strings.HasPrefix(hook.events[1], "recovery: ") {
		t.Errorf("got the events %q, want a recovery as the second one", hook.events)
	}
}

package daemon

import (
	"context"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

const monitoredYAML = `
webhooks: [{name: alerts, url: "%s/api/v2/alerts", template: alertmanager}]
stores: {local: {url: %q}}
clusters:
- name: production
  endpoints: %s
  tls: %s
  stores: [local]
  jobs:
    snapshot: {schedule: "@hourly", deadline: 5m}
    verify: {schedule: "@daily", pingUrl: %q}
`

// Without Prometheus: a real Alertmanager has an alert while a job fails, and a dead man's switch hears only of successes.
func TestAlertmanagerAndPings_long(t *testing.T) {
	t.Parallel()
	c, dir := e2etest.StartCluster(t, "37", 1), t.TempDir()
	alertmanager, alerts := startAlertmanager(t, e2etest.FreeAddress(t))
	var pings atomic.Int64
	monitor := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { pings.Add(1) }))
	defer monitor.Close()
	file, store := filepath.Join(dir, "etcdha.yaml"), t.TempDir()
	e2etest.WriteFile(t, file, fmt.Sprintf(monitoredYAML, alertmanager, store, c.EndpointList(), c.TLSKeys(), monitor.URL))
	once := func(job string, code int, wantPings int64) {
		t.Helper()
		stdout, stderr, got := e2etest.Etcdha(t, "daemon", "--config="+file, "--leader-elect=false", "--once="+job)
		if got != code || pings.Load() != wantPings {
			t.Fatalf("%s: exit %d, %d pings\n%s%s", job, got, pings.Load(), stdout, stderr)
		}
	}
	once("snapshot", 0, 0)
	once("verify", 0, 1)

	backups, err := filepath.Glob(filepath.Join(store, "production", "*", "snapshots", "*", "db.zst"))
	if err != nil || len(backups) != 1 {
		t.Fatalf("backups: %q %v", backups, err)
	}
	if err := e2etest.FlipByte(backups[0], -100); err != nil {
		t.Fatal(err)
	}
	once("verify", 10, 1)
	failed := alerts()
	if len(failed) != 1 {
		t.Fatalf("got the alerts %v, want one", failed)
	}
	expect.Equal(t, "subject", failed[0].Labels["subject"], "verify")
	if got, want := failed[0].Annotations["summary"], "production: verify failed: "; !strings.HasPrefix(got, want) {
		t.Errorf("got the summary %q, want the prefix %q", got, want)
	}

	if err := os.RemoveAll(filepath.Dir(backups[0])); err != nil {
		t.Fatal(err)
	}
	once("snapshot", 0, 1)
	once("verify", 0, 2)
	wait.Until(t, "the alert has ended", func(context.Context) error {
		active := alerts()
		return wait.That(len(active) == 0, "active alerts: %v", active)
	})
}

// A danger that no job reports reaches Alertmanager, comes again after its restart, and ends.
func TestADangerOutlastsAlertmanager_long(t *testing.T) {
	t.Parallel()
	members, endpoints := e2etest.StartWithoutTLS(t, 1) // the short-lived certificates of a test cluster are a danger, too
	etcd, store, address := members[0], t.TempDir(), e2etest.FreeAddress(t)
	config := fmt.Sprintf(`{webhooks: [{name: a, url: "http://%s/api/v2/alerts", template: alertmanager}], stores: {s: {url: %q}},
  clusters: [{name: production, endpoints: [%q], tls: {insecureTransport: true}, stores: [s], jobs: {verify: {schedule: "@yearly"}}}]}`,
		address, store, endpoints[0])
	e2etest.MustEtcdha(t, "--endpoints", endpoints[0], "snapshot", "save", "--cluster=production", "--store", store)

	if err := etcd.Process.Kill(); err != nil {
		t.Fatal(err)
	}
	e2etest.StartDaemon(t, "cp-1", config, "--leader-elect=false")

	untilDanger := func(t *testing.T, alerts func() []alert, want bool) {
		wait.Until(t, fmt.Sprint("the danger is an alert: ", want), func(context.Context) error {
			active := alerts()
			return wait.That(slices.ContainsFunc(active, func(a alert) bool { return a.Labels["subject"] == "danger" }) == want,
				"active alerts: %v", active)
		})
	}

	t.Run("before the restart", func(t *testing.T) {
		_, alerts := startAlertmanager(t, address)
		untilDanger(t, alerts, true)
	})

	_, alerts := startAlertmanager(t, address)
	untilDanger(t, alerts, true)
	e2etest.StartEtcd(t, etcd.Dir, etcd.Args[1:])
	untilDanger(t, alerts, false)
}

type alert struct{ Labels, Annotations map[string]string }

// startAlertmanager returns its URL, and a function that lists its active alerts.
func startAlertmanager(t *testing.T, address string) (url string, alerts func() []alert) {
	t.Helper()
	need.Installed(t, "test-long", "prometheus-alertmanager")
	dir := t.TempDir()
	e2etest.WriteFile(t, filepath.Join(dir, "config.yaml"), "{route: {receiver: none}, receivers: [{name: none}]}")

	cmd := exec.CommandContext(t.Context(), "prometheus-alertmanager", "--config.file="+filepath.Join(dir, "config.yaml"),
		"--storage.path="+dir, "--web.listen-address="+address, "--cluster.listen-address=")
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = cmd.Wait() }) // the context of the test has ended it

	url = "http://" + address
	alerts = func() (all []alert) {
		wait.Until(t, "Alertmanager answers", func(context.Context) error {
			answer, err := http.Get(url + "/api/v2/alerts")
			if err != nil {
				return err
			}
			defer answer.Body.Close()
			return json.NewDecoder(answer.Body).Decode(&all)
		})
		return all
	}

	alerts() // waits for its start
	return url, alerts
}

package command

import (
	"os"
	"path/filepath"
	"regexp"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/cronjobs"
	"github.com/etcdha/etcdha/cronjobs/daemon"
	"github.com/etcdha/etcdha/cronjobs/election"
	"github.com/etcdha/etcdha/cronjobs/jobs"
)

// systemd and kubelet give the daemon the same time to end, and at least as much as it needs. A daemon that
// is killed before keeps its locks until the leases expire, and loses records.
func TestGracePeriodCoversDaemonShutdown(t *testing.T) {
	const (
		record = 10 * time.Second // to write one, recordTimeout in package cronjobs
		spare  = election.DefaultLeaseDuration - election.DefaultRenewDeadline
		margin = 10 * time.Second // a host under load

		// In this order: runs end, records are written, the lock is released, the entry on the attendance
		// list is removed, events are sent.
		takes = cronjobs.DefaultGrace + jobs.Tidying + record + 2*spare + daemon.LastWords
	)
	file := filepath.Join(t.TempDir(), "etcdha.yaml")
	write(t, file, configWithSecrets)
	daemonSet, _, err := printedManifest(t, "daemon", "manifest", "--config", file, "--image", "registry.example/etcdha")
	if err != nil {
		t.Fatal(err)
	}
	cronJob, _, err := printedManifest(t, "cronjob", "manifest", "--config", file, "--image", "registry.example/etcdha")
	if err != nil {
		t.Fatal(err)
	}
	const kubelet = `\n *terminationGracePeriodSeconds: (\d+)\n`
	unit := waits(t, read(t, "../../../deploy/systemd/etcdha.service"), `\nTimeoutStopSec=(\d+)s\n`)
	for where, got := range map[string]time.Duration{
		"the DaemonSet": waits(t, daemonSet, kubelet), "the CronJob": waits(t, cronJob, kubelet),
	} {
		if got != unit {
			t.Errorf("%s waits for %s, and the service for %s", where, got, unit)
		}
	}
	if unit < takes+margin {
		t.Errorf("a daemon may take %s to end, and is killed after %s", takes, unit)
	}
}

// waits returns the number of seconds that matches pattern in text.
func waits(t *testing.T, text, pattern string) time.Duration {
	t.Helper()
	m := regexp.MustCompile(pattern).FindStringSubmatch(text)
	if m == nil {
		t.Fatalf("%s not found in\n%s", pattern, text)
	}
	n, err := strconv.Atoi(m[1])
	if err != nil {
		t.Fatal(err)
	}
	return time.Duration(n) * time.Second
}

func read(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(name)
	if err != nil {
		t.Fatal(err)
	}
	return string(data)
}

func write(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

// A SIGHUP before the daemon handles the signal ends it. systemd counts that as a clean exit, and has to
// restart the service.
func TestServiceRestarts(t *testing.T) {
	unit := read(t, "../../../deploy/systemd/etcdha.service")
	if !regexp.MustCompile(`(?m)^Restart=always$`).MatchString(unit) || strings.Contains(unit, "RestartPrevent") {
		t.Error("the unit does not restart after every exit")
	}
}

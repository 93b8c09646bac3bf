package guides

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

const daemonGuideConfig = `stores: {local: {url: %q}}
clusters:
- name: production
  endpoints: [%s]
  local: %s
  tls: {insecureTransport: true}
  stores: [local]
  rehearsal: {members: 1}
  jobs:
    snapshot: {schedule: "0 * * * *"}
    verify: {schedule: "0 3 * * *"}
    rehearse: {schedule: "30 4 * * *"}
`

func TestDaemonGuide(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	members, endpoints := e2etest.StartWithoutTLS(t, 3) // the short-lived certificates of a test cluster would be a danger
	s := newShell(t, "docs/daemon.md")
	store := filepath.Join(s.dir, "backups")
	s.prepare("mkdir -m 700 backups")
	config := fmt.Sprintf(daemonGuideConfig, store, strings.Join(endpoints, ", "), endpoints[0])
	e2etest.WriteFile(t, filepath.Join(s.dir, "etcdha.yaml"), config)
	s.replace("/var/backups/etcd", store)
	s.replace("--once", "--leader-elect=false --instance=cp1 --once") // saves the wait for a lease

	s.repeats("etcdha daemon check")
	s.repeats("etcdha status")

	if err := members[2].Process.Kill(); err != nil {
		t.Fatal(err)
	}
	status := s.advance("etcdha status")
	wait.Until(t, "the warning about m3", func(context.Context) error {
		_, err := s.try(status, 13)
		return err
	})
}

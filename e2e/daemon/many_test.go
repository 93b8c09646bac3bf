package daemon

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// manyClusters is the number of clusters in one file. All of them are the same etcd with different names.
const manyClusters = 100

// many has two daemons with the same file.
type many struct {
	*e2etest.Cluster
	store   string
	sockets string
}

func (m *many) socket(name string) string { return filepath.Join(m.sockets, name) }

func (m *many) daemon(t *testing.T, name string) *e2etest.Process {
	t.Helper()
	var config strings.Builder
	fmt.Fprintf(&config, `
server: {listen: "unix://%s"}
concurrency: 8
stores:
  disk: {url: %q}
defaults:
  tls: %s
  stores: [disk]
  keep: {last: 5}
  jobs:
    snapshot: {schedule: "@yearly"}
clusters:
`, m.socket(name), m.store, m.TLSKeys())
	for i := range manyClusters {
		fmt.Fprintf(&config, "- {name: c%03d, endpoints: %s}\n", i, m.EndpointList())
	}

	return e2etest.StartDaemon(t, name, config.String(), // longer times, because all of them use one member
		"--leader-elect-lease-duration=30s", "--leader-elect-renew-deadline=20s", "--leader-elect-retry-period=4s")
}

// active returns the clusters whose jobs an instance runs.
func (m *many) active(t *testing.T, name string) (clusters []string) {
	t.Helper()
	for line := range strings.Lines(e2etest.GetFromSocket(t, m.socket(name), "/metrics")) {
		if rest, ok := strings.CutPrefix(line, `etcdha_cluster_active{cluster="`); ok && strings.HasSuffix(rest, "\"} 1\n") {
			clusters = append(clusters, strings.TrimSuffix(rest, "\"} 1\n"))
		}
	}
	return clusters
}

// A hundred clusters spread over two instances, and each is backed up once. When one instance is killed,
// the other takes over its clusters.
func TestAHundredClusters_long(t *testing.T) {
	t.Parallel()
	m := &many{Cluster: e2etest.StartCluster(t, "37", 1), store: filepath.Join(t.TempDir(), "backups"), sockets: e2etest.ShortDir(t)}
	m.Fill(t)
	if err := os.Mkdir(m.store, 0o700); err != nil {
		t.Fatal(err)
	}
	a, b := m.daemon(t, "a"), m.daemon(t, "b")
	for _, d := range []*e2etest.Process{a, b} {
		after(t, d.Name+" answers", d.Saying("the daemon has started"))
	}
	after(t, "each cluster has a backup", func(context.Context) error {
		n := len(m.manifests(t))
		return wait.That(n >= manyClusters, "%d backups of %d clusters", n, manyClusters)
	})
	after(t, "the clusters are spread", func(context.Context) error {
		ofA, ofB := len(m.active(t, "a")), len(m.active(t, "b"))
		return wait.That(ofA+ofB == manyClusters && min(ofA, ofB) > manyClusters/4, "%d of %d clusters on a, %d on b", ofA, manyClusters, ofB)
	})
	t.Logf("%d clusters on a, %d on b", len(m.active(t, "a")), len(m.active(t, "b")))
	a.Kill()
	after(t, "b has all clusters", func(context.Context) error {
		n := len(m.active(t, "b"))
		return wait.That(n == manyClusters, "%d of %d clusters on b", n, manyClusters)
	})
	b.AskToEnd()
	b.UntilEnded()

	of := make(map[string]int)
	for _, file := range m.manifests(t) {
		name, _, _ := strings.Cut(strings.TrimPrefix(file, m.store+"/"), "/")
		of[name]++
	}
	for i := range manyClusters {
		if name := fmt.Sprintf("c%03d", i); of[name] != 1 {
			t.Errorf("%s has %d backups within six hours", name, of[name])
		}
	}
	for _, d := range []*e2etest.Process{a, b} {
		for _, word := range []string{"another instance also ran this scheduled job", "panic", "a job has failed", "has the same name"} {
			if d.Says(word) {
				t.Errorf("%s has logged %s", d.Name, word)
			}
		}
	}
}

func (m *many) manifests(t *testing.T) []string {
	t.Helper()
	all, err := filepath.Glob(filepath.Join(m.store, "*/*/snapshots/*/manifest.json"))
	if err != nil {
		t.Fatal(err)
	}
	return all
}

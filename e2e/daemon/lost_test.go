package daemon

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	clientv3 "go.etcd.io/etcd/client/v3"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

const lostYAML = `
server: {listen: "unix://%s"}
stores:
  disk: {url: %q}
clusters:
- name: production
  endpoints: %s
  tls: %s
  stores: [disk]
  keep: {last: 1}
  jobs:
    snapshot: {schedule: "@every 5s"}
    prune: {schedule: "@every 10s"}
`

// An etcd loses its disk, and bootstraps an empty cluster with the same ids. The daemon says so within a minute, and backs that up.
// latest is still the last good backup. After its restore, and when an empty cluster was accepted, nothing is wrong any more.
func TestDiskLostWithDaemon_long(t *testing.T) {
	t.Parallel()
	c := e2etest.StartCluster(t, "37", 1)
	c.Fill(t)
	store, socket := filepath.Join(t.TempDir(), "backups"), filepath.Join(e2etest.ShortDir(t), "s")
	if err := os.Mkdir(store, 0o700); err != nil {
		t.Fatal(err)
	}
	d := e2etest.StartDaemon(t, "cp-1", fmt.Sprintf(lostYAML, socket, store, c.EndpointList(), c.TLSKeys()), e2etest.BriefLease...)
	wait.Until(t, "the daemon answers", d.Saying("the daemon has started"))
	shows := func(lost int) func(context.Context) error {
		return func(context.Context) error {
			return e2etest.HasMetric(e2etest.GetFromSocket(t, socket, "/metrics"),
				fmt.Sprintf(`etcdha_cluster_data_lost{cluster="production"} %d`, lost))
		}
	}
	in := []string{"--store=" + store, "--cluster=production"}
	list := func() string { return e2etest.MustEtcdha(t, e2etest.With([]string{"snapshot", "list"}, in...)...) }
	after(t, "there is a backup, and the daemon has seen it", func(context.Context) error {
		return e2etest.HasMetric(e2etest.GetFromSocket(t, socket, "/metrics"), `etcdha_backup_revision{`)
	})

	pods := countPods(t, c)
	loseDisk(t, c, nil)
	after(t, "the daemon reports the loss", shows(1))
	wait.Until(t, "it names the member, once it has its lock again",
		d.Saying("level=ERROR", "the cluster has lost its data", "members="+c.Members[0].Name))
	page := e2etest.GetFromSocket(t, socket, "/")
	if !strings.Contains(page, "the cluster has lost its data: "+c.Members[0].Name+" has revision") {
		t.Errorf("the page does not show it:\n%s", page)
	}
	wait.Until(t, "the empty cluster is backed up", func(context.Context) error {
		out := list()
		return wait.That(strings.Contains(out, "(suspicious)"), "the list is\n%s", out)
	})

	loseDisk(t, c, func(dir string) {
		e2etest.MustEtcdha(t, e2etest.With([]string{
			"restore", "latest", "--kubernetes", "--apiserver-stopped", "--data-dir=" + dir, "--name=" + c.Members[0].Name,
			"--initial-cluster=" + c.InitialCluster(), "--initial-advertise-peer-urls=" + c.Members[0].PeerURL,
		}, in...)...)
	})
	if got := countPods(t, c); got != pods || got == 0 {
		t.Errorf("restored were %d of %d pods", got, pods)
	}
	after(t, "the daemon sees the restored data", shows(0))
	wait.Until(t, "the restored cluster is backed up", func(context.Context) error {
		lines := strings.Split(strings.TrimSpace(list()), "\n")
		last := lines[len(lines)-1]
		return wait.That(regexp.MustCompile(`-r\d{10,}-`).MatchString(last), "the list ends with %q", last)
	})

	loseDisk(t, c, nil)
	after(t, "the daemon reports another loss", shows(1))
	wait.Until(t, "a suspicious backup is accepted", func(context.Context) error {
		out := list()
		_, rest, found := strings.Cut(out, "etcdha snapshot accept ")
		if found {
			e2etest.MustEtcdha(t, e2etest.With([]string{"snapshot", "accept", strings.Fields(rest)[0]}, in...)...)
		}
		return wait.That(found, "the list is\n%s", out)
	})
	after(t, "the daemon takes the new cluster for right", shows(0))
}

func countPods(t *testing.T, c *e2etest.Cluster) int64 {
	t.Helper()
	r, err := c.Client.Get(t.Context(), "/registry/pods/", clientv3.WithPrefix(), clientv3.WithCountOnly())
	if err != nil {
		t.Fatal(err)
	}
	return r.Count
}

// loseDisk stops the only member, removes its data, and starts it again with its old flags.
func loseDisk(t *testing.T, c *e2etest.Cluster, restore func(dir string)) {
	t.Helper()
	m := c.Members[0]
	c.KillMember(m)
	if err := os.RemoveAll(m.DataDir); err != nil {
		t.Fatal(err)
	}
	if restore != nil {
		restore(m.DataDir)
	}
	if err := c.StartMember(m); err != nil {
		t.Fatal(err)
	}
	wait.Until(t, "the member answers", func(ctx context.Context) error {
		_, err := c.Client.Get(ctx, "x")
		return err
	})
}

package guides

import (
	"context"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// A script has saved files with etcdctl, also to the bucket. They stay usable after etcdha has taken over.
func TestSwitchFromAScript(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	need.Linux(t)

	_, endpoints := e2etest.StartWithoutTLS(t, 1) // the short-lived certificates of a test cluster would be a danger
	server := e2etest.StartS3(t)
	server.MakeBucket(t, "backups")
	webhook := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {}))
	t.Cleanup(webhook.Close)

	n := &node{shell: newShellWithoutExamples(t)}
	n.replace("/etc/etcdha", filepath.Join(n.dir, "etc"))
	n.replace("init --hosts cp2,cp3", "init")
	n.replace("etcdctl ", e2etest.Tool("etcd37/etcdctl")+" ")
	n.prepare("export ETCDCTL_ENDPOINTS=" + endpoints[0] + " " + credentialsOf(e2etest.AddS3User(t, server)))
	recipe := blocks(t, "docs/other-tools.md", "Switch from a script around etcdctl",
		"s3://BUCKET/etcd?region=REGION", server.URL("backups", "etcd").String(), "WEBHOOK", webhook.URL,
		"DIR", "old", "FILE", "old/monday.db", "NAMESPACE", "shop")

	n.setShipping("standard")
	n.prepare(`mkdir old && etcdctl snapshot save old/monday.db && gzip <old/monday.db >old/tuesday.db.gz &&
head -c 10000 old/monday.db >old/wednesday.db`)
	e2etest.Upload(t, server, "backups", "etcd/monday.db", filepath.Join(n.dir, "old/monday.db"))

	printed, code := n.run(recipe[0])
	expect.Equal(t, "the exit code for a file that is cut off", code, 10)
	expect.Contains(t, printed, "old/wednesday.db")
	n.prepare("rm old/wednesday.db")
	expect.Contains(t, n.prepare(recipe[0]), "old/monday.db", "old/tuesday.db.gz")

	n.setShipping("free")
	n.prepare("export ETCDHA_CONFIG=/etc/etcdha/config.yaml")
	n.prepare(recipe[1])
	n.isSafeWithADaemon()

	n.pruneToTheNewest()
	expect.Equal(t, "the number of backups", len(n.backups()), 1)
	e2etest.Download(t, server, "backups", "etcd", filepath.Join(n.dir, "bucket"))
	n.prepare("cmp old/monday.db bucket/monday.db")

	expect.Contains(t, n.prepare(recipe[2]), "Restored and compared", "shipping: standard")
}

// setShipping writes a ConfigMap as kube-apiserver would.
func (n *node) setShipping(value string) {
	n.t.Helper()
	n.prepare(`etcdctl put /registry/configmaps/shop/prices '{"apiVersion": "v1", "kind": "ConfigMap",
"metadata": {"name": "prices", "namespace": "shop"}, "data": {"shipping": "` + value + `"}}'`)
}

// isSafeWithADaemon runs a daemon in place of the service, until the verdict is "safe".
func (n *node) isSafeWithADaemon() {
	n.t.Helper()
	n.prepare("sed -i '/^server:/d' /etc/etcdha/config.yaml") // its port may be in use
	daemon := e2etest.StartProcess(n.t, n.command(context.Background(), "exec etcdha daemon "+strings.Join(e2etest.BriefLease, " ")))
	defer daemon.Kill()

	wait.Until(n.t, "the cluster is safe", func(context.Context) error {
		printed, code := n.run("etcdha status")
		return wait.That(code == 0 && strings.Contains(printed, "  safe "), "%s\n%s", printed, daemon.LastLines())
	})
}

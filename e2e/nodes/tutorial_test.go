//go:build linux

package nodes

import (
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/wait"
)

// TestTutorial runs the lines of docs/tutorial.md. Then kubeadm renews a certificate, and a node without the package joins.
func TestTutorial(t *testing.T) {
	t.Parallel()
	c := newCluster(t, 1)
	cp1, outside := c.node("cp1"), c.boot("w1")
	filled := strings.NewReplacer("=KEY", "="+siteWriter, "=SECRET", "="+siteWriterSecret, "s3://BUCKET/etcd?region=REGION", startSiteStore(outside), "WEBHOOK", startWebhook(outside))
	var lines []string
	for _, heading := range []string{"1. Install", "2. Set up", "3. Start the service", "4. Lose something", "5. Get it back"} {
		lines = append(lines, blocks(t, "tutorial.md", heading)...)
	}
	if all := strings.FieldsFunc(strings.Join(lines, "\n"), func(r rune) bool { return r == '\n' }); len(all) > 10 {
		t.Errorf("the tutorial has %d lines", len(all))
	}
	install, setUp, guard, start := lines[0], filled.Replace(lines[1]), lines[2], strings.Replace(lines[3], "cp2,cp3", "cp1", 1)
	status, lose, find, getBack := lines[4], lines[5], lines[6], lines[7]

	cp1.buildPackage()
	cp1.must(install)
	printed := cp1.must(setUp)
	c.logf("%s", printed)
	outside.must("grep 'this is a test of etcdha' events")
	cp1.must(guard)
	c.consistsOf(cp1) // the load balancer has to notice that the apiserver is back
	cp1.must(start)
	c.until("the cluster is safe", func() error { return cp1.run(status).err() })
	cp1.must(lose)
	var deleted []string
	c.until("the deletion is in the store", func() error {
		r := cp1.run(find)
		deleted = regexp.MustCompile(`(\d+) +deleted`).FindStringSubmatch(r.stdout)
		return wait.That(deleted != nil, "%s%s", r.stdout, r.stderr)
	})
	cp1.must(strings.Replace(getBack, "REVISION", deleted[1], 1))
	cp1.must("kubectl get configmap greeting -o yaml | grep 'text: hello'")

	const expiry = `curl -sk https://127.0.0.1:2391/metrics | grep '^etcdha_certificate.*"client"'`
	before := cp1.must(expiry)
	cp1.must("kubeadm certs renew etcd-healthcheck-client")
	c.join(c.boot("cp2"), cp1)
	c.until("the service has the renewed certificate", func() error { return wait.That(cp1.must(expiry) != before, "%s", before) })
	cp1.must(strings.Replace(regexp.MustCompile(`etcdha init --hosts .*`).FindString(printed), "NODE", "cp2", 1))
	cp1.must("systemctl stop etcdha")
	c.until("the other node takes over", func() error { return c.node("cp2").run("journalctl -u etcdha | grep msg=capturing").err() })
	cp1.must("etcdha recover --dry-run | grep 'If all disks were lost now'")
}

// buildPackage makes a deb of the binary of the lab, and the files and scripts of a release. e2e/install tests goreleaser's own.
func (n *node) buildPackage() {
	for from, to := range map[string]string{
		"etcdha.service": "usr/lib/systemd/system/etcdha.service", "config.yaml": "etc/etcdha/config.yaml", "preinstall.sh": "DEBIAN/preinst", "postinstall.sh": "DEBIAN/postinst",
	} {
		content, err := os.ReadFile(filepath.Join(tree, "deploy/systemd", from))
		check(n.t, err)
		n.write("deb/"+to, string(content))
	}
	n.write("deb/DEBIAN/control", "Package: etcdha\nVersion: 0\nArchitecture: all\nMaintainer: etcdha\nDescription: etcdha\n")
	n.must(`install -D "$(type -P etcdha)" deb/usr/bin/etcdha; chmod -R 755 deb/DEBIAN; dpkg-deb -Znone --build deb etcdha_0.deb`)
}

// startWebhook returns the URL of a server that appends its requests to the file events.
func startWebhook(n *node) string {
	n.start(`systemd-socket-activate --listen=7071 --accept --inetd sh -c 'timeout 2 cat >>/root/events; printf "HTTP/1.0 200 OK\r\n\r\n"'`)
	return "http://" + n.address + ":7071/"
}

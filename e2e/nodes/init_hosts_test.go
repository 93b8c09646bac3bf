//go:build linux

package nodes

import (
	"fmt"
	"regexp"
	"strings"
	"testing"
)

// init sets up three hosts of etcd, and carries changes to them by the lines of keys.md.
func TestInitOnSeveralHosts(t *testing.T) {
	t.Parallel()
	c := newLab(t)
	cp1, cp2, cp3, outside := c.boot("cp1"), c.boot("cp2"), c.boot("cp3"), c.boot("w1")
	startPlainEtcd(cp1, cp2, cp3)
	startPlainEtcd(outside)
	cp3.must("rm /usr/bin/etcdha /usr/local/bin/etcdha")
	initBehindProxy(cp1, outside)

	cp1.prints("etcdha init --hosts w9,cp1,w1,cp2,root@cp3:22", 11,
		"passed on this host at", "/usr/local/bin/etcdha is installed",
		"w1: on the host being set up, the etcd endpoints lead to another cluster", "etcdha init --hosts w9,w1")
	outside.must("test ! -e /etc/etcdha")
	for _, n := range []*node{cp1, cp2, cp3} {
		n.must(`systemctl is-enabled etcdha && systemctl is-active etcdha && test -z "$(find /etc/etcdha -perm /077)"`)
	}

	// init ends with the guard as long as one of its hosts lacks it.
	cp1.must("etcdha member guard --yes")
	find(t, `next  etcdha member guard\n\z`, cp1.must("etcdha init --hosts cp2"))

	cp1.must("rm etcdha-recovery-key.txt")
	cp1.prints(blocks(t, "keys.md", "Rotate the credentials of a store")[0], 10, "as the service")
	cp1.must("for f in /etc/etcdha/secrets/etcdha/*Key; do ssh cp2 cat $f >$f; done") // it has kept the right ones

	cp3.must("systemctl stop etcdha etcd")
	cp1.prints(strings.ReplaceAll(blocks(t, "keys.md", "Replace the recovery key")[0], "cp2,cp3", "cp2"), 0, "warning: cp3")
	cp1.must("etcdctl put /last 2")
	cp1.prints("etcdha member remove cp3", 0, "If 192.0.2.3 is leaving", "rm -rf /etc/etcdha")

	cp1.eventually(siteShell + "etcdha snapshot extract now --config /dev/null --store $(cat store) --identity etcdha-recovery-key.txt" +
		" --prefix / | grep /last")
	cp2.must("etcdha daemon --once verify --leader-elect=false")

	cp2.must(`printf '[Service]\nInaccessiblePaths=/etc/etcdha/secrets\n' >/etc/systemd/system/etcdha.service.d/own.conf`)
	cp1.prints("echo '# edited' >>/etc/etcdha/config.yaml; etcdha init --hosts cp2", 1, "cp2: as the service",
		"rolled back to its previous content")
	cp2.must("! grep -r -e edited -e 'Proof of' /etc/etcdha /run/systemd/system")
	cp2.must("echo '# edited later' >>/etc/etcdha/config.yaml")
	cp1.prints("etcdha init --hosts cp2", 11, "cp2: that host has newer files", "touch /etc/etcdha/config.yaml")
	cp1.prints("etcdha member add cp4 --peer-urls http://192.0.2.4:2380", 0, "etcdha init --hosts 192.0.2.4")

	cp3.must(removalSteps(t).files) // init has copied the binary to this host
	cp3.hasNoEtcdha()
}

const siteShell = "export AWS_ACCESS_KEY_ID=" + siteWriter + " AWS_SECRET_ACCESS_KEY=" + siteWriterSecret + "; "

// initBehindProxy has a webhook that only the proxy of the shell reaches. The hint gives that proxy to the service.
func initBehindProxy(n, outside *node) {
	n.write("store", startSiteStore(outside))
	shell := siteShell + "export no_proxy=192.0.2.0/24 http_proxy=" + startWebhook(outside) + "; "
	r := n.run(shell + "etcdha init --store $(cat store) --webhook http://w1:1/")
	cure := regexp.MustCompile(`\(umask .*`).FindString(r.stderr)
	if cure == "" {
		n.t.Fatalf("init does not name the proxy: %+v", r)
	}
	n.must(shell + cure)
	n.prints("etcdha init", 0, "accepted a test event", "warn  guard", "etcdha init --hosts 192.0.2.2,192.0.2.3")
}

// startPlainEtcd starts a cluster without TLS as units.
func startPlainEtcd(members ...*node) {
	for _, n := range members {
		n.write("/etc/systemd/system/etcd.service", fmt.Sprintf(`[Service]
ExecStart=/usr/local/bin/etcd --name=%s --data-dir=/var/lib/etcd --initial-cluster=%s --election-timeout=3000 \
  --listen-client-urls=http://127.0.0.1:2379,http://%[3]s:2379 --advertise-client-urls=http://%[3]s:2379 \
  --listen-peer-urls=http://%[3]s:2380 --initial-advertise-peer-urls=http://%[3]s:2380
Restart=always
[Install]
WantedBy=multi-user.target
`, n.name, strings.ReplaceAll(initialCluster(members), "https:", "http:"), n.address))
		n.must("systemctl enable --now etcd")
	}
	members[0].eventually("etcdctl put /key value")
}

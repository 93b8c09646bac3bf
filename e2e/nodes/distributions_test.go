//go:build linux

package nodes

import (
	_ "embed"
	"fmt"
	"strings"
	"testing"
)

//go:embed testdata/distribution.sh
var distributionScript string

// ctl is etcdctl on a host from [cluster.bootWithoutKubeadm].
const ctl = "etcdctl --endpoints=https://127.0.0.1:2379 --cacert=pki/ca.crt --cert=pki/peer.crt --key=pki/peer.key "

// bootWithoutKubeadm boots hosts that have the certificates of a member in /root/pki, and no files of kubeadm.
func (c *cluster) bootWithoutKubeadm(count int) (hosts []*node) {
	ca := c.boot("cp1")
	ca.kubeadmPhases("", "certs etcd-ca")
	for i := range count {
		n := c.bootEtcdHost(fmt.Sprint("w", i+1), ca)
		n.must("mv " + etcdPKI + " pki; rm -r /etc/kubernetes; mkdir -p /var/backups")
		hosts = append(hosts, n)
	}
	return hosts
}

// A distribution runs etcd itself. Only its layout is tested: see testdata/distribution.sh.
type distribution struct {
	name, unit, verb, root string
	hosts                  int
	ownWay                 string // to remove a member
}

func (d distribution) start(n, first *node) {
	n.write("/usr/local/bin/"+d.name, distributionScript)
	n.write("/usr/local/bin/rke2-killall.sh", "#!/bin/sh\nsystemctl stop rke2-server\n")
	n.write("/etc/rancher/"+d.name+"/config.yaml.d/disk.yaml", "data-dir: "+d.root+"\n")
	n.write("/etc/systemd/system/"+d.unit+".service", fmt.Sprintf("[Service]\nType=notify\nExecStart=/usr/local/bin/%s \\\n    %s \\\n\nRestart=always\nRestartSec=2\n", d.name, d.verb))
	if n != first {
		n.write("/root/server", first.name)
	}
	n.must(fmt.Sprintf("chmod +x /usr/local/bin/{%s,rke2-killall.sh}; echo %s >root; echo %s >address; systemctl start %s", d.name, d.root, n.address, d.unit))
	n.eventually(ctl + "endpoint health")
}

func TestDistributions(t *testing.T) {
	t.Parallel()
	for _, d := range []distribution{
		{"k3s", "k3s", "server", "/var/lib/rancher/k3s", 3, "kubectl delete node"},
		{"rke2", "rke2-server", "server", "/var/disk/rke2", 1, "kubectl delete node"},
		{"k0s", "k0scontroller", "controller", "/var/lib/k0s", 3, "k0s etcd leave"},
	} {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			hosts := newLab(t).bootWithoutKubeadm(d.hosts)
			for _, n := range hosts {
				d.start(n, hosts[0])
			}
			protectWithoutFlags(hosts[0], d.name)
			d.refusesChanges(hosts)
			d.recoversByRunbook(hosts)
		})
	}
}

// protectWithoutFlags sets up the service, and waits until it has captured a write.
func protectWithoutFlags(n *node, installer string) {
	n.must(ctl + "put /registry/configmaps/shop/first 1")
	n.prints("etcdha init --store /var/backups/etcd && cat /etc/etcdha/config.yaml", 0, "restored and compared", "files: ["+installer+"]")
	n.must("systemctl start etcdha; " + ctl + "put /registry/configmaps/shop/last 2")
	n.eventually("etcdha snapshot extract now --prefix /registry | grep shop/last")
	n.eventually("etcdha daemon --once health; (etcdha status || true) | sed -n 2p | grep -E '^  (safe|warning +only .* working daemon)'")
	n.must("systemctl stop etcdha")
}

func (d distribution) refusesChanges(hosts []*node) {
	first, last := hosts[0], hosts[len(hosts)-1]
	for _, n := range hosts {
		n.eventually(fmt.Sprintf("etcdha member status | grep -E '^%d voters?, %[1]d (healthy|connected)'", len(hosts)))
	}
	for _, command := range []string{"member remove w1 --yes", "member guard --yes", "host stop etcd", "host set-aside", "recover --dry-run"} {
		last.prints("etcdha "+command, 11, "manages etcd on this host", d.ownWay)
	}
	last.must("systemctl stop " + d.unit)
	last.prints("etcdha member join --endpoints="+clientURLs(first), 11, d.ownWay)
	if first != last {
		first.eventually("etcdha member status | grep 'can lose \\(none\\|0\\)'")
		const down = " fails: API, etcd, controllers and scheduler DOWN"
		first.prints("etcdha audit --only etcd-quorum --fail-on fail", 13, d.ownWay, "If w1"+down, "If "+hosts[1].address+down)
	}
	last.must("systemctl start " + d.unit)
	last.eventually(ctl + "endpoint health")
}

// recoversByRunbook loses the quorum, and then every file of the distribution.
func (d distribution) recoversByRunbook(hosts []*node) {
	b := readRunbook(hosts, nil, hosts[0].must("etcdha restore runbook"))
	isBack := func() {
		for _, n := range hosts {
			n.eventually(ctl + `get /registry/configmaps/shop/last -w json | grep '"revision":[12][0-9]\{9\},.*"count":1'`)
		}
		hosts[0].prints(ctl+"get /registry --rev 3", 1, "has been compacted")
	}
	b.follow("Quorum is lost")
	isBack()
	hosts[0].eventually("etcdha snapshot save") // the store now has two lineages
	b = readRunbook(hosts, nil, hosts[0].must("etcdha restore runbook"))
	atOnce("systemctl stop "+d.unit+"; rm -r "+d.root, hosts...)
	b.follow("All data are lost")
	isBack()
}

// Hosts without a usable etcd say why, and the service proves the snapshots of another tool, as the manual has it.
func TestOtherTools(t *testing.T) {
	t.Parallel()
	n := newLab(t).boot("w1")
	for name, mark := range map[string]string{"Talos": "/system/secrets/etcd", "OpenShift": "/etc/kubernetes/static-pod-resources/etcd-certs"} {
		n.must("mkdir -p " + mark)
		n.prints("etcdha member join", 11, name+" manages etcd")
		n.prints("etcdha recover --dry-run", 11, name+" manages etcd")
		n.must("rmdir " + mark)
	}
	const db = "/var/lib/rancher/k3s/server/db"
	n.must("mkdir -p /var/backups; umask 077; mkdir -p " + db + "/snapshots; touch " + db + "/state.db")
	n.prints("etcdha snapshot save s.db", 2, "this k3s has no etcd")

	n.must("systemd-run -u theirs etcd --data-dir=/var/lib/theirs")
	n.eventually("etcdctl put a b")
	n.must("etcdctl snapshot save " + db + "/snapshots/etcd-snapshot-w1-1; systemctl stop theirs")
	_, config, _ := strings.Cut(blocksIn(t, "other-tools.md", "Proof for the snapshots of another tool", "yaml")[0], "webhook}\n")
	for place, refusal := range map[string]string{"/home/core": "the service hides /home/core", "s3://theirs": "credentials from this shell"} {
		n.write("/etc/etcdha/config.yaml", strings.Replace(config, db, place, 1))
		n.prints("AWS_ACCESS_KEY_ID=a AWS_SECRET_ACCESS_KEY=b etcdha init", 2, refusal)
	}
	n.write("/etc/etcdha/config.yaml", strings.Replace(config, "20 * * * *", "@every 10s", 1))
	n.prints("etcdha init && systemctl start etcdha", 0, "etcd-snapshot-w1-1 of")
	n.eventually("journalctl -u etcdha | grep 'restored and compared'; etcdha status")
	n.must("touch -d yesterday " + db + "/snapshots/*")
	n.eventually("(etcdha status || true) | grep 'danger .*the snapshots have stopped'")
}

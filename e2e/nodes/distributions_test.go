//go:build linux

package nodes

import (
	"fmt"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/manual"
)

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
	ca.destroy()
	return hosts
}

// A distribution runs etcd itself. A script stands in for it: see testdata/distribution.sh.
type distribution struct {
	name, unit, root string
	restore          string // the heading in distributionsPage
	hosts            int
	ownWay           string // to remove a member
}

const distributionsPage = "k3s.md"

// Each distribution is protected, and comes back by its runbook, and on a new host by its page.
func TestDistributions(t *testing.T) {
	t.Parallel()
	for _, d := range []distribution{
		{"k3s", "k3s", "/var/lib/rancher/k3s", "Restore k3s or RKE2", 3, "kubectl delete node"},
		{"rke2", "rke2-server", "/var/disk/rke2", "Restore k3s or RKE2", 1, "kubectl delete node"},
		{"k0s", "k0scontroller", "/var/lib/k0s", "Restore k0s", 3, "k0s etcd leave"},
	} {
		t.Run(d.name, func(t *testing.T) {
			t.Parallel()
			all := newLab(t).bootWithoutKubeadm(d.hosts + 1)
			hosts, first, spare := all[:d.hosts], all[0], all[d.hosts]
			for _, n := range hosts {
				d.configure(n)
				d.start(n, first)
			}
			d.serveAPI(first)
			first.must(d.name + " kubectl create secret generic till --from-literal=pin=4711")
			if d.name == "k0s" {
				d.passesAudit(hosts)
			} else {
				first.must(`echo '{"apiVersion": "v1", "kind": "Node", "metadata": {"name": "w1"}}' | ` + d.name + " kubectl create -f -")
			}
			first.must("systemctl stop apiserver")
			protectWithoutFlags(first, d.name)
			first.prints("etcdha restore rehearse latest", 0, "the host files in the backup decrypt", "aescbc:own")
			first.must("scp -r /var/backups/etcd etcdha-recovery-key.txt " + spare.name + ":")
			d.refusesChanges(hosts)
			d.recoversByRunbook(hosts)
			d.recoversOnNewHost(hosts, spare)
		})
	}
}

// passesAudit runs before there is a store, so that only the control plane is judged.
func (d distribution) passesAudit(hosts []*node) {
	d.serveAPI(hosts[1:]...)
	hosts[0].eventually("etcdha audit --fail-on fail >report || { cat report; exit 1; }; grep '3 control-plane hosts' report")
	atOnce("systemctl stop apiserver", hosts[1:]...)
}

// recoversOnNewHost loses the first host. The spare has the store and the recovery key, and has started once with the defaults.
func (d distribution) recoversOnNewHost(hosts []*node, spare *node) {
	atOnce("systemctl stop "+d.unit, hosts...)
	hosts[0].destroy()
	d.start(spare, spare)
	spare.must("systemctl stop " + d.unit)

	steps := blocks(spare.t, distributionsPage, d.restore)
	for i, step := range steps {
		steps[i] = strings.NewReplacer("/var/lib/rancher/k3s", d.root, "start k3s", "start "+d.unit).Replace(step)
	}
	const store = "export ETCDHA_STORE=/root/etcd ETCDHA_IDENTITY=etcdha-recovery-key.txt\n"
	files, restore, rejoin := store+steps[0], store+steps[1], steps[len(steps)-1]
	if d.name == "k3s" {
		spare.prints(restore, 1, "encrypted with another token")
	}
	spare.must(files)
	if d.name == "k0s" { // the others get their configuration without the old address
		spare.prints(restore, 11, hosts[0].address+", which is not an address of this host")
		spare.must(fmt.Sprintf("sed -i s/%s/%s/ %s", hosts[0].address, spare.address, d.config()))
	}
	spare.prints("systemctl is-active "+d.unit, 3)
	spare.must(restore)
	d.serveAPI(spare)
	spare.prints(d.name+" kubectl get secret till -o jsonpath={.data.pin} | base64 -d", 0, "4711")
	if d.name == "k0s" {
		spare.prints(rejoin, 1, "the unit has no --token-file")
		spare.must("systemctl stop apiserver " + d.unit + "; rm -r " + d.root + "/etcd " + d.config()) // a default k0s has no configuration
		spare.must(restore)
		spare.eventually(ctl + "get /registry/configmaps/shop/last | grep -x 2")
	} else {
		deleteNode := strings.NewReplacer("kubectl", d.name+" kubectl", "OLD", hosts[0].name).Replace(steps[2])
		spare.prints(deleteNode, 0, `node "w1" deleted`)
	}
	if len(hosts) > 1 {
		d.install(hosts[1], spare)
		hosts[1].must(rejoin)
		spare.eventually("etcdha member status | grep -E '^2 voters, 2 (healthy|connected)'")
	}
}

// protectWithoutFlags sets up the service, and waits until it has captured a write.
func protectWithoutFlags(n *node, installer string) {
	n.must(ctl + "put /registry/configmaps/shop/first 1")
	n.prints("etcdha init --store /var/backups/etcd && cat /etc/etcdha/config.yaml", 0, "restored and compared", "files: ["+installer+"]")
	n.must("systemctl start etcdha; " + ctl + "put /registry/configmaps/shop/last 2")
	n.eventually("etcdha snapshot extract now --prefix /registry | grep shop/last")
	n.eventually("etcdha daemon --once health; (etcdha status || true) | sed -n 2p | " +
		"grep -E '^  warning +(only .* working daemon|one disk holds the only member)'")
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
	// The example of k3s also fits RKE2 and k0s: the comparison ignores words with a digit.
	manual.Shows(last.t, "docs/"+distributionsPage, "etcdha host set-aside", last.prints("etcdha host set-aside", 11))
	last.prints("etcdha host restore s.db", 11, "is running")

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
			n.eventually(ctl + `get /registry/configmaps/shop/last -w json | grep '"revision":[0-9]\{13,\},.*"count":1'`)
		}
		hosts[0].prints(ctl+"get /registry --rev 3", 1, "has been compacted")
	}
	b.follow("Quorum is lost")
	isBack()
	hosts[0].eventually("etcdha snapshot save") // the store now has two lineages
	b = readRunbook(hosts, nil, hosts[0].must("etcdha restore runbook"))
	atOnce("systemctl stop "+d.unit+"; rm -r "+d.root, hosts...)
	hosts, b.members = hosts[:1], hosts[:1] // the others would join as before
	// A first start makes other keys.
	hosts[0].must("systemctl start " + d.unit + "; echo '# not as in the backup' >>" + d.config())
	b.follow("All data are lost")
	isBack()
}

// Hosts without a usable etcd say why, and the service proves the snapshots of another tool, as the manual has it.
func TestOtherTools(t *testing.T) {
	t.Parallel()
	n := newLab(t).boot("w1")
	for name, mark := range map[string]string{
		"Talos":     "/system/secrets/etcd",
		"OpenShift": "/etc/kubernetes/static-pod-resources/etcd-certs",
	} {
		n.must("mkdir -p " + mark)
		refusal := n.prints("etcdha member join", 11, name+" manages etcd")
		if name == "OpenShift" {
			manual.Shows(t, "docs/openshift.md", "etcdha member join", refusal)
		}
		n.prints("etcdha recover --dry-run", 11, name+" manages etcd")
		n.must("rmdir " + mark)
	}
	const db = "/var/lib/rancher/k3s/server/db"
	n.must("mkdir -p /var/backups; umask 077; mkdir -p " + db + "/snapshots; touch " + db + "/state.db")
	n.prints("etcdha snapshot save s.db", 2, "this k3s has no etcd")

	n.must("systemd-run -u theirs etcd --data-dir=/var/lib/theirs")
	n.eventually("etcdctl put a b")
	n.must("etcdctl snapshot save " + db + "/snapshots/etcd-snapshot-w1-1; systemctl stop theirs")
	_, config, _ := strings.Cut(blocksIn(t, "other-tools.md", "Verify the snapshots of another tool", "yaml")[0], "webhook}\n")
	for place, refusal := range map[string]string{"/home/core": "service from accessing /home/core",
		"s3://theirs": "credentials from this shell"} {
		n.write("/etc/etcdha/config.yaml", strings.Replace(config, db, place, 1))
		n.prints("AWS_ACCESS_KEY_ID=a AWS_SECRET_ACCESS_KEY=b etcdha init", 2, refusal)
	}
	n.write("/etc/etcdha/config.yaml", strings.Replace(config, "20 * * * *", "@every 10s", 1))
	n.prints("etcdha init && systemctl start etcdha", 0, "etcd-snapshot-w1-1 of")
	n.eventually("journalctl -u etcdha | grep 'restored and compared'; etcdha status")
	n.must("touch -d yesterday " + db + "/snapshots/*")
	n.eventually("(etcdha status || true) | grep 'danger .*the other backup tool has stopped taking snapshots'")
}

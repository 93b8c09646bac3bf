//go:build linux

package nodes

import (
	_ "embed"
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/manual"
	"github.com/etcdha/etcdha/internal/testing/need"
)

const kubespraySSL = "/etc/ssl/etcd/ssl"

//go:embed testdata/kubespray-etcd.sh
var kubesprayEtcdRole string

// kubesprayCluster has Kubespray's settings for kubeadm, with the address of the only member.
const kubesprayCluster = `certificatesDir: /etc/kubernetes/ssl
etcd:
  local: null
  external:
    endpoints: ["https://%s:2379"]
    caFile: /etc/ssl/etcd/ssl/ca.pem
    certFile: /etc/ssl/etcd/ssl/node-node1.pem
    keyFile: /etc/ssl/etcd/ssl/node-node1-key.pem
apiServer:
  extraArgs: [{name: encryption-provider-config, value: /etc/kubernetes/ssl/secrets_encryption.yaml}]
`

const kubesprayEncryption = `apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets]
  providers: [{secretbox: {keys: [{name: key, secret: MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=}]}}, {identity: {}}]
`

// runKubesprayRoles imitates the playbook up to its role etcd. Only the first host is a node.
func runKubesprayRoles(hosts ...*node) {
	line := "mkdir -p /etc/kubernetes/ssl; [ -e /etc/kubernetes/pki ] || ln -s /etc/kubernetes/ssl /etc/kubernetes/pki; bash role.sh"
	for _, n := range hosts {
		line += " " + n.address
	}
	hosts[0].write("role.sh", kubesprayEtcdRole)
	hosts[0].must(line)
}

// The only node is lost. By the lines of the page, the cluster comes back on a new node, with a second member on a host without kubeadm.
func TestKubespray(t *testing.T) {
	t.Parallel()
	c := newLab(t)
	cp1 := c.boot("cp1")
	runKubesprayRoles(cp1)
	cp1.write("/etc/kubernetes/ssl/secrets_encryption.yaml", kubesprayEncryption)
	c.kubeadm.Cluster = fmt.Sprintf(kubesprayCluster, cp1.address)
	c.init(cp1)
	cp1.must("kubectl create secret generic kept --from-literal=word=sesame")
	cp1.prints("etcdha init --store /share/store --recovery-key /share/key.txt", 0, "restored and compared")
	cp1.destroy()

	cp2, w1 := c.boot("cp2"), c.boot("w1")
	w1.must(`rm -f $(type -aP kubeadm); ! type kubeadm`)
	cp2.must("ln -s /run/containerd/containerd.sock /run/cri-dockerd.sock") // as if Docker were installed, too
	filled := strings.NewReplacer("URL ", "/share/store ", "key.txt", "/share/key.txt", "10.0.0.11", cp2.address, "10.0.0.12", w1.address,
		"etcdha recover", "etcdha recover --yes --gone=etcd1 --lose-after=2020-01-01T00:00:00Z").Replace
	steps := blocks(t, "kubespray.md", "New hosts")
	target, _, _ := strings.Cut(blocksIn(t, "kubespray.md", "New hosts", "yaml")[0], "- {name: etcd3") // two hosts are enough here
	cp2.write("cluster.yaml", filled(target))
	cp2.must(filled(steps[0]))
	runKubesprayRoles(cp2, w1) // in place of steps[1]
	w1.lacksFilesOfKubespray()
	cp2.prints(filled(steps[2]), 0)
	manual.Shows(t, "docs/kubespray.md", "etcdha member status", cp2.prints("etcdha member status", 0, "2 voters, 2 healthy"))
	cp2.prints("etcdha restore files latest --store /share/store --identity /share/key.txt", 0, "ca-key.pem", "secrets_encryption.yaml")

	config := cp2.eventually("kubectl -n kube-system get configmap kubeadm-config -o yaml")
	if strings.Contains(config, clientURLs(cp1)) || !strings.Contains(config, clientURLs(w1)) {
		t.Errorf("kubeadm upgrade would not use the new members:\n%s", config)
	}
	c.canUpgrade(cp2)
	cp2.eventually("kubectl get secret kept -o jsonpath={.data.word} | base64 -d | grep -x sesame")
}

// lacksFilesOfKubespray prints kubeadm's configuration on a host of etcd that lacks files which the cluster names.
func (n *node) lacksFilesOfKubespray() {
	const config = "etcdha restore kubeadm-config latest --store /share/store --identity /share/key.txt"
	n.write("/etc/kubernetes/pki/ca.key", "copied to the default directory")
	n.prints(config, 11, "kubeadm would create new CAs in /etc/kubernetes/ssl")
	n.must("rm -r /etc/kubernetes/pki " + kubespraySSL + "/node-node1.pem")
	n.prints(config+" --accept-missing-keys", 0, "certFile: "+kubespraySSL+"/member-node2.pem")
}

// asKubespray starts a unit with the files that Kubespray writes, for a program and a pair of ports.
func asKubespray(hosts []*node, unit, program string, client, peer int) {
	for _, n := range hosts {
		n.must(fmt.Sprintf("mkdir -p %s; cd %[1]s; cp ~/pki/ca.crt ca.pem; cp ~/pki/ca.key ca-key.pem; "+
			"cp ~/pki/peer.crt member-%s.pem; cp ~/pki/peer.key member-%[2]s-key.pem", kubespraySSL, n.name))
		settings := fmt.Sprintf(`ETCD_NAME=%s
ETCD_DATA_DIR=/var/lib/%s
ETCD_LISTEN_CLIENT_URLS=https://%[3]s:%[4]d,https://127.0.0.1:%[4]d
ETCD_ADVERTISE_CLIENT_URLS=https://%[3]s:%[4]d
ETCD_LISTEN_PEER_URLS=https://%[3]s:%[5]d
ETCD_INITIAL_ADVERTISE_PEER_URLS=https://%[3]s:%[5]d
ETCD_INITIAL_CLUSTER=%[6]s
ETCD_INITIAL_CLUSTER_STATE=new
ETCD_HEARTBEAT_INTERVAL=300
ETCD_ELECTION_TIMEOUT=3000
`, n.name, unit, n.address, client, peer, strings.ReplaceAll(initialCluster(hosts), ":2380", fmt.Sprint(":", peer)))
		for _, of := range []string{"ETCD", "ETCD_PEER"} {
			settings += fmt.Sprintf(
				"%s_TRUSTED_CA_FILE=%s/ca.pem\n%[1]s_CERT_FILE=%[2]s/member-%[3]s.pem\n%[1]s_KEY_FILE=%[2]s/member-%[3]s-key.pem\n",
				of, kubespraySSL, n.name)
		}
		n.write("/etc/"+unit+".env", settings)
		n.write("/etc/systemd/system/"+unit+".service",
			"[Service]\nEnvironmentFile=/etc/"+unit+".env\nExecStart="+program+
				"\nRestart=always\nRestartSec=3\n[Install]\nWantedBy=multi-user.target\n")
		n.must("systemctl enable --now " + unit)
	}
	hosts[0].eventually(fmt.Sprintf("etcdha member status --endpoints=https://127.0.0.1:%d | grep '^3 voters, 3 healthy'", client))
}

// Commands for the etcd of events leave the main one alone.
func TestKubesprayEvents(t *testing.T) {
	t.Parallel()
	hosts := newLab(t).bootWithoutKubeadm(3)
	first, last := hosts[0], hosts[2]
	asKubespray(hosts, "etcd", "/usr/bin/etcd", 2379, 2380)
	asKubespray(hosts, "etcd-events", "/usr/bin/etcd", 2383, 2382)
	protectWithoutFlags(first, "kubespray")
	first.prints("etcdha restore files latest", 0, kubespraySSL+"/ca-key.pem")

	const main = "cat /etc/etcd.env; systemctl show etcd -p MainPID"
	before, events := last.must(main), " --endpoints=https://"+first.address+":2383"
	last.prints("etcdha member guard --yes"+events, 0, "/etc/etcd-events.env", "each run of Kubespray")
	last.must("systemctl stop etcd-events; rm -r /var/lib/etcd-events/member")
	last.prints("etcdha member join"+events+",https://127.0.0.1:2379", 11, "several etcd instances")
	last.prints("etcdha member join --set-aside --data-dir=/var/lib/etcd"+events, 2, "/var/lib/etcd belongs to")
	last.prints("etcdha member join"+events, 0, "etcd_access_addresses", "3 voters, 3 healthy")
	if after := last.must(main); after != before {
		t.Errorf("the main etcd was changed:\n%s", after)
	}
}

// etcd 3.4, under another name than etcd.service, is backed up, joined and recovered. Its loss of quorum is seen.
func TestEtcd34(t *testing.T) {
	t.Parallel()
	hosts := newLab(t).bootWithoutKubeadm(3)
	first := hosts[0]
	program, err := os.ReadFile(need.Built(t, "etcd34/etcd"))
	expect.NoError(t, err)
	for _, n := range hosts {
		expect.NoError(t, os.WriteFile(n.disk("/root/etcd"), program, 0o700))
	}
	asKubespray(hosts, "kube-store", "/root/etcd", 2379, 2380)
	protectWithoutFlags(first, "kubespray")
	first.prints("etcdha audit --only etcd-versions", 0, "etcd 3.4")
	first.must("etcdha restore rehearse latest --etcd /root/etcd --kubernetes")

	const lose = "etcdha host stop etcd; rm -r /var/lib/kube-store/member"
	hosts[2].must(lose)
	hosts[2].prints("etcdha member join", 0, "3 voters, 3 healthy")
	atOnce(lose, hosts[1:]...)
	first.eventually("(etcdha member status || true) | grep 'quorum is lost, 1 more'")
	first.prints("etcdha recover --yes --lose-after 2020-01-01T00:00:00Z --config /etc/etcdha/config.yaml", 0)
	hosts[2].must(ctl + "get /registry/configmaps/shop/last | grep -x 2")
}

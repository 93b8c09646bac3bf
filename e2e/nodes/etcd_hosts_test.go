//go:build linux

package nodes

import (
	"fmt"
	"strings"

	"github.com/etcdha/etcdha/e2e/lab"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

const (
	etcdPKI      = "/etc/kubernetes/pki/etcd"
	etcdUnitFile = "/etc/systemd/system/etcd.service"
	// asMember are the flags of a client on a host of etcd.
	asMember = " --cacert=" + etcdPKI + "/ca.crt --cert=" + etcdPKI + "/peer.crt --key=" + etcdPKI + "/peer.key"
)

// An etcdForm starts a member on a host without Kubernetes. state is the value of --initial-cluster-state.
type etcdForm func(n *node, state string, members ...*node)

// newExternalEtcd starts a cluster on w1 to w3. Its CA is made on ca, which has to be on.
func (c *cluster) newExternalEtcd(ca *node, start etcdForm) []*node {
	c.t.Helper()
	ca.kubeadmPhases("", "certs etcd-ca", "certs apiserver-etcd-client")
	members := []*node{c.bootEtcdHost("w1", ca), c.bootEtcdHost("w2", ca), c.bootEtcdHost("w3", ca)}
	for _, n := range members {
		start(n, "new", members...)
	}
	c.hasVoters(members...)
	return members
}

// withEtcd returns kubeadm's configuration for an external etcd, and for nodes from [cluster.bootWithPatches].
func withEtcd(members ...*node) lab.Kubeadm {
	const patched = "patches: {directory: " + patchesDir + "}"
	return lab.Kubeadm{Init: patched, Join: patched, Cluster: fmt.Sprintf(`etcd:
  local: null
  external:
    endpoints: [%s]
    caFile: %s/ca.crt
    certFile: /etc/kubernetes/pki/apiserver-etcd-client.crt
    keyFile: /etc/kubernetes/pki/apiserver-etcd-client.key`, clientURLs(members...), etcdPKI)}
}

// bootEtcdHost boots a host that has the certificates of a member, and no kubelet.
func (c *cluster) bootEtcdHost(name string, ca *node) *node {
	c.t.Helper()
	n := c.boot(name)
	n.must(fmt.Sprintf(`systemctl disable --now kubelet; mkdir -p %s; scp "%s:%[1]s/ca.*" %[1]s`, etcdPKI, ca.name))
	n.kubeadmPhases("", "certs etcd-server", "certs etcd-peer", "certs etcd-healthcheck-client")
	return n
}

// kubeadmPhases runs phases of kubeadm init. etcdArgs are items of etcd.local.extraArgs.
func (n *node) kubeadmPhases(etcdArgs string, phases ...string) {
	n.t.Helper()
	const timeouts = `{name: heartbeat-interval, value: "300"}, {name: election-timeout, value: "3000"}, `
	kubeadm := lab.Kubeadm{NoEndpoint: true, Cluster: "etcd: {local: {extraArgs: [" + timeouts + etcdArgs + "]}}"}
	config, err := kubeadm.ClusterConfiguration(n.cluster.lab)
	expect.NoError(n.t, err)
	n.write("phases.yaml", config)
	n.must("for phase in '" + strings.Join(phases, "' '") + "'; do kubeadm init phase $phase --config=phases.yaml; done")
}

// asStaticPod follows kubeadm's guide for an external etcd: a kubelet without an apiserver runs kubeadm's manifest.
func asStaticPod(n *node, state string, members ...*node) {
	n.t.Helper()
	n.runKubeletAlone()
	n.kubeadmPhases(fmt.Sprintf("{name: initial-cluster, value: %q}, {name: initial-cluster-state, value: %s}",
		initialCluster(members), state), "etcd local")
}

func (n *node) runKubeletAlone() {
	n.t.Helper()
	n.write("/var/lib/kubelet/config.yaml", `apiVersion: kubelet.config.k8s.io/v1beta1
kind: KubeletConfiguration
enableServer: false
authentication: {webhook: {enabled: false}}
authorization: {mode: AlwaysAllow}
cgroupDriver: systemd
staticPodPath: /etc/kubernetes/manifests
imageGCHighThresholdPercent: 100
evictionHard: {nodefs.available: "0%"}
`)
	n.write("/etc/systemd/system/kubelet.service.d/alone.conf",
		"[Service]\nExecStart=\nExecStart=/usr/bin/kubelet --config=/var/lib/kubelet/config.yaml $KUBELET_EXTRA_ARGS\n")
	n.must("mkdir -p /etc/kubernetes/manifests; systemctl daemon-reload; systemctl enable --now kubelet")
}

// asUnit lets systemd run the member.
func asUnit(n *node, state string, members ...*node) {
	n.t.Helper()
	n.write(etcdUnitFile, fmt.Sprintf(`[Service]
ExecStart=/usr/bin/etcd --name=%[1]s --data-dir=/var/lib/etcd --heartbeat-interval=300 --election-timeout=3000 \
  --listen-client-urls=https://127.0.0.1:2379,https://%[2]s:2379 --advertise-client-urls=https://%[2]s:2379 \
  --listen-peer-urls=https://%[2]s:2380 --initial-advertise-peer-urls=https://%[2]s:2380 \
  --cert-file=%[3]s/server.crt --key-file=%[3]s/server.key --trusted-ca-file=%[3]s/ca.crt --client-cert-auth=true \
  --peer-cert-file=%[3]s/peer.crt --peer-key-file=%[3]s/peer.key --peer-trusted-ca-file=%[3]s/ca.crt \
  --initial-cluster-state=%[4]s --initial-cluster=%[5]s
Restart=on-failure
RestartSec=3
[Install]
WantedBy=multi-user.target
`, n.name, n.address, etcdPKI, state, initialCluster(members)))
	n.must("systemctl enable --now etcd")
}

func initialCluster(members []*node) string {
	var peers []string
	for _, n := range members {
		peers = append(peers, n.name+"=https://"+n.address+":2380")
	}
	return strings.Join(peers, ",")
}

func clientURLs(members ...*node) string {
	var urls []string
	for _, n := range members {
		urls = append(urls, "https://"+n.address+":2379")
	}
	return strings.Join(urls, ",")
}

// hasVoters waits until exactly these members vote and are healthy.
func (c *cluster) hasVoters(members ...*node) {
	c.t.Helper()
	members[0].eventually(fmt.Sprintf("etcdha member status --endpoints=%s%s | tee /dev/stderr | grep '^%d voters, %[3]d healthy'",
		clientURLs(members...), asMember, len(members)))
}

// loseData stops all of these members before it empties their disks: a running member would send its data to the others.
func loseData(members ...*node) {
	atOnce("etcdha host stop etcd", members...)
	atOnce("rm -r /var/lib/etcd/member", members...)
}

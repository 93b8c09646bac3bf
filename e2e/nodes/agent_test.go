//go:build linux

package nodes

import (
	"fmt"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/e2e/lab"
)

const (
	agentManifest = "/etc/kubernetes/manifests/etcdha-follow.yaml"
	agentMetrics  = "curl -sS --insecure https://127.0.0.1:8383/metrics"
)

// agentsEtcd is kubeadm's configuration for an etcd on w1.
const agentsEtcd = `etcd:
  local: null
  external:
    endpoints: [https://192.0.2.11:2379]
    caFile: /etc/kubernetes/pki/etcd/ca.crt
    certFile: /etc/kubernetes/pki/apiserver-etcd-client.crt
    keyFile: /etc/kubernetes/pki/apiserver-etcd-client.key`

// TestAgentPod runs the static pod that apiserver install prints. When an external etcd gets a new member, the agent gives it to the
// apiserver, which kubelet restarts, and to kubeadm's configuration.
func TestAgentPod(t *testing.T) {
	t.Parallel()
	c := newLab(t)
	c.kubeadm = lab.Kubeadm{Cluster: agentsEtcd}
	cp1, w1, w2 := c.boot("cp1"), c.boot("w1"), c.boot("w2")
	cp1.must("kubeadm init phase certs etcd-ca; kubeadm init phase certs apiserver-etcd-client")
	w1.runEtcdForAgent("new", w1)
	c.init(cp1)
	cp1.loadImage()
	cp1.startAgent(image, strings.NewReplacer())

	const member = "etcdha member %s --endpoints https://192.0.2.11:2379 --cacert /etc/kubernetes/pki/etcd/ca.crt" +
		" --cert /etc/kubernetes/pki/apiserver-etcd-client.crt --key /etc/kubernetes/pki/apiserver-etcd-client.key"
	cp1.must(fmt.Sprintf(member, "add w2 --yes --peer-urls https://"+w2.address+":2380"))
	w2.runEtcdForAgent("existing", w1, w2)
	c.until("w2 is a voter", func() error { return cp1.run(fmt.Sprintf(member, "promote w2 --yes")).err() })

	c.until("the agent has rewired the apiserver", func() error {
		return cp1.run(agentMetrics + ` | grep -x 'etcdha_apiserver_rewires_total{result="done"} 1'`).err()
	})
	cp1.must("ps -C kube-apiserver -ww -o args= | grep -e '--etcd-servers=https://192.0.2.11:2379,https://192.0.2.12:2379 '")
	c.until("kubeadm's configuration has the new member", func() error {
		return cp1.run("kubectl -n kube-system get configmap kubeadm-config -o yaml | grep https://192.0.2.12:2379").err()
	})
	if metrics := cp1.must(agentMetrics); !strings.Contains(metrics, `etcdha_apiserver_rewires_total{result="failed"} 0`) {
		t.Errorf("an attempt has failed:\n%s", metrics)
	}

	// The pod also finds etcdha in /usr/local/bin; a mount saves the build of such an image. kubelet would wait seven minutes for
	// an agent that ignores SIGTERM.
	cp1.startAgent(lab.Busybox, strings.NewReplacer(
		"    volumeMounts:\n", "    volumeMounts:\n    - {name: etcdha, mountPath: /usr/local/bin/etcdha, readOnly: true}\n",
		"  volumes:\n", "  volumes:\n  - {name: etcdha, hostPath: {path: /usr/bin/etcdha}}\n",
	))
}

// runEtcdForAgent starts a member as a unit, with a certificate of the CA on cp1.
func (n *node) runEtcdForAgent(state string, members ...*node) {
	n.t.Helper()
	var peers []string
	for _, m := range members {
		peers = append(peers, fmt.Sprintf("%s=https://%s:2380", m.name, m.address))
	}
	n.must(fmt.Sprintf(`pki=/etc/kubernetes/pki/etcd; mkdir -p $pki; scp "cp1:$pki/ca.*" $pki; kubeadm init phase certs etcd-peer
systemd-run --unit etcd -p Restart=on-failure etcd --name %[1]s --data-dir /var/lib/etcd --heartbeat-interval 300 --election-timeout 3000 \
  --{listen,advertise}-client-urls=https://%[2]s:2379 --{listen,initial-advertise}-peer-urls=https://%[2]s:2380 \
  --{,peer-}cert-file=$pki/peer.crt --{,peer-}key-file=$pki/peer.key --{,peer-}trusted-ca-file=$pki/ca.crt \
  --initial-cluster-state %s --initial-cluster %s`, n.name, n.address, state, strings.Join(peers, ",")))
}

// startAgent puts the printed pod in place, with changes, and waits until it runs that image and its probes pass.
func (n *node) startAgent(image string, changes *strings.Replacer) {
	n.t.Helper()
	n.write("agent.yaml", changes.Replace(n.must("etcdha apiserver install --render static-pod --period 2s --settle 4s --timeout 5m --image "+image)))
	n.must("cp agent.yaml " + agentManifest)
	n.cluster.until("the agent is ready in "+image, func() error {
		const state = `{.status.containerStatuses[0].image} {.status.containerStatuses[0].ready}`
		return n.run(fmt.Sprintf("kubectl -n kube-system get pod etcdha-follow-%s -o jsonpath='%s' | grep -x '%s true'", n.name, state, image)).err()
	})
	n.must(passesLivenessProbe("pod/etcdha-follow-" + n.name))
}

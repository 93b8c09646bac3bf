//go:build linux

package nodes

import (
	"fmt"
	"strings"
	"testing"
)

// The certificates of a node run out, and are renewed by the lines of docs/certificates.md and by recover. Then the node is lost, and
// recover brings the cluster back on two new hosts, which equal a node that kubeadm joins.
func TestCertificatesAndNewHosts(t *testing.T) {
	t.Parallel()
	c := newLab(t)
	c.kubeadm = customized
	c.kubeadm.Cluster = `apiServer:
  extraArgs: [{name: encryption-provider-config, value: ` + atRestFile + `}]`
	cp1 := c.bootWithPatches("cp1")
	cp1.write(atRestFile, atRestKeys)
	c.init(cp1)
	c.deploy()
	cp1.write("etcdha.yaml", daemonOfNewHosts)
	cp1.must("etcdha daemon manifest --config etcdha.yaml --image missing.example/etcdha | " + cp1.ownKubectl("apply -f -"))
	cp1.renewsBehindKubeVIP()
	cp1.renewsCertificates()

	const store = " --store=/share/store"
	cp1.must("age-keygen -o /share/key.txt; age-keygen -y /share/key.txt > recipients.txt")
	const sealed = store + ` --encrypt-to="$(cat recipients.txt)"`
	cp1.must("etcdha snapshot save --with-files=kubeadm" + sealed)
	cp1.start("etcdha snapshot capture" + sealed)
	created := cp1.must(cp1.ownKubectl("create configmap kept --from-literal=in=log -o jsonpath={.metadata.resourceVersion}"))
	c.until("the log has the ConfigMap", func() error {
		const keys = " --identity=/share/key.txt --encryption-config=" + atRestFile
		return cp1.run("etcdha snapshot extract configmaps/kept -n default --rev=" + created + store + keys).err()
	})
	before := cp1.kubeadmObjects()
	cp1.destroy()

	cp2, cp3, cp4 := c.boot("cp2"), c.boot("cp3"), c.bootWithPatches("cp4")
	for _, n := range []*node{cp2, cp3, cp4} {
		n.must(fmt.Sprintf("printf '%s two.example\n%s three.example\n' >> /etc/hosts", cp2.address, cp3.address))
	}
	cp3.must(`useradd --create-home --password='*' admin; install -D -o admin /root/.ssh/authorized_keys ~admin/.ssh/authorized_keys
echo 'admin ALL=(ALL) NOPASSWD: ALL' > /etc/sudoers.d/admin; rm "$(type -P etcdha)"`)
	cp2.write("cluster.yaml", `members:
- {name: second, peerURLs: ["https://two.example:2380"]}
- {name: cp3, peerURLs: ["https://three.example:2380"], ssh: admin@`+cp3.address+`}
`)
	const line = "etcdha recover --identity=/share/key.txt --target=cluster.yaml --yes --gone=cp1 --lose-after=2020-01-01T00:00:00Z" + store
	c.logf("%s", cp2.must(line))
	for _, n := range []*node{cp2, cp3} {
		if got := n.must(n.ownKubectl("get configmap kept -o jsonpath={.data.in}") + "; ls -d /var/lib/etcdha-recover.*/ || true"); got != "log" {
			t.Errorf("%s has %q, expected the ConfigMap from the log and no copy of etcdha", n.name, got)
		}
	}
	got := cp2.must("etcdha member list | cut -d , -f 3,4,6 | sort")
	if got != " cp3, https://three.example:2380, false\n second, https://two.example:2380, false\n" {
		t.Errorf("the members are\n%s", got)
	}
	c.until("the load balancer leads to the new hosts", func() error { return cp2.run("kubectl delete node cp1 --ignore-not-found").err() })
	cp2.hasUnchanged(before)

	cp2.must("etcdha restore kubeadm-config --now > kubeadm.yaml")
	cp4.write(atRestFile, atRestKeys)
	joined := c.joinedPortrait(cp4, cp2)
	cp2.equals(joined, "DNS:two.example", "DNS:cp2", "two.example", cp2.address, "--name=second", "--name=cp2")
	cp3.equals(joined, "DNS:three.example", "DNS:cp3", "three.example", cp3.address)
	c.serves()
	c.until("the DaemonSet of etcdha has a Pod on each node", func() error {
		return cp2.run(`kubectl -n kube-system get pods -l app.kubernetes.io/name=etcdha ` +
			`-o custom-columns=:spec.nodeName --no-headers | sort | xargs | grep 'cp2 cp3 cp4$'`).err()
	})
	c.until("the audit notices that these Pods have no image", func() error {
		r := cp2.run("etcdha audit --only=backup-scheduled")
		if !strings.Contains(r.stdout, "DaemonSet kube-system/etcdha takes no backups: none of its Pods is ready") {
			return fmt.Errorf("%+v", r)
		}
		return nil
	})
	c.canUpgrade(cp2, cp3)
}

const daemonOfNewHosts = `stores: {here: {url: /var/backups/etcd}}
clusters:
- name: production
  endpoints: [https://127.0.0.1:2379]
  local: https://127.0.0.1:2379
  stores: [here]
  jobs: {snapshot: {schedule: "0 * * * *"}}
`

// ConfigMaps are encrypted, as in the examples of Kubernetes.
const (
	atRestFile = "/etc/kubernetes/pki/at-rest.yaml"
	atRestKeys = `apiVersion: apiserver.config.k8s.io/v1
kind: EncryptionConfiguration
resources:
- resources: [secrets, configmaps]
  providers: [{aescbc: {keys: [{name: key1, secret: bm90LWEtc2VjcmV0LTEyMw==}]}}]
`
)

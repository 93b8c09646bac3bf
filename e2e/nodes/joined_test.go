//go:build linux

package nodes

import (
	"slices"
	"strings"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/e2e/lab"
)

const patchesDir = "/etc/kubernetes/patches"

// customized has the settings of a node that kubeadm does not store in its ConfigMap.
var customized = lab.Kubeadm{Init: "{localAPIEndpoint: {bindPort: 7443}, patches: {directory: " + patchesDir + "}}"}

// bootWithPatches boots a new host that has the patches for customized.
func (c *cluster) bootWithPatches(name string) *node {
	c.t.Helper()
	n := c.boot(name)
	n.installPatches()
	n.write(patchesDir+"/etcd.yaml", "metadata: {annotations: {patched: etcd}}\n")
	n.write(patchesDir+"/kube-apiserver.yaml", "spec: {terminationGracePeriodSeconds: 10}\n")
	n.write(patchesDir+"/kubeletconfiguration.yaml", "maxPods: 42\n")
	return n
}

// installPatches copies the patches of the lab to where backups find them.
func (n *node) installPatches() { n.must("cp -rT " + lab.Patches + " " + patchesDir) }

// ownKubectl returns a line that asks the customized kube-apiserver of the node, and not the load balancer.
func (n *node) ownKubectl(arguments string) string {
	return "kubectl --server=https://" + n.address + ":7443 " + arguments
}

// describeNode prints what kubeadm has made of a host, each line with the name of its source. It omits keys, the members that etcd was
// started with, what controllers add to a Node later, and two files in which kubeadm init and kubeadm join differ.
const describeNode = `cd /etc/kubernetes
kubectl get node "$NODE" -o go-template='{{range $k, $v := .metadata.labels}}label {{$k}}={{$v}}
{{end}}{{range $k, $v := .metadata.annotations}}annotation {{$k}}={{$v}}
{{end}}{{range .spec.taints}}taint {{.key}}:{{.effect}}
{{end}}' | grep -v -e '^taint node.kubernetes.io/' -e '^annotation node.alpha.kubernetes.io/ttl'
stat -c '%n %a %U' *.conf manifests/* pki/*.* pki/etcd/* /var/lib/etcd | grep -v -e '^super-admin.conf' -e '^pki/sa.pub'
grep '' manifests/* /var/lib/kubelet/{*config.yaml,kubeadm-flags.env} | grep -v -e --initial-cluster=
grep -E 'server:|client-certificate:|client-key:' {admin,controller-manager,scheduler,kubelet}.conf
for file in pki/{apiserver,etcd/server,etcd/peer}.crt /var/lib/kubelet/pki/kubelet-client-current.pem; do
  openssl x509 -in $file -noout -subject -ext subjectAltName | tr , '\n' | sed "s|^ *|$file |"
done`

// portrait returns the sorted lines of describeNode, without the name and the address of the node. same has more pairs of words to replace.
func (n *node) portrait(same ...string) []string {
	n.t.Helper()
	n.cluster.until(n.name+" is Ready", func() error { return n.run("kubectl wait --for=condition=Ready --timeout=60s node/" + n.name).err() })
	var printed string
	n.cluster.until(n.name+" is described", func() (err error) { // the load balancer may still lead to a lost node
		printed, err = n.host.Output(n.t.Context(), "set -eo pipefail; NODE="+n.name+"\n"+describeNode)
		return err
	})
	printed = strings.NewReplacer(same...).Replace(printed)
	printed = strings.NewReplacer(lab.Endpoint, "ENDPOINT", "192.0.2.20", "ENDPOINT", n.address, "ADDRESS", n.name, "NODE").Replace(printed)
	lines := strings.Split(printed, "\n")
	slices.Sort(lines)
	return slices.Compact(lines)
}

// joinedPortrait joins a new host to a restored node by the manual, and returns its portrait. That has to show the settings of the cluster.
func (c *cluster) joinedPortrait(n, via *node) []string {
	c.t.Helper()
	line := strings.TrimSpace(via.must(blocks(c.t, "restore.md", "Add nodes after a restore")[0]))
	n.must(line + " --apiserver-bind-port=7443 --patches=" + patchesDir + " --ignore-preflight-errors=SystemVerification")
	lines := n.portrait()
	for _, want := range []string{
		"label node-role.kubernetes.io/control-plane=", "taint node-role.kubernetes.io/control-plane:NoSchedule",
		"imageGCHighThresholdPercent: 100", "maxPods: 42",
		"--secure-port=7443", "patched: etcd", "--initial-cluster-state=existing",
		"client-certificate: /var/lib/kubelet/pki/kubelet-client-current.pem",
	} {
		if !slices.ContainsFunc(lines, func(line string) bool { return strings.HasSuffix(line, want) }) {
			c.t.Errorf("%s lacks %q:\n%s", n.name, want, strings.Join(lines, "\n"))
		}
	}
	return lines
}

// equals compares the node with the portrait of one that kubeadm has joined.
func (n *node) equals(joined []string, same ...string) {
	n.t.Helper()
	if diff := cmp.Diff(joined, n.portrait(same...)); diff != "" {
		n.t.Errorf("%s differs from a node that kubeadm has joined (-joined +%[1]s):\n%s", n.name, diff)
	}
}

// kubeadmObjects returns the objects that kubeadm init would replace.
// Each has its revision, or its generation if a controller writes its status.
func (n *node) kubeadmObjects() string {
	n.t.Helper()
	var printed string
	n.cluster.until("the objects of kubeadm are read", func() (err error) {
		printed, err = n.host.Output(n.t.Context(), `set -eo pipefail
kubectl -n kube-system get configmaps kubeadm-config kubelet-config kube-proxy -o yaml
kubectl -n kube-system get daemonset kube-proxy -o jsonpath='{.metadata.uid} {.metadata.generation} {.spec}'
kubectl get clusterrolebindings,rolebindings -A -o custom-columns=:metadata.name,:metadata.resourceVersion | grep kubeadm: | tr -s ' '`)
		return err
	})
	return printed
}

// hasUnchanged checks that the node serves the same kubeadmObjects as before.
func (n *node) hasUnchanged(before string) {
	n.t.Helper()
	if diff := cmp.Diff(before, n.kubeadmObjects()); diff != "" {
		n.t.Errorf("the recovery has changed restored objects:\n%s", diff)
	}
}

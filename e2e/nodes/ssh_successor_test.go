//go:build linux

package nodes

import (
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/node/kubeadmversion"
)

const secondKey = "/etc/kubernetes/pki/second.pub"

// addFlag lets kubeadm give kube-apiserver one more flag. Up to 1.30, extraArgs cannot repeat a flag.
func (n *node) addFlag(flag string) {
	patch := `[{"op": "add", "path": "/spec/containers/0/command/-", "value": "` + flag + `"}]`
	n.write(patchesDir+"/kube-apiserver-"+n.name+"+json.json", patch)
}

// The only node has a second key for service accounts, and is replaced by a command that runs on it. The programs of the new node
// fail at first, which kubeadm join does not notice up to 1.32.
func TestTheOnlyNodeReplacesItself(t *testing.T) {
	t.Parallel()
	const line = "etcdha member replace cp1 cp2 --ssh --control-plane"
	c := newLab(t)
	cp1, cp2 := c.bootWithPatches("cp1"), c.boot("cp2")
	if patch := kubeadmversion.LearnerPatch(strings.TrimSpace(cp1.must("kubeadm version -o short"))); patch != "" {
		t.Skipf("--control-plane needs kubeadm %s", patch)
	}

	cp1.must("mkdir -p /etc/kubernetes/pki; openssl ecparam -name prime256v1 -genkey -noout | openssl pkey -pubout -out " + secondKey)
	key := cp1.read(secondKey)
	cp1.addFlag("--service-account-key-file=" + secondKey)
	c.kubeadm.Init = "patches: {directory: " + patchesDir + "}"
	c.init(cp1)
	c.protect(cp1)
	cp1.must("kubectl create configmap kept")

	if !c.lab.Version().JoinWaitsForAPI() {
		cp2.addFlag("--typo")
		cp2.write(patchesDir+"/kube-scheduler+json.json",
			`[{"op": "replace", "path": "/spec/containers/0/command/0", "value": "kube-scheduler-typo"}]`)
		cp1.killAt("-> wait until cp2 serves the API", line)

		cp1.prints(line+" --wait 20s", 11, "kube-apiserver is not ready", "unknown flag: --typo", "to give it up")
		cp2.must("sed -i /--typo/d " + apiserverFile)
		cp2.eventually("curl -fsSk --max-time 10 https://127.0.0.1:6443/readyz")

		cp1.prints(line+" --wait 20s", 11, "kube-scheduler", "fix the error on cp2")
		cp1.must(`pgrep -x kube-apiserver; test -z "$(kubectl get node cp1 -o jsonpath={.spec.unschedulable})"`)
		cp2.must("sed -i s/-typo// /etc/kubernetes/manifests/kube-scheduler.yaml")
	}

	printed := cp1.prints(line+" 2>&1", 0, "add cp2 ("+cp2.address+") to the load balancer", "This host has left the cluster")
	find(t, `(?s)removed from cluster.*-> take a backup\n.*backup \S+ in s3:`, printed)
	cp1.hasRetired()
	cp1.must("test ! -e /etc/etcdha; test ! -e " + secondKey)

	c.consistsOf(cp2)
	cp2.prints("cat "+secondKey, 0, key)
	cp2.must("pgrep -ax kube-apiserver | grep " + secondKey + "; kubectl get configmap kept")
	cp2.eventually("etcdha status")
}

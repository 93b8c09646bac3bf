//go:build linux

package controlplane

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/etcdha/etcdha/internal/testing/wait"
)

const (
	manifest       = manifests + "/kube-apiserver.yaml"
	etcdManifest   = manifests + "/etcd.yaml"
	pki            = "/etc/kubernetes/pki"
	superAdmin     = "/etc/kubernetes/super-admin.conf"
	kubeadmConfig  = "/etc/kubernetes/kubeadm.yaml"
	kubeadmVersion = "v1.37.3"
)

// shared has the keys that kubeadm's documentation copies from the first host of a control plane to the
// others.
var shared = []string{"ca.crt", "ca.key", "sa.pub", "sa.key", "front-proxy-ca.crt", "front-proxy-ca.key", "etcd/ca.crt", "etcd/ca.key"}

// localEtcd returns kubeadm's configuration of a stacked etcd.
func localEtcd(initialCluster, state string) string {
	return fmt.Sprintf(`
  local:
    extraArgs:
    - {name: initial-cluster, value: %q}
    - {name: initial-cluster-state, value: %s}
    - {name: unsafe-no-fsync, value: "true"}`, initialCluster, state)
}

// externalEtcd returns kubeadm's configuration of an external etcd.
func externalEtcd(endpoints []string) string {
	return fmt.Sprintf(`
  external:
    endpoints: ["%s"]
    caFile: %[2]s/etcd/ca.crt
    certFile: %[2]s/apiserver-etcd-client.crt
    keyFile: %[2]s/apiserver-etcd-client.key`, strings.Join(endpoints, `", "`), pki)
}

// shutdownDelay is how long an apiserver serves after SIGTERM: shorter than kubelet's grace period, and long
// enough to be noticed.
const shutdownDelay = "2s"

func initConfiguration(h *host) string {
	patched := ""
	if h.endsQuickly {
		patched = "patches: {directory: " + patches + "}\n"
	}
	return fmt.Sprintf(`apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
nodeRegistration: {name: %s}
localAPIEndpoint: {advertiseAddress: %s, bindPort: 6443}
%s`, h.name, h.address, patched)
}

// patches has changes of kubeadm's manifests.
const patches = "/etc/kubernetes/patches"

// endQuickly lets kubelet end apiservers after 10 s, and not after 30. One that waits for a lost etcd does not react to SIGTERM.
func (s *site) endQuickly() {
	for _, h := range s.hosts() {
		h.write(patches+"/kube-apiserver.yaml", "spec: {terminationGracePeriodSeconds: 10}\n")
		h.endsQuickly = true
	}
}

func (h *host) clusterConfiguration(etcd string) string {
	network := h.address[:strings.LastIndex(h.address, ".")]
	election := fmt.Sprintf(`
  - {name: leader-elect-lease-duration, value: %v}
  - {name: leader-elect-renew-deadline, value: %v}
  - {name: leader-elect-retry-period, value: %v}`, quick.lease, quick.renew, quick.retry)
	return fmt.Sprintf(`apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: %[1]s
encryptionAlgorithm: ECDSA-P256 # RSA keys for all hosts take minutes
controlPlaneEndpoint: %[2]s.10:6443
apiServer:
  certSANs: [%[2]s.10, %[2]s.11, %[2]s.21] # .21 is that of a load balancer
  extraArgs:
  - {name: shutdown-delay-duration, value: %[3]s}
controllerManager:
  extraArgs: # one controller: the nodes have no kubelet that would renew their leases
  - {name: controllers, value: serviceaccount-controller}%[4]s
scheduler:
  extraArgs:%[4]s
etcd:%[5]s
`, kubeadmVersion, network, shutdownDelay, election, etcd)
}

// kubeadm runs a phase of kubeadm init on the host, with its configuration of etcd.
func (h *host) kubeadm(etcd string, phase ...string) {
	h.t.Helper()
	h.write(kubeadmConfig, initConfiguration(h)+"---\n"+h.clusterConfiguration(etcd))
	args := append([]string{tool("kubernetes/kubeadm"), "init", "phase"}, phase...)
	h.must(append(args, "--config="+kubeadmConfig)...)
}

// certificates creates the certificates of a host with the CAs of the first one.
func (h *host) certificates(first *host) {
	h.t.Helper()
	if h != first {
		for _, name := range shared {
			h.write(pki+"/"+name, first.read(pki+"/"+name))
		}
	}
	// With the configuration of a stacked etcd: for an external one, kubeadm creates no certificates.
	h.kubeadm(localEtcd("", "new"), "certs", "all")
	h.kubeadm(localEtcd("", "new"), "kubeconfig", "super-admin")
}

// startEtcd lets kubelet run a member of etcd on the host.
func (h *host) startEtcd(initialCluster, state string) {
	h.t.Helper()
	h.kubeadm(localEtcd(initialCluster, state), "etcd", "local")
}

// startAPIServer lets kubelet run an apiserver on the host.
func (h *host) startAPIServer(etcd string) {
	h.t.Helper()
	h.kubeadm(etcd, "control-plane", "apiserver")
}

// peer returns the member of the host for --initial-cluster.
func (h *host) peer() string { return fmt.Sprintf("%s=https://%s:2380", h.name, h.address) }

func (h *host) peerURL() string   { return "https://" + h.address + ":2380" }
func (h *host) clientURL() string { return "https://" + h.address + ":2379" }

func clientURLs(hosts ...*host) []string {
	var urls []string
	for _, h := range hosts {
		urls = append(urls, h.clientURL())
	}
	return urls
}

// etcdFlags returns the flags with which etcdha and etcdctl connect to these members from any host.
func etcdFlags(members ...*host) []string {
	return []string{
		"--endpoints=" + strings.Join(clientURLs(members...), ","),
		"--cacert=" + pki + "/etcd/ca.crt",
		"--cert=" + pki + "/etcd/healthcheck-client.crt", "--key=" + pki + "/etcd/healthcheck-client.key",
	}
}

// removeEtcd removes the member of a host, with its data.
func (h *host) removeEtcd() {
	if err := os.Remove(h.path(etcdManifest)); err != nil && !errors.Is(err, os.ErrNotExist) {
		h.t.Error(err)
	}
	err := wait.For(h.t.Context(), wait.Patience, func(context.Context) error {
		for _, r := range h.runs() {
			if r.Container == "etcd" && r.Ended.IsZero() {
				return fmt.Errorf("process %d runs since %v", r.PID, r.Started)
			}
		}
		return nil
	})
	if err != nil {
		h.t.Errorf("%s: etcd does not end: %v", h.name, err)
	}
	if err := os.RemoveAll(h.path(filepath.Join("/var/lib/etcd", "member"))); err != nil {
		h.t.Error(err)
	}
}

//go:build linux

package nodes

import (
	"fmt"
	"os"
	"testing"

	"github.com/etcdha/etcdha/e2e/lab"
	"github.com/etcdha/etcdha/internal/testing/need"
)

// tree is the checkout, and bin the directory in which make builds programs.
const (
	tree = "../.."
	bin  = tree + "/bin"
)

func TestMain(m *testing.M) {
	isPart, err := lab.RunPart()
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2) //nolint:forbidigo // a test binary's own exit
	}
	if !isPart {
		checkMachine(need.Suite())
		m.Run()
	}
}

// checkMachine skips all tests unless this machine can run them.
func checkMachine(t need.T) {
	const target = "test-nodes"
	need.Root(t, target)
	need.Time(t, target)
	need.Etcdha(t)
	need.Programs(t, "bin/etcd37/etcd", "bin/etcd37/etcdctl", "bin/etcd37/etcdutl", "bin/helm", "bin/versitygw")
	kubernetes := []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubeadm", "kubectl", "kubelet", "kube-proxy"}
	for _, name := range kubernetes {
		need.Built(t, "kubernetes/"+name)
	}
	need.Installed(t, target, "buildah", "busybox", "containerd", "haproxy", "ip", "iptables", "runc", "sshd", "systemctl")
}

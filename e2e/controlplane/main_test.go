//go:build linux

package controlplane

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/need"
)

// bin is the directory in which make builds programs.
var bin = need.Bin()

// partVariable selects what the test binary does: start the lab, run the tests as the lab, or be a host.
const partVariable = "ETCDHA_TEST_PART"

func TestMain(m *testing.M) {
	code, err := play(m, os.Getenv(partVariable))
	if err != nil {
		fmt.Fprintf(os.Stderr, "controlplane: %v\n", err)
		os.Exit(2) //nolint:forbidigo // a test binary's own exit
	}
	os.Exit(code) //nolint:forbidigo // likewise
}

func play(m *testing.M, part string) (int, error) {
	switch part {
	case "host":
		return 0, playHost()
	case "lab":
		if err := openLab(); err != nil {
			return 0, fmt.Errorf("make a network: %w", err)
		}
		return m.Run(), nil
	}
	checkMachine(need.Suite())
	return enterLab()
}

// checkMachine skips all tests unless this machine can run them.
func checkMachine(t need.T) {
	const target = "test-kubernetes"
	need.Root(t, target)
	need.Time(t, target)
	need.Etcdha(t)
	need.Programs(t, "bin/etcd37/etcd", "bin/etcd37/etcdctl", "bin/etcd37/etcdutl", "bin/helm", "bin/versitygw")
	for _, name := range []string{"kube-apiserver", "kube-controller-manager", "kube-scheduler", "kubeadm", "kubectl"} {
		need.Built(t, "kubernetes/"+name)
	}
	need.Installed(t, target, "haproxy", "ip", "nginx", "openssl")
}

// tool returns the path of a built binary, such as "etcd37/etcdctl".
func tool(name string) string {
	name = filepath.Join(bin, name)
	_, _ = os.Stat(name) // so that go test runs the tests again if the binary has changed
	return name
}

// output runs a command in the lab, and returns its output.
func output(name string, args ...string) (string, error) {
	out, err := exec.Command(name, args...).CombinedOutput()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w: %s", name, strings.Join(args, " "), err, out)
	}
	return string(out), nil
}

//go:build linux

package controlplane

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
)

// bin is the directory in which make builds programs.
var bin string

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
	var err error
	if bin, err = filepath.Abs("../../bin"); err != nil {
		return 0, err
	}
	switch part {
	case "host":
		return 0, playHost()
	case "lab":
		if err := openLab(); err != nil {
			return 0, fmt.Errorf("make a network: %w", err)
		}
		return m.Run(), nil
	}
	for _, name := range []string{"etcdha", "kubernetes/kube-apiserver", "kubernetes/kube-controller-manager", "kubernetes/kube-scheduler", "kubernetes/kubeadm", "etcd37/etcd"} {
		if _, err := os.Stat(tool(name)); err != nil {
			return 0, fmt.Errorf("%w\nhint: make test-kubernetes builds what these tests run", err)
		}
	}
	for command, in := range map[string]string{"ip": "iproute2", "haproxy": "haproxy", "nginx": "libnginx-mod-stream", "openssl": "openssl"} {
		if _, err := exec.LookPath(command); err != nil {
			return 0, fmt.Errorf("%w\nhint: it is in Debian's package %s", err, in)
		}
	}
	return enterLab()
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

// check ends the test unless err is nil.
func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

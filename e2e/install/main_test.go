//go:build linux

package install

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/manual"
	"github.com/etcdha/etcdha/internal/testing/need"
)

var (
	tree string // the root of the repository
	work string // a temporary directory for all tests
)

func TestMain(m *testing.M) {
	checkMachine(need.Suite())
	if err := prepare(); err != nil {
		fmt.Fprintf(os.Stderr, "install: %v\n", err)
		_ = os.RemoveAll(work)
		os.Exit(2) //nolint:forbidigo // a test binary's own exit
	}
	defer func() { _ = os.RemoveAll(work) }()
	m.Run()
}

// checkMachine skips all tests unless this machine can run them.
func checkMachine(t need.T) {
	const target = "test-install"
	need.Root(t, target)
	need.Time(t, target)
	need.Programs(t, "bin/goreleaser", "bin/kubernetes/kubeadm", "bin/etcd37/etcd")
	need.Installed(t, target, "curl", "fish", "ip", "man", "rpm", "ssh-keygen", "systemctl", "zsh")
}

func prepare() (err error) {
	if tree, err = filepath.Abs("../.."); err != nil {
		return err
	}
	if err := findCgroup(); err != nil {
		return err
	}
	if work, err = os.MkdirTemp("", "etcdha-install-"); err != nil {
		return err
	}
	return publish()
}

// output runs a command on this machine, and returns its standard output.
func output(name string, args ...string) (string, error) {
	cmd, stderr := exec.Command(name, args...), new(strings.Builder)
	cmd.Stderr = stderr
	out, err := cmd.Output()
	if err != nil {
		return "", fmt.Errorf("%s %s: %w\n%s%s", name, strings.Join(args, " "), err, out, stderr)
	}
	return strings.TrimSpace(string(out)), nil
}

// blocks returns the indented blocks under a heading of a page in docs.
func blocks(page, heading string) ([]string, error) {
	return manual.Blocks("docs/"+page, heading, "sh")
}

// lines returns all blocks under a heading of install.md. A block that the test does not know of fails it.
func lines(t *testing.T, heading string, count int) []string {
	t.Helper()
	found, err := blocks("install.md", heading)
	expect.NoError(t, err)
	if len(found) != count {
		t.Fatalf("install.md has %d blocks under %q, and the test types %d", len(found), heading, count)
	}
	return found
}

//go:build linux

package install

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strconv"
	"strings"
	"syscall"
	"testing"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// A host is a Debian whose first process is systemd. It has bin of the repository in /run/test/bin, and the releases in
// /run/test/published.
type host struct {
	t   *testing.T
	pid int      // of systemd
	env []string // of the shell
}

// boot starts a host for the rest of the test. Each of shares is NAME=PATH, another directory for /run/test.
func boot(t *testing.T, shares ...string) *host {
	t.Helper()
	cgroup := newCgroup(t)
	log, err := os.Create(filepath.Join(t.TempDir(), "boot.log"))
	expect.NoError(t, err)
	defer log.Close()
	cmd := exec.Command("sh",
		append([]string{"testdata/boot.sh", t.TempDir(), "bin=" + tree + "/bin", "published=" + work + "/published"}, shares...)...)
	cmd.Stdout, cmd.Stderr = log, log
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags: syscall.CLONE_NEWNS | syscall.CLONE_NEWPID | syscall.CLONE_NEWNET |
			syscall.CLONE_NEWUTS | syscall.CLONE_NEWIPC | syscall.CLONE_NEWCGROUP,
		UseCgroupFD: true, CgroupFD: int(cgroup.Fd()), Setsid: true, Pdeathsig: syscall.SIGKILL,
	}
	runtime.LockOSThread() // the parent-death signal is sent when the thread ends, which is now after the test
	expect.NoError(t, cmd.Start())
	t.Cleanup(func() { _, _ = cmd.Process.Kill(), cmd.Wait() })

	h := &host{t: t, pid: cmd.Process.Pid, env: []string{"PATH=/usr/local/bin:/usr/sbin:/usr/bin", "HOME=/root", "LANG=C.UTF-8"}}
	wait.Until(t, "systemd runs", func(context.Context) error { // until then, a command would see the files of this machine
		stat, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", h.pid))
		if err != nil || strings.Contains(string(stat), ") Z ") {
			said, _ := os.ReadFile(log.Name())
			t.Fatalf("the host did not boot:\n%s", said)
		}
		return wait.That(strings.Contains(string(stat), " (systemd) "), "the first process is %s", stat)
	})
	h.until("mkdir -p -m 700 /root/work && systemctl is-active multi-user.target")
	t.Cleanup(func() {
		if t.Failed() {
			out, _ := h.try("journalctl -u etcdha -n 50; systemctl --failed")
			t.Log(out)
		}
	})
	return h
}

// commandLimit ends lines that hang.
const commandLimit = 5 * time.Minute

// try types lines into a shell of root, which ends at the first failure.
func (h *host) try(lines string) (string, error) {
	ctx, cancel := context.WithTimeout(context.Background(), commandLimit)
	defer cancel()
	cmd := exec.CommandContext(ctx, "nsenter", "--all", "--root", "--wd", "--target", strconv.Itoa(h.pid),
		"bash", "-euc", "[ ! -d /root/work ] || cd /root/work\n"+lines)
	cmd.Env, cmd.WaitDelay = h.env, time.Second
	out, err := cmd.CombinedOutput()
	return string(out), err
}

// must runs lines that have to succeed, and to print a match of each pattern.
func (h *host) must(lines string, patterns ...string) string {
	h.t.Helper()
	out, err := h.try(lines)
	if err != nil {
		h.t.Fatalf("%s\n%v\n%s", lines, err, out)
	}
	for _, pattern := range patterns {
		if !regexp.MustCompile("(?m)" + pattern).MatchString(out) {
			h.t.Fatalf("%s\nprints no match of %s:\n%s", lines, pattern, out)
		}
	}
	return out
}

// until runs lines until they succeed.
func (h *host) until(lines string) {
	h.t.Helper()
	wait.Until(h.t, lines, func(context.Context) error {
		out, err := h.try(lines)
		return wait.That(err == nil, "%w: %s", err, out)
	})
}

// etcdctl waits long enough for a busy machine.
const etcdctl = "/run/test/bin/etcd37/etcdctl --dial-timeout 1m --command-timeout 1m"

// kubeadm gives the host the certificates and the etcd of a control-plane node. systemd runs the command of the static pod.
func (h *host) kubeadm() {
	h.t.Helper()
	h.must(`ip address add 192.0.2.1/24 dev lo
cat >kubeadm.yaml <<END
apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint: {advertiseAddress: 192.0.2.1}
---
apiVersion: kubeadm.k8s.io/v1beta4
kind: ClusterConfiguration
kubernetesVersion: $(/run/test/bin/kubernetes/kubeadm version -o short)
END
for phase in certs\ etcd-{ca,server,peer,healthcheck-client} 'etcd local'; do
  /run/test/bin/kubernetes/kubeadm init phase $phase --config kubeadm.yaml
done`)

	var pod struct {
		Spec struct{ Containers []struct{ Command []string } }
	}
	expect.NoError(h.t, yaml.Unmarshal([]byte(h.must("cat /etc/kubernetes/manifests/etcd.yaml")), &pod))
	h.etcd(pod.Spec.Containers[0].Command[1:]...)

	h.must(`cd /etc/kubernetes/pki/etcd
` + etcdctl + ` --endpoints https://127.0.0.1:2379 --cacert ca.crt --cert peer.crt --key peer.key put /registry/namespaces/default x`)
}

// etcd starts a member, and waits until it is ready.
func (h *host) etcd(flags ...string) {
	h.t.Helper()
	h.must("systemd-run --unit etcd --service-type notify /run/test/bin/etcd37/etcd " + strings.Join(flags, " "))
}

// cgroups is the start of the names of the hosts' cgroups, which are children of that of this process.
var cgroups string

// findCgroup sets cgroups, and removes the empty ones that killed tests have left.
func findCgroup() error {
	mount, err := output("findmnt", "--noheadings", "--first-only", "--types", "cgroup2", "--output", "TARGET")
	if err != nil {
		return err
	}
	own, err := output("sed", "-n", "s/^0:://p", "/proc/self/cgroup")
	if err != nil {
		return err
	}
	cgroups = filepath.Join(mount, own, "etcdha-test-")
	left, err := filepath.Glob(cgroups + "*")
	for _, dir := range left {
		pid, _, _ := strings.Cut(strings.TrimPrefix(dir, cgroups), "-")
		if _, err := os.Stat("/proc/" + pid); errors.Is(err, os.ErrNotExist) {
			_ = removeCgroup(dir) // it may still have processes
		}
	}
	return err
}

func newCgroup(t *testing.T) *os.File {
	t.Helper()
	dir, err := os.MkdirTemp(filepath.Dir(cgroups), fmt.Sprint(filepath.Base(cgroups), os.Getpid(), "-"))
	expect.NoError(t, err)
	t.Cleanup(func() {
		wait.Until(t, dir+" is removed", func(context.Context) error { return removeCgroup(dir) })
	})
	expect.NoError(t, os.Chmod(dir, 0o755))
	f, err := os.Open(dir)
	expect.NoError(t, err)
	t.Cleanup(func() { f.Close() })
	return f
}

// removeCgroup removes a cgroup with its children. It fails while they have processes.
func removeCgroup(dir string) error {
	_, err := output("find", dir, "-depth", "-type", "d", "-delete")
	return err
}

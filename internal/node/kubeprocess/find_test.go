package kubeprocess_test

import (
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"testing"

	"github.com/etcdha/etcdha/internal/node/kubeprocess"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/internal/testing/need"
)

// apiserver is the name of a process that replaces kube-apiserver. Another name avoids conflicts with other
// tests on this machine.
const apiserver = "kube-apiserver-of-a-test"

func TestMain(m *testing.M) {
	if filepath.Base(os.Args[0]) == apiserver {
		_, _ = os.Stdout.WriteString("ready\n")
		_, _ = io.Copy(io.Discard, os.Stdin) // ends with the parent
		return
	}
	m.Run()
}

func TestARunningProcessIsFound(t *testing.T) {
	need.Linux(t) // /proc
	named := func(name string) func([]string) bool {
		return func(args []string) bool { return filepath.Base(args[0]) == name }
	}
	if pid := kubeprocess.Find("/proc", named(apiserver)); pid != "" {
		t.Fatalf("process %s already has the name %s", pid, apiserver)
	}
	link := filepath.Join(t.TempDir(), apiserver)
	must.Do(os.Symlink(must.Get(os.Executable()), link))
	cmd := exec.Command(link, "--etcd-servers=https://127.0.0.1:2379", "kube-scheduler")
	stdin, stdout := must.Get(cmd.StdinPipe()), must.Get(cmd.StdoutPipe())
	must.Do(cmd.Start())
	must.Get(io.ReadFull(stdout, make([]byte, len("ready\n"))))

	if pid := kubeprocess.Find("/proc", named(apiserver)); pid != strconv.Itoa(cmd.Process.Pid) {
		t.Errorf("found process %q, want %d", pid, cmd.Process.Pid)
	}
	for _, other := range []string{"kube-scheduler", link, apiserver[:20]} {
		if pid := kubeprocess.Find("/proc", named(other)); pid == strconv.Itoa(cmd.Process.Pid) {
			t.Errorf("found as %s", other)
		}
	}

	stdin.Close()
	must.Do(cmd.Wait())
	if pid := kubeprocess.Find("/proc", named(apiserver)); pid != "" {
		t.Errorf("process %s is found when it has ended", pid)
	}
}

// /proc on Linux: arguments end with a zero byte, kernel threads have none, and processes can end at any
// time.
func TestProcessTable(t *testing.T) {
	proc := t.TempDir()
	for dir, cmdline := range map[string]string{
		"1":    "/sbin/init\x00",
		"2":    "", // a kernel thread
		"30":   "vi\x00/etc/kubernetes/manifests/kube-apiserver\x00",
		"31":   "/code/apiserver\x00--secure-port=5443\x00", // Calico's, which runs during a restore
		"self": "kube-apiserver\x00",
	} {
		must.Do(os.MkdirAll(filepath.Join(proc, dir), 0o700))
		must.Do(os.WriteFile(filepath.Join(proc, dir, "cmdline"), []byte(cmdline), 0o600))
	}
	must.Do(os.Symlink("/nowhere", filepath.Join(proc, "4"))) // as of an ended process

	if pid := kubeprocess.Find(proc, kubeprocess.IsAPIServer); pid != "" {
		t.Errorf("found process %s", pid)
	}

	for _, command := range []string{
		"kube-apiserver", "/usr/local/bin/kube-apiserver\x00--etcd-servers=x\x00",
		"/opt/kubernetes/kube-apiserver-1.30.2\x00--etcd-servers=x\x00", "/hyperkube\x00kube-apiserver\x00--etcd-servers=x\x00",
	} {
		must.Do(os.MkdirAll(filepath.Join(proc, "500"), 0o700))
		must.Do(os.WriteFile(filepath.Join(proc, "500", "cmdline"), []byte(command), 0o600))
		if pid := kubeprocess.Find(proc, kubeprocess.IsAPIServer); pid != "500" {
			t.Errorf("%q: found process %q", command, pid)
		}
	}

	if pid := kubeprocess.Find(filepath.Join(proc, "missing"), kubeprocess.IsAPIServer); pid != "" {
		t.Errorf("found process %s on a system without a process table", pid)
	}
}

package provision_test

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"
	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/need"
)

// hostRoot is set in the process that onNewHost starts.
var hostRoot = flag.String("host-root", "", "mount the root of a new host at this `DIR`, as its first process")

// Every new host has these.
const (
	hostName     = "node1"
	ownAddress   = "192.0.2.1"
	otherAddress = "192.0.2.2" // for a second member, and for a move
	releasedEtcd = "/opt/etcd/etcd"
	coverDir     = "/cover"
)

// network makes a connection to each address come from the other one. etcd looks for that in the certificate of a peer.
const network = `link set lo up
addr add %[1]s dev lo
addr add %[2]s dev lo
route replace local %[1]s dev lo src %[2]s
route replace local %[2]s dev lo src %[1]s
`

// onNewHost runs a top-level test again, as the first process of new namespaces, and plays the story there. That host has an empty
// root file system in memory, and a network that leads nowhere. The kernel ends all its processes when the story ends.
func onNewHost(t *testing.T, story func(*testing.T, *machine)) {
	t.Helper()
	etcd := need.Built(t, "etcd37/etcd")
	if *hostRoot != "" {
		boot(t, filepath.Dir(etcd))
		story(t, newMachine(t))
		return
	}

	need.UserNamespaces(t, "test")
	need.Programs(t, "ip")
	t.Parallel()
	runtime.LockOSThread() // the parent-death signal is sent when the thread ends
	defer runtime.UnlockOSThread()

	cmd := exec.CommandContext(t.Context(), os.Args[0], "-test.v", "-test.run=^"+t.Name()+"$", "-host-root="+t.TempDir(),
		"-test.gocoverdir="+flag.Lookup("test.gocoverdir").Value.String())
	cmd.Env = []string{"PATH=" + os.Getenv("PATH"), "GORACE=atexit_sleep_ms=0"}
	cmd.SysProcAttr = &syscall.SysProcAttr{
		Cloneflags:  unix.CLONE_NEWUSER | unix.CLONE_NEWNS | unix.CLONE_NEWPID | unix.CLONE_NEWNET | unix.CLONE_NEWUTS,
		UidMappings: []syscall.SysProcIDMap{{HostID: os.Geteuid(), Size: 1}},
		GidMappings: []syscall.SysProcIDMap{{HostID: os.Getegid(), Size: 1}},
		Pdeathsig:   syscall.SIGKILL,
	}

	out, err := cmd.CombinedOutput()
	if err != nil || !strings.Contains(string(out), "--- PASS: "+t.Name()) {
		t.Errorf("on the new host: %v\n%s", err, out)
	}
}

// boot sets up the network and replaces the root. Of the real files, only /dev/null and the coverage data stay writable.
func boot(t *testing.T, etcdDir string) {
	if os.Getpid() != 1 {
		t.Fatal("-host-root is only for the process that onNewHost starts")
	}
	expect.NoError(t, unix.Sethostname([]byte(hostName)))
	ip := exec.Command("ip", "-batch", "-")
	ip.Stdin = strings.NewReader(fmt.Sprintf(network, ownAddress, otherAddress))
	if out, err := ip.CombinedOutput(); err != nil {
		t.Fatalf("ip: %v\n%s", err, out)
	}

	expect.NoError(t, unix.Mount("", "/", "", unix.MS_REC|unix.MS_PRIVATE, ""))
	mount(t, "tmpfs", "/", "tmpfs", 0)
	mount(t, "proc", "/proc", "proc", unix.MS_NOSUID|unix.MS_NODEV|unix.MS_NOEXEC)
	for _, dir := range []string{"/bin", "/lib", "/lib64", "/usr/bin", "/usr/lib", "/usr/lib64"} { // for the shell
		if fileutil.Exist(dir) {
			bindReadOnly(t, dir, dir)
		}
	}
	for _, dir := range []string{"/lib/systemd", "/usr/lib/systemd"} { // they may have a real unit of etcd
		if fileutil.Exist(dir) {
			mount(t, "tmpfs", dir, "tmpfs", 0)
		}
	}
	bindReadOnly(t, etcdDir, filepath.Dir(releasedEtcd))
	write(t, *hostRoot+os.DevNull, "")
	expect.NoError(t, unix.Mount(os.DevNull, *hostRoot+os.DevNull, "", unix.MS_BIND, ""))
	if dir := flag.Lookup("test.gocoverdir").Value.String(); dir != "" {
		mount(t, dir, coverDir, "", unix.MS_BIND)
		expect.NoError(t, flag.Set("test.gocoverdir", coverDir))
	}

	expect.NoError(t, os.Chdir(*hostRoot))
	expect.NoError(t, unix.PivotRoot(".", "."))
	expect.NoError(t, unix.Unmount(".", unix.MNT_DETACH)) // the old root
	expect.NoError(t, os.Chdir("/"))
	for _, dir := range []string{"/tmp", "/var/lib", "/usr/local/bin", "/run/systemd/system", "/etc/systemd/system"} {
		expect.NoError(t, os.MkdirAll(dir, 0o755))
	}
}

// mount takes a directory of the new host.
func mount(t *testing.T, source, dir, kind string, flags uintptr) {
	t.Helper()
	expect.NoError(t, os.MkdirAll(*hostRoot+dir, 0o755))
	if err := unix.Mount(source, *hostRoot+dir, kind, flags, ""); err != nil {
		t.Fatalf("mount %s at %s: %v", source, dir, err)
	}
}

func bindReadOnly(t *testing.T, source, dir string) {
	t.Helper()
	var disk unix.Statfs_t
	expect.NoError(t, unix.Statfs(source, &disk))
	locked := uintptr(disk.Flags) & (unix.MS_NOSUID | unix.MS_NODEV | unix.MS_NOEXEC) // a user namespace may not clear them
	mount(t, source, dir, "", unix.MS_BIND|unix.MS_REC)
	mount(t, "", dir, "", unix.MS_REMOUNT|unix.MS_BIND|unix.MS_RDONLY|locked)
}

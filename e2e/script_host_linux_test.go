package e2e

import (
	"context"
	"flag"
	"maps"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/dnstest"
	"github.com/etcdha/etcdha/internal/testing/manual"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// hostScript is set in the process that TestHostScripts starts for a script.
var hostScript = flag.String("host-script", "", "run this `FILE`, as the first process of a host")

// bootHost makes a host of new namespaces: the addresses 127.0.0.0/8 and 192.0.2.0/24 with all their ports, its own
// processes, an empty /var/lib, and itself as the only DNS server. No network leads anywhere else.
const bootHost = `
ip link set lo up
ip addr add 192.0.2.1/24 dev lo
mount -t tmpfs tmpfs /var/lib
echo nameserver 127.0.0.1 >/var/lib/resolv.conf
mount --bind /var/lib/resolv.conf /etc/resolv.conf
exec "$@"
`

// TestHostScripts runs the scripts in testdata/host, each on a host of its own. Besides the commands of TestScripts they
// have:
//
//	dns FILE                    answer DNS queries with the records in FILE
//	endless ADDRESS [ENDPOINT]  serve a page without end, or pass requests on to an etcd and serve a snapshot without end
//	eventually CMD...           run a command until it succeeds
//	example PAGE PREFIX CMD...  pass a command of the manual to CMD, and compare the output with the page
//	kubeapi CERT KEY CONFIGMAP  serve /readyz and the file of kubeadm's ConfigMap at 127.0.0.1:6443
//	kubelet FILE                run the etcd in the manifest of a static pod, and wait until its probes pass
//	ownetc                      replace /etc by a copy that the script may change
//	setenv NAME                 set a variable to the first line of stdout
//	threeways RE CMD...         run a command of etcdha with its settings from three places; see cmdThreeWays
func TestHostScripts(t *testing.T) {
	if *hostScript != "" {
		params := scriptParams(t)
		params.Files = []string{*hostScript}
		maps.Copy(params.Cmds, map[string]func(*testscript.TestScript, bool, []string){
			"dns": cmdDNS, "endless": cmdEndless, "eventually": cmdEventually, "kubelet": cmdKubelet, "ownetc": cmdOwnEtc,
			"kubeapi": cmdKubeAPI, "setenv": cmdSetenv, "threeways": cmdThreeWays, "example": cmdExample(t),
		})
		testscript.Run(t, params)
		return
	}
	runOnHosts(t, "testdata/host", "test")
}

func TestFurtherHostScripts(t *testing.T) {
	rounds.FullOnly(t)
	runOnHosts(t, "testdata/host/further", "test-gate")
}

func TestNightlyHostScripts(t *testing.T) {
	rounds.FullOnly(t)
	runOnHosts(t, "testdata/host/nightly", "test-long")
}

func TestHostScripts_long(t *testing.T) { runOnHosts(t, "testdata/host/long", "test-long") }

// runOnHosts runs each script of a directory in a process of its own, which is the first one of a new host.
// target is the make target that runs the scripts.
func runOnHosts(t *testing.T, dir, target string) {
	t.Parallel()
	dependOnBinaries()
	scripts, err := filepath.Glob(filepath.Join(dir, "*.txtar"))
	if err != nil || len(scripts) == 0 {
		t.Fatalf("no scripts: %v", err)
	}

	for _, script := range scripts {
		t.Run(strings.TrimSuffix(filepath.Base(script), ".txtar"), func(t *testing.T) {
			t.Parallel()
			need.UserNamespaces(t, target)
			need.Programs(t, "ip")
			needAll(t, needsOf(t, script)) // go test would not see a skip on the host
			runtime.LockOSThread()         // the parent-death signal is sent when the thread ends
			defer runtime.UnlockOSThread()
			cmd := exec.CommandContext(t.Context(), "unshare", "--map-root-user", "--net", "--mount", "--pid", "--fork", "--kill-child",
				"--mount-proc", "sh", "-euc", bootHost, "sh", os.Args[0], "-test.run=^TestHostScripts$", "-host-script="+script)
			cmd.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
			if out, err := cmd.CombinedOutput(); err != nil {
				t.Errorf("%v\n%s", err, out)
			}
		})
	}
}

// needsOf returns the arguments of all need commands of a script.
func needsOf(t *testing.T, script string) (needs []string) {
	for line := range strings.Lines(string(e2etest.ReadFile(t, script))) {
		if args, ok := strings.CutPrefix(line, "need "); ok {
			needs = append(needs, strings.Fields(args)...)
		}
	}
	return needs
}

// copyEtc skips files that only root can read. An overlay would fail in a container, where files of /etc are mounts.
const copyEtc = `cp -r /etc /var/lib/etc 2>/dev/null
cd /var/lib/etc && rm -rf kubernetes etcdha && mkdir -p systemd/system && mount --bind /var/lib/etc /etc`

func cmdOwnEtc(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 0 {
		ts.Fatalf("usage: ownetc")
	}
	ts.Check(ts.Exec("sh", "-c", copyEtc))
}

func cmdDNS(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: dns FILE")
	}
	zone, err := dnstest.Parse(ts.ReadFile(args[0]))
	ts.Check(err)
	conn, err := net.ListenPacket("udp", "127.0.0.1:53")
	ts.Check(err)
	ts.Defer(func() { _ = conn.Close() })
	go zone.Serve(conn)
}

func cmdEventually(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) == 0 {
		ts.Fatalf("usage: eventually CMD...")
	}
	err := wait.For(context.Background(), wait.Patience, func(context.Context) error { return ts.Exec(args[0], args[1:]...) })
	if err != nil {
		ts.Fatalf("%s: %v\n%s%s", strings.Join(args, " "), err, ts.ReadFile("stdout"), ts.ReadFile("stderr"))
	}
}

// cmdExample returns the command example. The page shows paths without the script's directory.
func cmdExample(t *testing.T) func(*testscript.TestScript, bool, []string) {
	return func(ts *testscript.TestScript, neg bool, args []string) {
		if neg || len(args) < 3 {
			ts.Fatalf("usage: example PAGE PREFIX CMD...")
		}
		page, prefix, runner := args[0], args[1], args[2:]
		for _, example := range manual.Examples(t, "docs/"+page) {
			if strings.HasPrefix(example.Command, prefix) {
				ts.Check(ts.Exec(runner[0], append(runner[1:], example.Command+" 2>&1")...))
				example.Check(t, strings.ReplaceAll(ts.ReadFile("stdout"), ts.Getenv("WORK"), ""))
				return
			}
		}
		ts.Fatalf("%s has no example of %q", page, prefix)
	}
}

func cmdSetenv(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) != 1 {
		ts.Fatalf("usage: setenv NAME")
	}
	line, _, _ := strings.Cut(ts.ReadFile("stdout"), "\n")
	ts.Setenv(args[0], line)
}

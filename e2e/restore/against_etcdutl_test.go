//go:build linux

package restore

import (
	"bufio"
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// accounts has the command that runs a program as each kind of user.
var accounts = map[string]string{
	"root":                      "env",
	"root without capabilities": "setpriv --bounding-set=-all --inh-caps=-all",
	"root with only chown":      "setpriv --bounding-set=-all,+chown --inh-caps=-all",
	"root of a user namespace":  "unshare --map-root-user",
	"a user":                    "setpriv --reuid=1001 --regid=1001 --clear-groups",
	"a user in root's group":    "setpriv --reuid=1001 --regid=0 --clear-groups",
	"a user with fsGroup":       "setpriv --reuid=1001 --regid=1001 --groups=2000",
}

// volumes has the commands that make each kind of volume at $0. $0.disk is a spare directory.
//
// The kernel of a test machine may lack NFS and SMB, so bindfs applies their rules. With root_squash, the server treats root
// as nobody. An SMB share takes all owners and modes from its mount options.
var volumes = map[string]string{
	"root's":               "install -d -m 755 $0",
	"open to all":          "install -d -m 777 $0",
	"sticky":               "install -d -m 1777 $0",
	"write-only":           "install -d -m 733 $0",
	"the user's":           "install -d -o 1001 -g 1001 -m 700 $0",
	"the user's, group 0":  "install -d -o 1001 -g 0 -m 700 $0",
	"another user's":       "install -d -o 1002 -g 0 -m 775 $0",
	"a claim with fsGroup": "mkdir $0; mount -t tmpfs -o gid=2000,mode=2775 none $0",
	"root_squash": "install -d -m 777 $0.disk; mkdir $0\n" +
		"bindfs --create-for-user=65534 --create-for-group=65534 --chown-deny --chgrp-deny $0.disk $0",
	"an SMB share": "mkdir $0 $0.disk\n" +
		"bindfs --force-user=1001 --force-group=1001 --perms=0770 --chown-deny --chgrp-deny --chmod-deny $0.disk $0",
}

// mustWork lists combinations in which etcdutl is known to work. They keep the test from passing because etcdutl fails everywhere.
var mustWork = map[[2]string]bool{
	{"a user with fsGroup", "a claim with fsGroup"}: true,
	{"a user in root's group", "open to all"}:       true,
	{"a user", "the user's, group 0"}:               true,
	{"root", "root_squash"}:                         true,
	{"root", "an SMB share"}:                        true,
}

// TestRestoreWorksWhereEtcdutlDoes restores as each kind of user into each kind of volume, and into a new directory in it. Wherever
// etcdutl restores and etcd then serves the keys, etcdha must do the same.
func TestRestoreWorksWhereEtcdutlDoes(t *testing.T) {
	need.Root(t, "test")
	need.Programs(t, "bindfs", "setpriv", "nsenter", "unshare")
	t.Parallel()
	shared := shareSnapshot(t)

	for account, as := range accounts {
		for volume, create := range volumes {
			isKnown := mustWork[[2]string{account, volume}]
			if rounds.Of(false, !isKnown) {
				continue
			}

			for _, subdirectory := range []string{"", "new/etcd"} {
				t.Run(fmt.Sprintf("%s in %s/%s", account, volume, subdirectory), func(t *testing.T) {
					t.Parallel()

					stockErr := newMountedHost(t, shared, create).restoreAndServe(as, "etcdutl", subdirectory)
					if stockErr != nil {
						if isKnown {
							t.Errorf("etcdutl: %v", stockErr)
						}
						return
					}

					h := newMountedHost(t, shared, create)
					if err := h.restoreAndServe(as, "etcdha", subdirectory); err != nil {
						t.Fatalf("etcdutl works, and etcdha does not: %v", err)
					}
					if volume != "an SMB share" {
						h.checkPrivate(subdirectory)
					}
				})
			}
		}
	}
}

// TestRestoreForTheUserOfAUnit restores as root on a host whose enabled unit runs etcd as another user.
func TestRestoreForTheUserOfAUnit(t *testing.T) {
	need.Root(t, "test")
	need.Programs(t, "setpriv", "nsenter", "unshare")
	t.Parallel()
	shared := shareSnapshot(t)

	const unit = `install -d -m 755 $0; mount -t tmpfs none /etc/systemd/system
printf '[Service]\nUser=1001\nExecStart=/usr/bin/etcd --data-dir=%s\n' $0/etcd >/etc/systemd/system/etcd.service
mkdir /etc/systemd/system/default.target.wants; ln -s ../etcd.service /etc/systemd/system/default.target.wants`

	for _, subdirectory := range []string{"etcd", "restored"} {
		t.Run(subdirectory, func(t *testing.T) {
			t.Parallel()
			h := newMountedHost(t, shared, unit)
			if err := h.restore(accounts["root"], "etcdha", subdirectory); err != nil {
				t.Fatal(err)
			}
			if err := h.serve(accounts["a user"], subdirectory); err != nil {
				t.Error(err)
			}
		})
	}
}

// openDir returns a temporary directory that every user can enter. That of t.TempDir has a parent which they cannot.
func openDir(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	for _, name := range []string{filepath.Dir(dir), dir} {
		if err := os.Chmod(name, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

const sharedKeys = 20

// shareSnapshot returns a directory in which every user finds the programs and a snapshot, s.db.
func shareSnapshot(t *testing.T) string {
	t.Helper()
	dir := openDir(t)
	for _, program := range []string{"etcdha", "etcd37/etcd", "etcd37/etcdutl"} {
		e2etest.MustRun(t, "install", "-m", "755", e2etest.Tool(program), dir)
	}

	c := e2etest.StartCluster(t, "37", 1)
	c.FillPlain(t, sharedKeys)
	file := filepath.Join(dir, "s.db")
	e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "snapshot", "save", file)...)
	if err := os.Chmod(file, 0o644); err != nil {
		t.Fatal(err)
	}
	return dir
}

// A mountedHost is a mount namespace with one volume. It ends with the test.
type mountedHost struct {
	t              *testing.T
	shared, volume string
	pid            int // of a process in the namespace
}

func newMountedHost(t *testing.T, shared, create string) *mountedHost {
	t.Helper()
	h := &mountedHost{t: t, shared: shared, volume: filepath.Join(openDir(t), "volume")}

	// The end of the PID namespace also ends bindfs.
	holder := exec.Command("unshare", "--mount", "--pid", "--fork", "--kill-child", "sh", "-ec", create+"\necho ready; read end", h.volume)
	holder.Stderr = t.Output()
	stdin, inErr := holder.StdinPipe()
	stdout, outErr := holder.StdoutPipe()
	if inErr != nil || outErr != nil {
		t.Fatal(inErr, outErr)
	}
	if err := holder.Start(); err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		_ = stdin.Close()
		_ = holder.Wait()
	})

	if _, err := bufio.NewReader(stdout).ReadString('\n'); err != nil {
		t.Fatalf("create the volume: %v", err)
	}
	h.pid = holder.Process.Pid
	return h
}

func (h *mountedHost) command(as, program string, args ...string) *exec.Cmd {
	words := append([]string{"--mount", fmt.Sprint("--target=", h.pid)}, strings.Fields(as)...)
	cmd := exec.Command("nsenter", append(append(words, filepath.Join(h.shared, program)), args...)...)
	cmd.Env = append(cmd.Environ(), "GOMAXPROCS=1")
	return cmd
}

func (h *mountedHost) restoreAndServe(as, program, subdirectory string) error {
	if err := h.restore(as, program, subdirectory); err != nil {
		return err
	}
	return h.serve(as, subdirectory)
}

func (h *mountedHost) restore(as, program, subdirectory string) error {
	cmd := h.command(as, program, "snapshot", "restore", filepath.Join(h.shared, "s.db"), "--data-dir", filepath.Join(h.volume, subdirectory))
	cmd.Env = append(cmd.Env, "ETCDHA_ENDPOINTS=http://127.0.0.1:1") // no etcd of this machine is asked
	out, err := cmd.CombinedOutput()
	return wait.That(err == nil, "%s: %v\n%s", program, err, out)
}

// serve starts etcd, and returns an error unless it serves the keys of the snapshot.
func (h *mountedHost) serve(as, subdirectory string) error {
	address := "http://" + e2etest.FreeAddress(h.t)
	etcd := e2etest.StartProcess(h.t, h.command(as, "etcd", "--data-dir="+filepath.Join(h.volume, subdirectory), "--unsafe-no-fsync",
		"--listen-client-urls="+address, "--advertise-client-urls="+address, "--listen-peer-urls=http://"+e2etest.FreeAddress(h.t),
		"--heartbeat-interval=20", "--election-timeout=200"))
	defer etcd.Kill()

	wait.Until(h.t, "etcd is ready or exits", func(ctx context.Context) error {
		if hasEnded(etcd) {
			return nil
		}
		return etcd.Saying("ready to serve client requests")(ctx)
	})
	if hasEnded(etcd) {
		return fmt.Errorf("etcd exits:\n%s", etcd.LastLines())
	}

	keys := e2etest.AllKeys(h.t, e2etest.Connect(h.t, address))
	return wait.That(len(keys) == sharedKeys, "etcd serves %d of %d keys:\n%s", len(keys), sharedKeys, etcd.LastLines())
}

// checkPrivate checks that only its owner can read the restored db.
func (h *mountedHost) checkPrivate(subdirectory string) {
	h.t.Helper()
	member := filepath.Join(fmt.Sprintf("/proc/%d/root", h.pid), h.volume, subdirectory, "member")
	for name, want := range map[string]fs.FileMode{member: 0o700, filepath.Join(member, "snap", "db"): 0o600} {
		var st syscall.Stat_t
		if err := syscall.Stat(name, &st); err != nil || fs.FileMode(st.Mode).Perm() != want {
			h.t.Errorf("%s has the mode %o (%v), want %o", name, st.Mode, err, want)
		}
	}
}

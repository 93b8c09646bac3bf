package etcdflags

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"syscall"
	"testing"

	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// startEtcd starts a cluster of one member, and returns the member's ids. They depend only on the token. user may be nil.
func startEtcd(t *testing.T, token string, user *syscall.Credential) (owner datadir.Owner) {
	t.Helper()
	dir := t.TempDir()
	program := filepath.Join(dir, "etcd") // another user may not be able to reach the checkout
	expect.NoError(t, exec.Command("cp", need.Built(t, "etcd37/etcd"), program).Run())
	expect.NoError(t, os.Chmod(filepath.Dir(dir), 0o711))
	if user != nil {
		expect.NoError(t, os.Chown(dir, int(user.Uid), int(user.Gid)))
	}

	cmd := exec.Command(program, "--data-dir="+dir+"/data", "--initial-cluster-token="+token,
		"--listen-client-urls=unix://client:0", "--advertise-client-urls=unix://client:0", "--listen-peer-urls=unix://peer:0")
	cmd.Dir = dir
	cmd.SysProcAttr = &syscall.SysProcAttr{Credential: user}
	expect.NoError(t, cmd.Start())
	t.Cleanup(func() {
		expect.NoError(t, cmd.Process.Kill())
		_ = cmd.Wait() // reports the kill
	})

	wait.Until(t, "etcd has opened its data", func(context.Context) (err error) {
		running := datadir.Running()
		i := slices.IndexFunc(running, func(files datadir.Files) bool { return files.PID == cmd.Process.Pid })
		if i < 0 {
			return os.ErrNotExist
		}
		owner, err = running[i].Owner()
		return err
	})
	return owner
}

func TestOfMemberRefusesAnAmbiguousProcess(t *testing.T) {
	token := t.TempDir()
	member := startEtcd(t, token, nil)

	if got, _ := Value(OfMember(member), "initial-cluster-token"); got != token {
		t.Errorf("with one process: got the token %q, want %q", got, token)
	}

	if second := startEtcd(t, token, nil); second != member {
		t.Fatalf("the second process has the ids %v, want %v", second, member)
	}
	if got := OfMember(member); got != nil {
		t.Errorf("with two processes: got %q, want no flags", got)
	}
}

func TestOfMemberRefusesTheProcessOfAnotherUser(t *testing.T) {
	need.Root(t, "test")
	const uid = 40001
	member := startEtcd(t, t.TempDir(), &syscall.Credential{Uid: uid, Gid: uid})

	t.Setenv("SUDO_UID", "")
	if got := OfMember(member); got != nil {
		t.Errorf("got %q, want no flags", got)
	}

	t.Setenv("SUDO_UID", strconv.Itoa(uid))
	if OfMember(member) == nil {
		t.Error("got no flags from the process of the user who ran sudo")
	}
}

package cmdline

import (
	"context"
	"crypto/rand"
	"fmt"
	"io"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/fail"
)

// The clock, the random source and the user of all commands. Tests replace them.
var (
	Now                = time.Now
	Operator           = UserAndHost
	Random   io.Reader = rand.Reader

	Sleep func(context.Context, time.Duration) error // if nil, a real timer is used
)

// UserAndHost identifies this process as user@host with its PID. Other operators see it while they wait for a lock.
func UserAndHost() string {
	name := "somebody"
	if u, err := user.Current(); err == nil {
		name = u.Username
	}

	host, err := os.Hostname()
	if err != nil {
		host = "an unknown host"
	}
	return fmt.Sprintf("%s@%s (pid %d)", name, host, os.Getpid())
}

// ThrowawayMember is the hidden command that runs the built-in etcd. Members of throwaway clusters use it, unless
// --etcd names another binary.
const ThrowawayMember = "throwaway-member"

// SnapshotGuard is the hidden command that runs [snapshot.GuardConnection] while a db file is copied.
const SnapshotGuard = "snapshot-guard"

// RecoverHost is the hidden command that executes the steps that etcdha sends over ssh; see package remote.
const RecoverHost = "recover-host"

// OwnGuard returns the command that runs this binary as a [SnapshotGuard].
func OwnGuard() ([]string, error) {
	self, err := os.Executable()
	return []string{self, SnapshotGuard}, err
}

// EtcdCommand returns the command that runs a member of a throwaway cluster. If etcd is "", the built-in etcd is used.
func EtcdCommand(etcd string) ([]string, error) {
	if etcd != "" {
		return GivenCommand("etcd", etcd)
	}
	self, err := os.Executable()
	if err != nil {
		return nil, err
	}
	return []string{self, ThrowawayMember}, nil
}

// GivenCommand resolves the binary that a flag names to an absolute path.
func GivenCommand(flag, binary string) ([]string, error) {
	path, err := exec.LookPath(binary)
	if err == nil {
		path, err = filepath.Abs(path)
	}
	if err != nil {
		return nil, fail.As(fail.ErrUsage, fmt.Errorf("--%s: %w", flag, err))
	}
	return []string{path}, nil
}

// RunShell runs a shell command. Its output goes to stderr, because stdout is reserved for etcdha's results.
func RunShell(ctx context.Context, command string, stdin io.Reader, stderr io.Writer) error {
	cmd := exec.CommandContext(ctx, "sh", "-c", command)
	cmd.Stdin = stdin
	cmd.Stdout = console.Unwrapped(stderr)
	cmd.Stderr = console.Unwrapped(stderr)
	return cmd.Run()
}

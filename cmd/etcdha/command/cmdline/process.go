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

	Sleep func(context.Context, time.Duration) error // nil: a timer
)

// UserAndHost names this operator to others, who may have to wait.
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

// ThrowawayMember runs the built-in etcd. Members of throwaway clusters are child processes
// of this binary, unless --etcd names another one.
const ThrowawayMember = "throwaway-member"

// SnapshotGuard runs a guard for the copy of a db file; see [snapshot.GuardConnection].
const SnapshotGuard = "snapshot-guard"

// RecoverHost runs on its host the commands that etcdha recover sends; see package remote.
const RecoverHost = "recover-host"

// OwnGuard returns the command that runs this binary as a [SnapshotGuard].
func OwnGuard() ([]string, error) {
	self, err := os.Executable()
	return []string{self, SnapshotGuard}, err
}

// EtcdCommand returns the command that runs a member of a throwaway cluster. etcd is "" for the built-in one.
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

// GivenCommand returns the command of a binary that a flag names.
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

// RunShell runs a command of the user. Its output goes to stderr, because stdout has only the results of etcdha.
func RunShell(ctx context.Context, command string, stdin io.Reader, stderr io.Writer) error {
	cmd := exec.CommandContext(ctx, "sh", "-c", command)
	cmd.Stdin, cmd.Stdout, cmd.Stderr = stdin, console.Unwrapped(stderr), console.Unwrapped(stderr)
	return cmd.Run()
}

package backup

import (
	"bufio"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// TestPasswordsAreNotShown looks at what anybody may see of the process: its
// arguments, and what it prints.
func TestPasswordsAreNotShown(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	need.Linux(t) // /proc
	const secret = "correct-horse-battery"
	// A server that never answers holds the process where it can be looked at.
	address := e2etest.SilentServer(t)

	for _, args := range [][]string{
		{"--user=root:" + secret}, {"--user", "root:" + secret}, {"--user=root", "--password=" + secret}, {"--user=root", "--password", secret},
	} {
		t.Run(strings.ReplaceAll(strings.Join(args, " "), secret, "PASSWORD"), func(t *testing.T) { // the name is part of FILE's path
			t.Parallel()
			cmd := exec.Command(e2etest.Tool("etcdha"), e2etest.With(args, "snapshot", "save", filepath.Join(t.TempDir(), "s.db"),
				"--endpoints="+address, "--dial-timeout=5s", "--command-timeout=5s")...)
			stderr, err := cmd.StderrPipe()
			if err != nil {
				t.Fatal(err)
			}
			if err := cmd.Start(); err != nil {
				t.Fatal(err)
			}
			commandLine := ""
			wait.Until(t, "the arguments are blanked", func(context.Context) error {
				data, err := os.ReadFile(filepath.Join("/proc", strconv.Itoa(cmd.Process.Pid), "cmdline"))
				if err != nil {
					return err
				}
				commandLine = string(data)
				return wait.That(strings.Contains(commandLine, "snapshot") && !strings.Contains(commandLine, secret), "arguments are %q", commandLine)
			})
			if !strings.Contains(commandLine, "root") || !strings.Contains(commandLine, strings.Repeat("x", len(secret))) {
				t.Errorf("arguments are %q", commandLine)
			}
			for lines := bufio.NewScanner(stderr); lines.Scan(); {
				if strings.Contains(lines.Text(), secret) {
					t.Errorf("printed: %s", lines.Text())
				}
			}
			_ = cmd.Wait()
		})
	}
}

// TestPasswordFile logs in with a password, as clusters without client
// certificates do.
func TestPasswordFile(t *testing.T) {
	c := e2etest.StartCluster(t, "37", 1)
	c.EnableAuth(t)
	dir := t.TempDir()
	good, bad := filepath.Join(dir, "good"), filepath.Join(dir, "bad")
	for file, password := range map[string]string{good: "the-root-password\n", bad: "another\n"} {
		if err := os.WriteFile(file, []byte(password), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	snapshot := filepath.Join(dir, "s.db")
	e2etest.MustEtcdha(t, e2etest.With(c.Flags(), "snapshot", "save", snapshot, "--user=root", "--password-file="+good)...)
	_, stderr, code := e2etest.Etcdha(t, e2etest.With(c.Flags(), "snapshot", "save", snapshot, "--user=root", "--password-file="+bad)...)
	e2etest.ExpectExit(t, code, 1, stderr)
	expect.Contains(t, stderr, "wrong user name or password", "hint: check the user name and password")
}

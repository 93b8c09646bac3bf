package e2e

import (
	"fmt"
	"io"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/text"
)

const terminalWidth = 60

func TestTerminalWrapsOnlyProse(t *testing.T) {
	t.Parallel()
	cluster, dir := e2etest.StartCluster(t, "37", 1), t.TempDir()
	expect.NoError(t, os.Chmod(dir, 0o777)) // causes a warning
	save := e2etest.With([]string{"snapshot", "save", "--store", dir}, cluster.Flags()...)

	saved := onTerminal(t, save...)
	expect.Contains(t, saved, "warning: every user of this host can remove or replace the\n         backups", " --store "+dir+"\n")
	checkProseFits(t, saved)
	if strings.Contains(saved, "level=") {
		t.Errorf("a log precedes the result:\n%s", saved)
	}
	expect.Contains(t, onTerminal(t, append(save, "--log-level=info")...),
		`level=WARN msg="every user of this host can remove or replace the backups in this store"`)

	for _, form := range []string{"simple", "table", "json"} {
		status := []string{"snapshot", "status", "latest", "--store", dir, "-w", form}
		expect.Contains(t, onTerminal(t, status...), e2etest.MustEtcdha(t, status...))
	}
	members := onTerminal(t, e2etest.With([]string{"member", "status"}, cluster.Flags()...)...)
	expect.Contains(t, members, "  NAME  ROLE  ", "  LAG\n", " m1 --peer-urls=URL\n")
	add := e2etest.With([]string{"member", "add", "m2", "--peer-urls=https://127.0.0.1:1", "--dry-run"}, cluster.Flags()...)
	expect.Contains(t, onTerminal(t, add...), "\n     healthy before  1 of 1, can lose 0\n")
}

// Half of this command would run without moving the old data.
func TestTerminalKeepsAShellScriptOnOneLine(t *testing.T) {
	t.Parallel()
	cluster := e2etest.StartCluster(t, "37", 1)
	add := []string{"member", "add", "m2", "--peer-urls=https://127.0.0.1:1", "--yes"}

	shown := onTerminal(t, e2etest.With(add, cluster.Flags()...)...)
	if !regexp.MustCompile(`\[ -e \S+ \] \|\| if .*; fi\n`).MatchString(shown) {
		t.Errorf("no line has the whole command:\n%s", shown)
	}
}

func TestTerminalWrapsHelpAndErrors(t *testing.T) {
	t.Parallel()
	help := onTerminal(t, "--help")
	expect.Contains(t, help, "\nBack up:\n  snapshot ", "\nRestore:\n  recover ", "\nChange the cluster:\n  member ")
	checkProseFits(t, help+onTerminal(t, "snapshot", "save", "--help"))

	wrong := []string{"version", "--log-level", "much-too-loud"}
	expect.Contains(t, onTerminal(t, wrong...), "must be debug, info,\n        warn or error\n")
	_, piped, _ := e2etest.Etcdha(t, wrong...)
	expect.Contains(t, piped, "debug, info, warn or error\n")
}

// checkProseFits allows only commands and paths to be wider than the terminal.
func checkProseFits(t *testing.T, shown string) {
	t.Helper()
	for line := range strings.SplitSeq(shown, "\n") {
		isUnbreakable := strings.Contains(line, "  etcdha ") || strings.Contains(line, "/")
		if text.Width(line) > terminalWidth && !isUnbreakable {
			t.Errorf("a line is too long: %s", line)
		}
	}
}

// onTerminal runs etcdha on a pseudo-terminal, and returns what that shows.
func onTerminal(t *testing.T, args ...string) string {
	t.Helper()
	screen, err := os.OpenFile("/dev/ptmx", os.O_RDWR|unix.O_NOCTTY, 0)
	expect.NoError(t, err)
	defer screen.Close()
	fd := int(screen.Fd())
	expect.NoError(t, unix.IoctlSetPointerInt(fd, unix.TIOCSPTLCK, 0))
	expect.NoError(t, unix.IoctlSetWinsize(fd, unix.TIOCSWINSZ, &unix.Winsize{Row: 24, Col: terminalWidth}))
	number, err := unix.IoctlGetUint32(fd, unix.TIOCGPTN)
	expect.NoError(t, err)
	tty, err := os.OpenFile(fmt.Sprint("/dev/pts/", number), os.O_RDWR|unix.O_NOCTTY, 0)
	expect.NoError(t, err)

	cmd := exec.CommandContext(t.Context(), e2etest.Tool("etcdha"), args...)
	cmd.Stdout, cmd.Stderr, cmd.Env = tty, tty, append(os.Environ(), "NO_COLOR=1")
	expect.NoError(t, cmd.Start())
	expect.NoError(t, tty.Close())
	shown, _ := io.ReadAll(screen) // ends with EIO when the command exits
	_ = cmd.Wait()                 // the callers check the text
	return e2etest.Screen(string(shown))
}

package e2e

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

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
	expect.Contains(t, onTerminal(t, append(save, "--log-format=text")...),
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

// rawLogLine matches the formats of slog, zap, klog and package log.
var rawLogLine = regexp.MustCompile(`(?m)\b(level|msg)=|"level":|^[IWE]\d{4} |^\d{4}/\d\d/\d\d `)

func TestTerminalShowsNoRawLogLine(t *testing.T) {
	t.Parallel()
	cluster, dir := e2etest.StartCluster(t, "37", 1), t.TempDir()
	store := filepath.Join(dir, "store")
	expect.NoError(t, os.Mkdir(store, 0o700))
	expect.NoError(t, os.Chmod(store, 0o777)) // causes a warning
	e2etest.WriteFile(t, filepath.Join(dir, "c.yaml"), fmt.Sprintf("stores: {local: {url: %q}}\nclusters:\n- name: default\n"+
		"  endpoints: [%s]\n  tls: {caFile: %q, certFile: %q, keyFile: %q}\n  stores: [local]\n  jobs: {snapshot: {schedule: '@every 1h'}}\n",
		store, cluster.Config().Endpoints[0], cluster.Config().CACert, cluster.Config().Cert, cluster.Config().Key))

	const timeOfDay = `(?m)^\d\d:\d\d:\d\d  `
	for _, c := range []struct{ line, endAt, want string }{
		{"snapshot save", "", "warning: every user"},
		{"snapshot save --log-level debug", "", `streaming \(member: m1`},
		{"snapshot save -w json | cat", "", "warning: every user"},
		{"snapshot list", "", "REVISION"},
		{"snapshot verify latest", "", "ok    digest"},
		{"snapshot log", "", "the list ends with the newest backup"},
		{"snapshot prune --keep-last 9", "", "keep 3"},
		{"restore latest --data-dir restored", "", "Restored"},
		{"status", "", "active daemon"},
		{"member status", "", "1 voter"},
		{"daemon --once snapshot --leader-elect=false", "", "ok    default"},
		{"daemon", "has started", timeOfDay + "the daemon has started"},
		{"snapshot capture", "capturing", timeOfDay + `capturing \(member`},
	} {
		ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
		cmd := exec.CommandContext(ctx, "sh", "-c", `exec "$0" `+c.line, e2etest.Tool("etcdha"))
		cmd.Dir = dir
		cmd.Env = append(os.Environ(), "ETCDHA_CONFIG=c.yaml")
		shown := showOnTerminal(t, cmd, c.endAt)
		cancel()

		if rawLogLine.MatchString(shown) || !regexp.MustCompile(c.want).MatchString(shown) {
			t.Errorf("etcdha %s: want %q and no raw log line, got:\n%s", c.line, c.want, shown)
		}
	}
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
	return showOnTerminal(t, exec.CommandContext(t.Context(), e2etest.Tool("etcdha"), args...), "")
}

// showOnTerminal runs a command on a pseudo-terminal, and returns what that shows. Unless endAt is empty, it interrupts the command
// when the terminal shows that text.
func showOnTerminal(t *testing.T, cmd *exec.Cmd, endAt string) string {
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

	cmd.Stdout, cmd.Stderr, cmd.Env = tty, tty, append(cmd.Environ(), "NO_COLOR=1")
	expect.NoError(t, cmd.Start())
	expect.NoError(t, tty.Close())

	var shown strings.Builder
	for lines := bufio.NewScanner(screen); lines.Scan(); { // ends with EIO when the command exits
		fmt.Fprintln(&shown, lines.Text())
		if endAt != "" && strings.Contains(lines.Text(), endAt) {
			expect.NoError(t, cmd.Process.Signal(os.Interrupt))
			endAt = ""
		}
	}
	_ = cmd.Wait() // the callers check the text
	return e2etest.Screen(shown.String())
}

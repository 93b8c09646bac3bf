package remote

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/rpc"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
)

// arguments returns the ssh arguments that select the destination.
func (d Destination) arguments() (args []string) {
	if d.User != "" {
		args = append(args, "-l", d.User)
	}
	if d.Port != "" {
		args = append(args, "-p", d.Port)
	}
	return append(args, "--", d.Host)
}

// command returns a command that runs an sh script at the destination. ssh notices within 20 seconds if the host is gone.
//
// The script must not contain newlines or exclamation marks, because it passes through the user's login shell, which may be
// tcsh.
func (d Destination) command(script string) *exec.Cmd {
	if d.Host == "" {
		// The destination is this host. Keep the shell attached to the user's terminal, because sudo remembers an entered
		// password only for that terminal.
		return exec.Command("/bin/sh", "-c", `trap "" HUP; `+script)
	}

	args := []string{"-T", "-o", "BatchMode=yes", "-o", "ConnectTimeout=10", "-o", "ServerAliveInterval=5", "-o", "ServerAliveCountMax=3"}
	cmd := exec.Command("ssh", slices.Concat(args, d.arguments(), []string{"exec sh -c " + text.Quote(script)})...)

	// ssh must end with this process, not with the terminal, so it runs in its own session. Ignoring SIGHUP is not
	// enough: an ssh that connects through a ControlMaster installs its own signal handler (mux.c in OpenSSH).
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	return d.caller.runAs(cmd)
}

// Program describes the binary that serves the other end of a connection.
type Program struct {
	File     string // the path of the local binary
	Argument string // the argument that makes the binary call [Serve]
	Version  string // the output of "etcdha version"
}

// The script that runs at login finishes by printing a line that consists of statusPrefix and one of these statuses. The
// host's shell may print anything before that line.
const (
	statusPrefix  = "etcdha-login: "
	statusReady   = "ready"
	statusNoSudo  = "no-sudo"
	statusNoExec  = "no-exec"
	statusMissing = "missing" // followed by the output of uname -sm
)

// scriptPrelude is the start of every login script. It defines the shell function report, which prints a status and exits. It also
// sets $s to the prefix that runs a command as root.
const scriptPrelude = `report() { echo; echo "` + statusPrefix + `$*"; exit; }; ` +
	`s=; [ "$(id -u)" = 0 ] || s="sudo -n"; $s true || report ` + statusNoSudo + `; `

const (
	// copyDirs are the directories into which the program may be copied on a remote host, in order of preference. The copy
	// goes into a subdirectory that root owns, and in these directories no other user can replace such a subdirectory. The
	// last two directories are in memory, so they work even if the host's disk is full.
	copyDirs = "/var/lib /usr/local/lib /opt /root /run /dev/shm"

	copyPrefix = "etcdha-recover."

	loginTimeout = time.Minute
	copyTimeout  = 10 * time.Minute
)

// Dial logs in to a host. If the host lacks this version of the program, Dial copies the program there. The copy is removed
// when the connection ends.
//
// ssh never prompts, and fails with an error instead. If this process runs under sudo and root cannot log in, Dial tries
// again as the user who called sudo.
func Dial(ctx context.Context, d Destination, p Program) (*Conn, error) {
	c, err := dial(ctx, d, p)
	d.caller = sudoCaller()
	if err == nil || d.Host == "" || d.caller == nil {
		return c, err
	}

	c, callerErr := dial(ctx, d, p)
	if callerErr == nil {
		return c, nil
	}
	return nil, fail.ReplaceHint(fmt.Errorf("%w; without sudo: %w", err, callerErr),
		"%s\nif your key is in an agent, use: %s", fail.Hint(callerErr), advice.Command("sudo --preserve-env=SSH_AUTH_SOCK etcdha"))
}

// printServiceProgram is a command that prints where the etcdha service has its binary, which need not be in the PATH of ssh. It reads
// the unit that etcdha init writes, because a login must not depend on an answer from systemd.
const printServiceProgram = `sed -n 's/^ExecStart="\(.*\)" daemon .*/\1/p' /etc/systemd/system/etcdha.service 2>/dev/null`

// dial makes one login attempt. It runs the host's own etcdha if the version matches, and otherwise copies the program to
// the host.
func dial(ctx context.Context, d Destination, p Program) (*Conn, error) {
	script := fmt.Sprintf(`for e in "$(command -v etcdha)" /usr/local/bin/etcdha "$(%s)"; do `+
		`[ "$("$e" version 2>/dev/null)" = %s ] && exec $s "$e" %s; done; report %s $(uname -sm)`,
		printServiceProgram, text.Quote(p.Version), p.Argument, statusMissing)
	if d.Host == "" {
		script = "exec $s " + text.Quote(p.File) + " " + p.Argument
	}

	c, err := login(ctx, d, script, nil, loginTimeout)
	if system, ok := errors.AsType[missingError](err); ok {
		return p.install(ctx, d, string(system))
	}
	return c, err
}

// missingError means that a host does not have this version of the program. Its value is the host's output of uname -sm.
type missingError string

func (e missingError) Error() string { return "etcdha is missing on " + string(e) }

// unameMachines maps Go's architecture names to the names that uname prints.
var unameMachines = map[string]string{"amd64": "x86_64", "arm64": "aarch64"}

// install copies the program to a host, and runs it there.
func (p Program) install(ctx context.Context, d Destination, system string) (*Conn, error) {
	if runtime.GOOS != "linux" || system != "Linux "+unameMachines[runtime.GOARCH] {
		return nil, fail.WithHint(fmt.Errorf(
			"%s is not installed on the host (%s), and the local binary cannot be copied there: it is built for %s/%s", p.Version, system,
			runtime.GOOS, runtime.GOARCH),
			"install this version there, in a directory of the PATH, or run the command on one of the hosts")
	}

	self, err := os.Open(p.File)
	if err != nil {
		return nil, err
	}
	defer self.Close()
	info, err := self.Stat()
	if err != nil {
		return nil, err
	}

	// The script uses the first directory that has enough space and allows execution. test -x fails on a noexec mount.
	script := fmt.Sprintf(`for p in %s; do d=$($s mktemp -d $p/%sXXXXXX) || continue; e=$d/etcdha; `, copyDirs, copyPrefix) +
		fmt.Sprintf(`[ $(($(stat -f -c "%%a*%%S" $p))) -gt %d ] && `, info.Size()) +
		`$s install -m 700 /dev/null $e && $s test -x $e || { $s rm -r $d; continue; }; ` +
		fmt.Sprintf(`head -c %d | $s tee $e >/dev/null && $s $e %s; exec $s rm -rf $d; done; report %s`, info.Size(), p.Argument, statusNoExec)
	return login(ctx, d, script, self, copyTimeout)
}

// login runs a script that starts the program, and waits for the script's status. If input is not nil, it is first sent to
// the script's standard input.
func login(ctx context.Context, d Destination, script string, input io.Reader, limit time.Duration) (*Conn, error) {
	p, err := start(d.command(scriptPrelude + script))
	if err != nil {
		return nil, err
	}

	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("the login did not finish within %s", limit))
	defer cancel()
	defer context.AfterFunc(ctx, p.abort)()

	if input != nil {
		_, _ = io.Copy(p.stdin, input) // if the script stops reading, its status gives the reason
	}
	status, printed := p.readStatus()
	if status == statusReady {
		c := &Conn{process: p, client: rpc.NewClient(duplex{p.stdout, p.stdin})}
		go c.pollProgress()
		return c, nil
	}

	p.close()
	if err := context.Cause(ctx); err != nil {
		return nil, err
	}
	return nil, d.loginError(status, strings.TrimSpace(printed+" "+p.stderr.lastLine()))
}

// ErrNoSession marks a login that ended before the host ran any command: ssh could not connect, or the host refused the user.
var ErrNoSession = errors.New("ssh has not opened a session")

// loginError returns the error for a failed login. lastOutput is the end of the login's output.
func (d Destination) loginError(status, lastOutput string) error {
	status, system, _ := strings.Cut(status, " ")
	switch status {
	case statusMissing:
		return missingError(system)
	case statusNoSudo:
		return fail.WithHint(errors.New(lastOutput), "log in as root, or configure passwordless sudo without requiretty on that host")
	case statusNoExec:
		return fail.WithHint(fmt.Errorf(
			"etcdha cannot be copied to the host: each of these directories is full, read-only, or mounted with noexec: %s", copyDirs),
			"install this version of etcdha on that host")
	}

	err := errors.New(cmp.Or(lastOutput, "the login session ended without an error message"))
	return fail.WithHint(fail.As(ErrNoSession, err),
		"check that you can log in without a prompt; ssh says why if you cannot: %s\n"+
			"a host that was installed again has a new key: verify it, and remove the old one from known_hosts with ssh-keygen -R\n"+
			"for another user or port, name the host as USER@%s:PORT (in recover and init, with --hosts)",
		advice.Commandf("ssh %s true", strings.Join(d.arguments(), " ")), d.Host)
}

// A process is the ssh process that carries a connection. For this host, it is a shell instead.
type process struct {
	cmd       *exec.Cmd
	stdin     io.WriteCloser
	stdout    *bufio.Reader
	stderr    stderrTail
	closeOnce sync.Once
}

// closeTimeout is how long the other end has to clean up and exit before ssh is killed.
const closeTimeout = 3 * killDelay

func start(cmd *exec.Cmd) (p *process, err error) {
	p = &process{cmd: cmd}
	cmd.Stderr = &p.stderr
	// Limit how long cmd.Wait waits for stderr to close. A second ssh process, for a jump host, can keep stderr open.
	cmd.WaitDelay = closeTimeout

	p.stdin, err = cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	p.stdout = bufio.NewReader(stdout)

	return p, cmd.Start()
}

// readStatus reads the output of a login up to the status line. If the output ends without a status, the second result is
// the last line of the output.
func (p *process) readStatus() (status, printed string) {
	for {
		line, err := p.stdout.ReadString('\n')
		if status, ok := strings.CutPrefix(line, statusPrefix); ok {
			return strings.TrimSpace(status), ""
		}
		printed = cmp.Or(strings.TrimSpace(line), printed)
		if err != nil {
			return "", printed
		}
	}
}

// abort ends a login that has not finished. It sends a signal, because ssh does not notice a closed input while it is
// connecting.
func (p *process) abort() {
	_ = p.cmd.Process.Signal(syscall.SIGTERM) // ssh may have exited already
	p.close()
}

// closeAsync ends the connection in the background.
func (p *process) closeAsync() { go p.close() }

// close closes the connection, and waits until the program at the other end has cleaned up and exited. It kills ssh after
// closeTimeout.
func (p *process) close() {
	p.closeOnce.Do(func() {
		_ = p.stdin.Close()
		killTimer := time.AfterFunc(closeTimeout, func() { _ = p.cmd.Process.Kill() })
		defer killTimer.Stop()
		_ = p.cmd.Wait() // the output says more than the exit code
	})
}

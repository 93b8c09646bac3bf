package remote

import (
	"bufio"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/rpc"
	"os"
	"os/exec"
	"runtime"
	"slices"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
)

// arguments returns those of ssh.
func (d Destination) arguments() (args []string) {
	if d.User != "" {
		args = append(args, "-l", d.User)
	}
	if d.Port != "" {
		args = append(args, "-p", d.Port)
	}
	return append(args, "--", d.Host)
}

// command returns the command that runs a script of sh. It notices within 20 seconds that a host is gone. The script passes the login shell,
// and for tcsh it must have neither line ends nor exclamation marks.
func (d Destination) command(script string) *exec.Cmd {
	if d.Host == "" {
		return exec.Command("/bin/sh", "-c", `trap "" HUP; `+script) // it stays at the terminal, for which sudo remembers a password
	}

	args := []string{"-T", "-o", "BatchMode=yes", "-o", "ConnectTimeout=10", "-o", "ServerAliveInterval=5", "-o", "ServerAliveCountMax=3"}
	cmd := exec.Command("ssh", slices.Concat(args, d.arguments(), []string{"exec sh -c " + text.Quote(script)})...)

	// ssh must end with this process, not with the terminal. Ignoring SIGHUP is not enough, because the client of a ControlMaster
	// installs its own handler (mux.c).
	cmd.SysProcAttr = &syscall.SysProcAttr{Setsid: true}
	return d.caller.own(cmd)
}

// Program is what runs at the other end.
type Program struct {
	File     string // of this program
	Argument string // with which it calls [Serve]
	Version  string // that "etcdha version" prints
}

// A login ends with a line that has statusPrefix and a status. Before that, the shell of the host can print anything.
const (
	statusPrefix  = "etcdha-login: "
	statusReady   = "ready"
	statusNoSudo  = "no-sudo"
	statusNoExec  = "no-exec"
	statusMissing = "missing" // followed by the system, as uname has it
)

// asRoot defines a function that reports a status, and lets $s begin a command of root.
const asRoot = `report() { echo; echo "` + statusPrefix + `$*"; exit; }; s=; [ "$(id -u)" = 0 ] || s="sudo -n"; $s true || report ` + statusNoSudo + `; `

const (
	// copyDirs are tried in turn for a copy of the program. No other user can replace a directory of root there.
	// The last ones are in memory, for a host whose disk is full.
	copyDirs   = "/var/lib /usr/local/lib /opt /root /run /dev/shm"
	copyPrefix = "etcdha-recover."

	loginTimeout = time.Minute
	copyTimeout  = 10 * time.Minute
)

// Dial logs in. If the host does not have the program in this version, it is copied there, and removed when the connection ends.
// ssh asks nothing: an error has what it would have asked. If root cannot log in under sudo, the user who has called sudo tries.
func Dial(ctx context.Context, d Destination, p Program) (*Conn, error) {
	c, err := dial(ctx, d, p)
	d.caller = sudoCaller()
	if err == nil || d.Host == "" || d.caller == nil {
		return c, err
	}
	c, asCaller := dial(ctx, d, p)
	if asCaller == nil {
		return c, nil
	}
	return nil, fail.ReplaceHint(fmt.Errorf("%w; without sudo: %w", err, asCaller),
		"%s\nif your key is in an agent, use: sudo --preserve-env=SSH_AUTH_SOCK etcdha", fail.Hint(asCaller))
}

// HasSSHD reports whether an sshd answers without a jump host (RFC 4253, section 4.2).
func HasSSHD(ctx context.Context, d Destination) bool {
	ctx, cancel := context.WithTimeout(ctx, 2*time.Second)
	defer cancel()
	conn, err := new(net.Dialer).DialContext(ctx, "tcp", net.JoinHostPort(d.Host, cmp.Or(d.Port, "22")))
	if err != nil {
		return false
	}
	context.AfterFunc(ctx, func() { _ = conn.Close() })
	greeting, _ := io.ReadAll(io.LimitReader(conn, 4))
	return string(greeting) == "SSH-"
}

func dial(ctx context.Context, d Destination, p Program) (*Conn, error) {
	script := fmt.Sprintf(`for e in "$(command -v etcdha)" /usr/local/bin/etcdha; do [ "$("$e" version 2>/dev/null)" = %s ] && exec $s "$e" %s; done; report %s $(uname -sm)`,
		text.Quote(p.Version), p.Argument, statusMissing)
	if d.Host == "" {
		script = "exec $s " + text.Quote(p.File) + " " + p.Argument
	}
	c, err := login(ctx, d, script, nil, loginTimeout)
	if system, ok := errors.AsType[missingError](err); ok {
		return p.install(ctx, d, string(system))
	}
	return c, err
}

// missingError is the system of a host that does not have the program.
type missingError string

func (e missingError) Error() string { return "etcdha is missing on " + string(e) }

// machines are the names that uname has for those of Go.
var machines = map[string]string{"amd64": "x86_64", "arm64": "aarch64"}

// install copies the program to a host, and runs it there. On a file system with noexec, test -x fails.
func (p Program) install(ctx context.Context, d Destination, system string) (*Conn, error) {
	if runtime.GOOS != "linux" || system != "Linux "+machines[runtime.GOARCH] {
		return nil, fail.WithHint(fmt.Errorf("%s is not installed on the host (%s), and the local binary cannot be copied there: it is "+
			"built for %s/%s", p.Version, system,
			runtime.GOOS, runtime.GOARCH),
			"install this version there, as /usr/local/bin/etcdha, or run the command on one of the hosts")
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
	script := fmt.Sprintf(`for p in %s; do d=$($s mktemp -d $p/%sXXXXXX) || continue; e=$d/etcdha; `, copyDirs, copyPrefix) +
		fmt.Sprintf(`[ $(($(stat -f -c "%%a*%%S" $p))) -gt %d ] && `, info.Size()) +
		`$s install -m 700 /dev/null $e && $s test -x $e || { $s rm -r $d; continue; }; ` +
		fmt.Sprintf(`head -c %d | $s tee $e >/dev/null && $s $e %s; exec $s rm -rf $d; done; report %s`, info.Size(), p.Argument, statusNoExec)
	return login(ctx, d, script, self, copyTimeout)
}

// login runs a script that starts the program, and waits for its status. input is what the script reads first, or nil.
func login(ctx context.Context, d Destination, script string, input io.Reader, limit time.Duration) (*Conn, error) {
	p, err := start(d.command(asRoot + script))
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, limit, fmt.Errorf("the login did not finish within %s", limit))
	defer cancel()
	defer context.AfterFunc(ctx, p.abort)()
	if input != nil {
		_, _ = io.Copy(p.stdin, input) // the script says why it has not read
	}
	status, printed := p.readStatus()
	if status == statusReady {
		c := &Conn{process: p, client: rpc.NewClient(duplex{p.stdout, p.stdin})}
		go c.watch()
		return c, nil
	}
	p.end()
	if err := context.Cause(ctx); err != nil {
		return nil, err
	}
	return nil, d.explain(status, strings.TrimSpace(printed+" "+p.stderr.lastLine()))
}

// explain returns the error of a login. said is the end of its output.
func (d Destination) explain(status, said string) error {
	switch status, system, _ := strings.Cut(status, " "); status {
	case statusMissing:
		return missingError(system)
	case statusNoSudo:
		return fail.WithHint(errors.New(said), "log in as root, or configure passwordless sudo without requiretty on that host")
	case statusNoExec:
		return fail.WithHint(fmt.Errorf("etcdha cannot be copied to the host: "+
			"each of these directories is full, read-only, or mounted with noexec: %s", copyDirs),
			"install this version of etcdha on that host")
	}
	return fail.WithHint(errors.New(cmp.Or(said, "the login session ended without an error message")),
		"if the host is off, start it\ncheck that you can log in without a prompt: ssh %s true\n"+
			"for another user or port, name the host as USER@%s:PORT (in recover and init, with --hosts)",
		strings.Join(d.arguments(), " "), d.Host)
}

// A process is the ssh of a connection.
type process struct {
	cmd    *exec.Cmd
	stdin  io.WriteCloser
	stdout *bufio.Reader
	stderr messages
	ended  sync.Once
}

const closeTimeout = 3 * grace

func start(cmd *exec.Cmd) (p *process, err error) {
	p = &process{cmd: cmd}
	cmd.Stderr, cmd.WaitDelay = &p.stderr, closeTimeout // a jump host can keep it open
	if p.stdin, err = cmd.StdinPipe(); err != nil {
		return nil, err
	}
	stdout, err := cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	p.stdout = bufio.NewReader(stdout)
	return p, cmd.Start()
}

// readStatus returns the status of a login. If there is none, it returns the last line of the output.
func (p *process) readStatus() (status, printed string) {
	for {
		line, err := p.stdout.ReadString('\n')
		if status, ok := strings.CutPrefix(line, statusPrefix); ok {
			return strings.TrimSpace(status), ""
		}
		if printed = cmp.Or(strings.TrimSpace(line), printed); err != nil {
			return "", printed
		}
	}
}

// abort ends a login that has not finished. While ssh connects, it does not notice the end of its input.
func (p *process) abort() {
	_ = p.cmd.Process.Signal(syscall.SIGTERM) // it may have ended
	p.end()
}

// hangUp is end without waiting.
func (p *process) hangUp() { go p.end() }

// end lets the program at the other end clean up and exit. ssh is killed if that takes too long.
func (p *process) end() {
	p.ended.Do(func() {
		_ = p.stdin.Close()
		defer time.AfterFunc(closeTimeout, func() { _ = p.cmd.Process.Kill() }).Stop()
		_ = p.cmd.Wait() // the output says more than the exit code
	})
}

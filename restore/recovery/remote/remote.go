// Package remote types lines into a shell of root on other hosts, over the ssh of this system, with the settings of its user.
//
// One connection to each host stays open. At its other end runs this program. Scripts end with the connection.
//
// It is not offered to other programs: see docs/testing.md.
package remote

import (
	"bufio"
	"context"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"strings"
	"sync"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
)

// Script is what is typed into a new shell.
type Script struct {
	Lines string            // etcdha in them is this version
	Env   map[string]string // variables; no list of processes shows them
	// Files are variables that name files, and the contents of those. They exist while the script runs, for root only.
	Files map[string][]byte
	// Changes keeps other connections from scripts that change something, until this one ends.
	Changes bool
}

// Result is how a script has ended.
type Result struct {
	Stdout, Stderr string
	Code           int // exit code; -1: a signal has ended it
}

// Host is a connection to a host. It runs one script at a time.
type Host struct {
	Destination string

	mu     sync.Mutex // for a script
	write  sync.Mutex // for send
	cmd    *exec.Cmd
	ended  bool
	stdin  io.Closer
	stdout io.Reader
	stderr *lastLines
	send   *gob.Encoder
	answer *gob.Decoder
}

// Program is what runs at the other end.
type Program struct {
	File     string // of this program
	Argument string // with which it calls [Serve]
	Version  string // that "etcdha version" prints
}

// What the other end says first. Before that is what a shell of the host prints when it starts.
const (
	greeting = "etcdha listens"
	missing  = "etcdha is missing on "
)

// Dial connects to a destination of ssh. If the host does not have the program in this version, it is copied there, and removed when the
// connection ends. An empty destination is this host.
//
// ssh asks nothing: an error has what it would have asked.
func Dial(ctx context.Context, destination string, p Program) (*Host, error) {
	if destination != "" {
		h, err := start(ctx, destination, ssh(destination, p.find()), nil)
		if lacks, ok := errors.AsType[missingError](err); ok {
			return p.install(ctx, destination, string(lacks))
		}
		return h, err
	}
	command := []string{p.File, p.Argument}
	if os.Geteuid() != 0 {
		command = append([]string{"sudo", "-n"}, command...)
	}
	return start(ctx, "", command, nil)
}

// ssh returns the command that runs a line of a shell on a host. It notices within 20 seconds that a host is gone.
func ssh(destination, line string) []string {
	return []string{"ssh", "-T", "-o", "BatchMode=yes", "-o", "ConnectTimeout=10", "-o", "ServerAliveInterval=5", "-o", "ServerAliveCountMax=3", "--", destination, "exec sh -c " + quote(line)}
}

// quote quotes a word for any shell.
func quote(word string) string { return "'" + strings.ReplaceAll(word, "'", `'\''`) + "'" }

// start starts the program, and waits until it listens. first is what its stdin begins with; it may be nil.
func start(ctx context.Context, destination string, command []string, first io.Reader) (*Host, error) {
	h := &Host{Destination: destination, cmd: exec.Command(command[0], command[1:]...), stderr: new(lastLines)}
	h.cmd.Stderr, h.cmd.WaitDelay = h.stderr, closeTimeout // a jump host can keep it open
	stdin, err := h.cmd.StdinPipe()
	if err != nil {
		return nil, err
	}
	stdout, err := h.cmd.StdoutPipe()
	if err != nil {
		return nil, err
	}
	if err := h.cmd.Start(); err != nil {
		return nil, err
	}
	h.stdin, h.stdout, h.send = stdin, stdout, gob.NewEncoder(stdin)
	defer context.AfterFunc(ctx, h.hurry)()
	if first != nil {
		if _, err := io.Copy(stdin, first); err != nil {
			return nil, h.lost(err)
		}
	}
	for answers := bufio.NewReader(stdout); ; {
		line, err := answers.ReadString('\n')
		if system, ok := strings.CutPrefix(line, missing); ok {
			err = missingError(strings.TrimSpace(system))
			_ = h.lost(err)
			return nil, err
		}
		if strings.TrimSpace(line) == greeting {
			h.answer = gob.NewDecoder(answers)
			go h.beat()
			return h, nil
		}
		if err != nil {
			return nil, h.lost(err)
		}
	}
}

// Run runs a script, and returns an error only if its end is not known. When ctx ends, so do the script and the connection.
func (h *Host) Run(ctx context.Context, s Script) (r Result, err error) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.ended {
		return r, fmt.Errorf("%s: the connection has ended", h.Destination)
	}
	defer context.AfterFunc(ctx, h.hurry)()
	if err = h.encode(s); err == nil {
		err = h.answer.Decode(&r)
	}
	if err != nil {
		return r, errors.Join(ctx.Err(), h.lost(err))
	}
	return r, nil
}

func (h *Host) encode(s Script) error {
	h.write.Lock()
	defer h.write.Unlock()
	return h.send.Encode(s)
}

// beat says that this end still watches, until the connection ends. sshd would notice a lost one only after hours.
func (h *Host) beat() {
	for range time.Tick(heartbeat) {
		if h.encode(Script{}) != nil {
			return
		}
	}
}

const (
	heartbeat = 5 * time.Second
	silence   = 4 * heartbeat // after it, the other end stops
)

// lost ends a connection that has failed, and says why.
func (h *Host) lost(err error) error {
	h.end()
	return explain(h.Destination, err, h.stderr.String())
}

// Close ends the connection.
func (h *Host) Close() {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.end()
}

// end waits until the program at the other end has removed what it has written.
func (h *Host) end() {
	if h.ended {
		return
	}
	h.ended = true
	h.hurry()
	_, _ = io.Copy(io.Discard, h.stdout)
	_ = h.cmd.Wait()
}

// hurry lets the program at the other end end. It is killed if that takes too long.
func (h *Host) hurry() {
	_ = h.stdin.Close()
	time.AfterFunc(closeTimeout, func() { _ = h.cmd.Process.Kill() }) // an ended process is not affected
}

const closeTimeout = 5 * time.Second

// explain returns the error of ssh, or of sudo.
func explain(destination string, err error, said string) error {
	if destination == "" {
		destination = "this host"
	}
	if said != "" {
		err = errors.New(said)
	}
	err = fmt.Errorf("%s: %w", destination, err)
	switch {
	case strings.Contains(said, "sudo:"):
		return fail.WithHint(err, "log in as root, or let sudo ask for no password there")
	case strings.Contains(said, "Permission denied"), strings.Contains(said, "verification failed"):
		return fail.WithHint(err, "this has to work without a question: ssh %s true", destination)
	}
	return err
}

// lastLines keeps the end of what a program says.
type lastLines struct {
	mu   sync.Mutex
	text string
}

const kept = 2 << 10 // bytes

func (l *lastLines) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	l.text += string(p)
	l.text = l.text[max(0, len(l.text)-kept):]
	return len(p), nil
}

// String returns the last line.
func (l *lastLines) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	lines := strings.Split(strings.TrimSpace(l.text), "\n")
	return strings.TrimSpace(lines[len(lines)-1])
}

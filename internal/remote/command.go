package remote

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sys/unix"

	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/internal/tied"
)

// A Command is a program with its arguments. The program etcdha is this version.
type Command struct {
	Args   []string
	Stdout string // file that gets the output, in the directory of the request; "": the output is returned
}

// String returns the command as it is typed in a shell.
func (c Command) String() string {
	var words []string
	for _, arg := range c.Args {
		words = append(words, text.Quote(arg))
	}
	if c.Stdout != "" {
		words = append(words, ">", c.Stdout)
	}
	return strings.Join(words, " ")
}

// An Environment has variables for commands, such as credentials. No list of processes shows them.
type Environment struct {
	Variables map[string]string
	// Files are variables that name files, and the contents of these. They exist during the request, in memory and for root only.
	// Each is in the directory of the request, under the name of its variable.
	Files map[string][]byte
}

// A Request has commands that run one after the other, in a new temporary directory.
type Request struct {
	Commands []Command
	Environment
	Settings Settings
	Limit    time.Duration // for all of them
	Spool    Spool
}

// A Spool is the room that commands need for temporary files.
type Spool struct {
	Bytes int64
	Spare string // a directory that is used, until the connection ends, if the usual one is too small
}

// isSpareBetter reports whether the usual directory is too small, and the spare one has more room.
func (s Spool) isSpareBetter() bool {
	const margin = 64 << 20
	usual, _ := diskspace.Free(os.TempDir()) // a missing directory has no room
	spare, _ := diskspace.Free(filepath.Dir(s.Spare))
	return s.Spare != "" && usual < s.Bytes+margin && spare > usual
}

// A Result is the answer to a [Request].
type Result struct {
	Stdout  string
	Failure *Failure
}

// A Failure is an error of another process. Its JSON is that of the last record in etcdha's log.
type Failure struct {
	Message string `json:"error"`
	Hint    string `json:"hint,omitempty"`
	Code    int    `json:"code,omitempty"` // exit code of etcdha
}

// NewFailure returns the message and the hint of an error, or nil.
func NewFailure(err error) *Failure {
	if err == nil {
		return nil
	}
	return &Failure{Message: err.Error(), Hint: fail.Hint(err)}
}

func (f *Failure) Error() string { return f.Message }

// kinds are the kinds of error by exit code; see docs/command-line.md.
var kinds = map[int]error{10: fail.ErrVerification, 11: fail.ErrUnsafe, 12: fail.ErrUnavailable}

// IsUsage reports whether the command has refused its input. [Failure.Err] omits that kind, because the input is seldom the user's.
func (f *Failure) IsUsage() bool { return f.Code == 2 }

// Err returns the failure with its kind and hint, or nil if f is nil.
func (f *Failure) Err() (err error) {
	if f == nil {
		return nil
	}
	err = f
	if kind := kinds[f.Code]; kind != nil {
		err = fail.As(kind, err)
	}
	if f.Hint != "" {
		err = fail.WithHint(err, "%s", f.Hint)
	}
	return err
}

// Run implements [Conn.Run].
func (s *server) Run(r Request, result *Result) error {
	s.running.Lock()
	defer s.running.Unlock()
	ctx, cancel := context.WithTimeoutCause(s.ctx, r.Limit, fmt.Errorf("it did not finish within %s", r.Limit))
	defer cancel()
	dir, err := os.MkdirTemp(inMemory(), "etcdha-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()
	env, err := r.writeTo(dir)
	if r.Spool.isSpareBetter() && os.MkdirAll(r.Spool.Spare, 0o700) == nil {
		env, s.temporary = append(env, "TMPDIR="+r.Spool.Spare), append(s.temporary, r.Spool.Spare)
	}
	for i := 0; i < len(r.Commands) && err == nil && result.Failure == nil; i++ {
		var stdout []byte
		c := r.Commands[i]
		if stdout, result.Failure = s.run(ctx, c, dir, env); c.Stdout == "" {
			result.Stdout += string(stdout)
		} else {
			err = os.WriteFile(filepath.Join(dir, c.Stdout), stdout, 0o600)
		}
	}
	return err
}

// grace lets an interrupted command release the lock of the cluster.
const grace = 2 * time.Second

func (s *server) run(ctx context.Context, c Command, dir string, env []string) ([]byte, *Failure) {
	program, isOwn := c.Args[0], c.Args[0] == "etcdha"
	if isOwn {
		program = s.self
	}
	var stdout bytes.Buffer
	stderr := new(messages)
	s.stderr.Store(stderr)
	defer s.stderr.Store(nil)
	cmd := exec.CommandContext(ctx, program, c.Args[1:]...)
	cmd.Dir, cmd.Env, cmd.Stdout, cmd.Stderr, cmd.WaitDelay = dir, env, &stdout, stderr, grace
	cmd.Cancel = func() error { return unix.Kill(-cmd.Process.Pid, unix.SIGTERM) } // with its children
	ended, err := tied.Start(cmd)
	if err != nil {
		return nil, NewFailure(err)
	}
	<-ended
	switch {
	case cmd.ProcessState.Success():
		return stdout.Bytes(), nil
	case ctx.Err() != nil:
		return nil, NewFailure(fmt.Errorf("%s: %w; %s", c, context.Cause(ctx), cmp.Or(stderr.lastLine(), "it has printed nothing")))
	case isOwn && stderr.failure != nil:
		stderr.failure.Code = cmd.ProcessState.ExitCode()
		return stdout.Bytes(), stderr.failure
	}
	return nil, NewFailure(fmt.Errorf("%s: %s: %s", c, cmd.ProcessState, strings.Join(stderr.lines, "\n  ")))
}

// writeTo writes the files, and returns all variables of a command.
func (r Request) writeTo(dir string) ([]string, error) {
	settings, err := json.Marshal(r.Settings)
	if err != nil {
		return nil, err
	}
	files := map[string][]byte{settingsVariable: settings}
	maps.Copy(files, r.Files)
	// Those of the user would connect to other clusters and stores.
	env := slices.DeleteFunc(os.Environ(), func(v string) bool { return strings.HasPrefix(v, "ETCDCTL_") || strings.HasPrefix(v, "ETCDHA_") })
	env = append(env, "ETCDHA_LOG_FORMAT=json")
	for name, value := range r.Variables {
		env = append(env, name+"="+value)
	}
	for name, content := range files {
		file := filepath.Join(dir, name)
		if err := os.WriteFile(file, content, 0o600); err != nil {
			return nil, err
		}
		env = append(env, name+"="+file)
	}
	return env, nil
}

// inMemory returns a directory whose files are never on a disk, if the host has one.
func inMemory() string {
	const shared = "/dev/shm"
	if info, err := os.Stat(shared); err == nil && info.IsDir() {
		return shared
	}
	return ""
}

// messages keeps the last lines that a program prints for people, and the error in its log.
type messages struct {
	mu      sync.Mutex
	partial []byte
	lines   []string
	failure *Failure
}

const (
	keptLines = 3
	maxLine   = 64 << 10 // bytes
)

func (m *messages) Write(p []byte) (int, error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	lines := bytes.Split(append(m.partial, p...), []byte("\n"))
	last := lines[len(lines)-1]
	m.partial = last[:min(len(last), maxLine)]
	for _, line := range lines[:len(lines)-1] {
		var record struct {
			Level slog.Level
			Failure
		}
		switch line = bytes.TrimSpace(line); {
		case len(line) == 0:
		case json.Unmarshal(line, &record) != nil:
			m.lines = append(m.lines[max(0, len(m.lines)+1-keptLines):], string(line))
		case record.Level == slog.LevelError:
			m.failure = &record.Failure
		}
	}
	return len(p), nil
}

func (m *messages) lastLine() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.lines) == 0 {
		return ""
	}
	return m.lines[len(m.lines)-1]
}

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

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/internal/tied"
)

// A Command is a program with its arguments. The program name "etcdha" always runs the same version as this process.
type Command struct {
	Args []string

	// Stdout names a file in the request's temporary directory that receives the output. If it is empty, the output is
	// returned to the caller.
	Stdout string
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

// An Environment holds environment variables for commands, such as credentials. Unlike arguments, they do not appear in
// process lists.
type Environment struct {
	Variables map[string]string

	// Files maps variable names to file contents. Each content is written to a file of that name in the request's
	// directory, and the variable is set to the file's path. The files exist only during the request, in memory, and only
	// root can read them.
	Files map[string][]byte
}

// A Request has commands that run one after the other, in a new temporary directory.
type Request struct {
	Commands []Command
	Environment
	Settings Settings
	Limit    time.Duration // the time limit for all commands together
	Spool    Spool
}

// A Spool describes the disk space that commands need for temporary files.
type Spool struct {
	Bytes int64

	// Spare is a directory to use if the default temporary directory is too small. It is removed when the connection ends.
	Spare string
}

// isSpareBetter reports whether the default temporary directory is too small, and the spare directory has more free space.
func (s Spool) isSpareBetter() bool {
	const margin = 64 << 20
	usual, _ := diskspace.Free(os.TempDir()) // a missing directory counts as full
	spare, _ := diskspace.Free(filepath.Dir(s.Spare))
	return s.Spare != "" && usual < s.Bytes+margin && spare > usual
}

// A Result is the answer to a [Request].
type Result struct {
	Stdout  string
	Failure *Failure
}

// A Failure is an error of another process. It has the same JSON format as the last record in etcdha's log.
type Failure struct {
	Message  string           `json:"error"`
	Hint     string           `json:"hint,omitempty"`
	Commands []advice.Command `json:"commands,omitempty"` // the commands in Hint
	Code     int              `json:"code,omitempty"`     // exit code of etcdha
}

// NewFailure returns a Failure with the message and hint of err. It returns nil if err is nil.
func NewFailure(err error) *Failure {
	if err == nil {
		return nil
	}
	hint := fail.Hint(err)
	return &Failure{Message: err.Error(), Hint: hint.Text, Commands: hint.Commands}
}

// Advice returns the hint with its commands.
func (f *Failure) Advice() advice.Hint { return advice.Hint{Text: f.Hint, Commands: f.Commands} }

func (f *Failure) Error() string { return f.Message }

// errorKinds maps the exit codes of etcdha to kinds of error. See docs/command-line.md.
var errorKinds = map[int]error{10: fail.ErrVerification, 11: fail.ErrUnsafe, 12: fail.ErrUnavailable}

// IsUsage reports whether the command exited with a usage error. [Failure.Err] turns such a failure into an ordinary
// error, because the user is usually not at fault: etcdha itself has built the command's input.
func (f *Failure) IsUsage() bool { return f.Code == 2 }

// IsFindings reports whether the command did its work, and found problems.
func (f *Failure) IsFindings() bool { return f.Code == 13 }

// Err returns the failure with its kind and hint, or nil if f is nil.
func (f *Failure) Err() (err error) {
	if f == nil {
		return nil
	}

	err = f
	if kind := errorKinds[f.Code]; kind != nil {
		err = fail.As(kind, err)
	}
	if f.Hint != "" {
		err = fail.WithHint(err, "%s", f.Advice())
	}
	return err
}

// Run implements [Conn.Run].
func (s *server) Run(r Request, result *Result) error {
	s.running.Lock()
	defer s.running.Unlock()

	ctx, cancel := context.WithTimeoutCause(s.ctx, r.Limit, fmt.Errorf("it did not finish within %s", r.Limit))
	defer cancel()

	dir, err := os.MkdirTemp(memoryDir(), "etcdha-")
	if err != nil {
		return err
	}
	defer func() { _ = os.RemoveAll(dir) }()

	env, err := r.writeTo(dir)
	if r.Spool.isSpareBetter() {
		mkdirErr := os.MkdirAll(r.Spool.Spare, 0o700)
		if mkdirErr == nil {
			env = append(env, "TMPDIR="+r.Spool.Spare)
			s.tempDirs = append(s.tempDirs, r.Spool.Spare)
		}
	}

	for _, c := range r.Commands {
		if err != nil || result.Failure != nil {
			break
		}

		var stdout []byte
		stdout, result.Failure = s.run(ctx, c, dir, env)
		if c.Stdout == "" {
			result.Stdout += string(stdout)
		} else {
			err = os.WriteFile(filepath.Join(dir, c.Stdout), stdout, 0o600)
		}
	}
	return err
}

// killDelay is how long an interrupted command has to release the cluster's lock before it is killed.
const killDelay = 2 * time.Second

// run runs one command in dir, and returns its standard output.
func (s *server) run(ctx context.Context, c Command, dir string, env []string) ([]byte, *Failure) {
	program := c.Args[0]
	isEtcdha := program == "etcdha"
	if isEtcdha {
		program = s.self
	}

	var stdout bytes.Buffer
	stderr := new(stderrTail)
	s.stderr.Store(stderr)
	defer s.stderr.Store(nil)

	cmd := exec.CommandContext(ctx, program, c.Args[1:]...)
	cmd.Dir = dir
	cmd.Env = env
	cmd.Stdout = &stdout
	cmd.Stderr = stderr
	cmd.WaitDelay = killDelay
	cmd.Cancel = func() error { return unix.Kill(-cmd.Process.Pid, unix.SIGTERM) } // also signals the children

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
	case isEtcdha && stderr.failure != nil:
		stderr.failure.Code = cmd.ProcessState.ExitCode()
		return stdout.Bytes(), stderr.failure
	}
	return nil, NewFailure(fmt.Errorf("%s: %s: %s", c, cmd.ProcessState, strings.Join(stderr.lines, "\n  ")))
}

// writeTo writes the request's files to dir, and returns the complete environment for its commands.
func (r Request) writeTo(dir string) ([]string, error) {
	settings, err := json.Marshal(r.Settings)
	if err != nil {
		return nil, err
	}
	files := map[string][]byte{settingsVariable: settings}
	maps.Copy(files, r.Files)

	// Drop the user's own settings, which would point the commands at other clusters and stores.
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

// memoryDir returns a directory whose files are kept in memory. It returns "" if the host has no such directory.
func memoryDir() string {
	const shared = "/dev/shm"
	if info, err := os.Stat(shared); err == nil && info.IsDir() {
		return shared
	}
	return ""
}

// stderrTail receives the standard error of a program. It keeps the last lines of plain text, and the last error in the JSON
// log.
type stderrTail struct {
	mu      sync.Mutex
	partial []byte
	lines   []string
	failure *Failure
}

const (
	keptLines = 3
	maxLine   = 64 << 10 // bytes
)

func (m *stderrTail) Write(p []byte) (int, error) {
	m.mu.Lock()
	defer m.mu.Unlock()

	lines := bytes.Split(append(m.partial, p...), []byte("\n"))
	last := lines[len(lines)-1]
	m.partial = last[:min(len(last), maxLine)]

	for _, line := range lines[:len(lines)-1] {
		line = bytes.TrimSpace(line)
		if len(line) == 0 {
			continue
		}

		var record struct {
			Level slog.Level
			Failure
		}
		err := json.Unmarshal(line, &record)
		switch {
		case err != nil:
			m.lines = append(m.lines[max(0, len(m.lines)+1-keptLines):], string(line))
		case record.Level == slog.LevelError:
			m.failure = &record.Failure
		}
	}
	return len(p), nil
}

func (m *stderrTail) lastLine() string {
	m.mu.Lock()
	defer m.mu.Unlock()
	if len(m.lines) == 0 {
		return ""
	}
	return m.lines[len(m.lines)-1]
}

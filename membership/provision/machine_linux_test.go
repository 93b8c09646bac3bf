package provision_test

import (
	"context"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"go.etcd.io/etcd/client/pkg/v3/fileutil"

	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/wait"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/membership/provision"
)

const (
	programsDir   = "/opt/programs" // the whole PATH
	commandLog    = "/run/commands"
	serviceConfig = "/etc/etcdha/etcdha.yaml"
)

// A machine is the host of a story, and the [provision.Runner] for it.
type machine struct {
	provision.Local
	t *testing.T
}

func newMachine(t *testing.T) *machine {
	m := &machine{t: t}
	m.Control = &host.Control{Wait: wait.Patience, Now: time.Now, Did: func(string) {}, Waiting: func(string) {}}
	m.Service.Config = serviceConfig
	t.Setenv("PATH", programsDir)
	m.program("systemctl", systemctl)
	m.program("journalctl", journalctl)
	return m
}

// journalctl prints the end of etcd's log, as text or as JSON.
const journalctl = `tail -n 5 /run/units/etcd.log | case "$*" in
*'-o json'*) sed 's/["\\]/\\&/g; s/\t/\\t/g; s/.*/{"MESSAGE":"&"}/' ;;
*) cat ;;
esac`

// Run serves a request in a new directory, as the remote side of --ssh does.
func (m *machine) Run(ctx context.Context, r remote.Request) (string, error) {
	dir := m.t.TempDir()
	m.t.Chdir(dir)
	for variable, content := range r.Files {
		write(m.t, variable, string(content))
		m.t.Setenv(variable, filepath.Join(dir, variable))
	}
	var out strings.Builder
	args := r.Commands[0].Args
	err := m.Serve(ctx, args[len(args)-1], &out)
	return out.String(), err
}

// do runs a step that has to succeed.
func do[Request, Result any](m *machine, step provision.Step[Request, Result], request Request) Result {
	m.t.Helper()
	result, err := step.On(m.t.Context(), m, request)
	if err != nil {
		m.t.Fatalf("%s: %v", strings.Join(step.Command().Args, " "), err)
	}
	return result
}

// refusal runs a step that has to fail with a message.
func refusal[Request, Result any](m *machine, step provision.Step[Request, Result], request Request, message string) {
	m.t.Helper()
	_ = errorOf(m, step, request, message)
}

func errorOf[Request, Result any](m *machine, step provision.Step[Request, Result], request Request, message string) error {
	m.t.Helper()
	_, err := step.On(m.t.Context(), m, request)
	expect.Contains(m.t, err, message)
	return err
}

var none provision.None

// program installs a shell script that records its command line.
func (m *machine) program(name, script string) {
	file := filepath.Join(programsDir, name)
	write(m.t, file, "#!/bin/sh\nPATH=/usr/bin:/bin\necho "+name+` "$@" >>`+commandLog+"\n"+script+"\n")
	expect.NoError(m.t, os.Chmod(file, 0o700))
}

// commands returns the command lines since its last call, without the questions to systemd.
func (m *machine) commands() (lines []string) {
	log, _ := os.ReadFile(commandLog) // it is missing if none has run
	write(m.t, commandLog, "")
	for line := range strings.Lines(string(log)) {
		if !strings.HasPrefix(line, "systemctl show ") {
			lines = append(lines, strings.TrimSpace(line))
		}
	}
	return lines
}

func write(t *testing.T, name, text string) {
	t.Helper()
	expect.NoError(t, os.MkdirAll(filepath.Dir(name), 0o755))
	expect.NoError(t, os.WriteFile(name, []byte(text), 0o600))
}

func read(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(name)
	expect.NoError(t, err)
	return string(data)
}

// readSetAside returns the text of a file that a step has renamed, or of a file below a renamed directory.
func readSetAside(t *testing.T, name string, below ...string) string {
	t.Helper()
	found, _ := filepath.Glob(name + ".removed-*") // the pattern is valid
	if len(found) != 1 {
		t.Fatalf("got %q for %s, want one renamed file", found, name)
	}
	return read(t, filepath.Join(append(found, below...)...))
}

func expectGone(t *testing.T, names ...string) {
	t.Helper()
	for _, name := range names {
		if fileutil.Exist(name) {
			t.Errorf("%s exists", name)
		}
	}
}

func expectMode(t *testing.T, name string, want fs.FileMode) {
	t.Helper()
	info, err := os.Stat(name)
	expect.NoError(t, err)
	if got := info.Mode().Perm(); got != want {
		t.Errorf("%s has the mode %v, want %v", name, got, want)
	}
}

package e2etest

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// Etcdha runs the binary, and returns its output and exit code.
func Etcdha(t *testing.T, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	return Run(t, Tool("etcdha"), args...)
}

// Run runs a command, and returns its output and exit code. It skips the test if the program is missing.
func Run(t *testing.T, name string, args ...string) (stdout, stderr string, code int) {
	t.Helper()
	need.Programs(t, name)
	cmd := exec.CommandContext(t.Context(), name, args...)
	var out, errs strings.Builder
	cmd.Stdout, cmd.Stderr = &out, &errs
	if err := cmd.Run(); err != nil && cmd.ProcessState == nil {
		t.Fatal(err)
	}
	return out.String(), errs.String(), cmd.ProcessState.ExitCode()
}

// MustRun runs a command, which has to succeed.
func MustRun(t *testing.T, name string, args ...string) string {
	t.Helper()
	stdout, stderr, code := Run(t, name, args...)
	if code != 0 {
		t.Fatalf("%s %s: exit %d\n%s%s", filepath.Base(name), strings.Join(args, " "), code, stdout, stderr)
	}
	return stdout
}

// MustEtcdha runs the binary, which has to succeed.
func MustEtcdha(t *testing.T, args ...string) string {
	t.Helper()
	return MustRun(t, Tool("etcdha"), args...)
}

// TryRun runs a command. If that fails, the error has its exit code and its output.
func TryRun(t *testing.T, name string, args ...string) error {
	t.Helper()
	stdout, stderr, code := Run(t, name, args...)
	return wait.That(code == 0, "%s %s: exit %d\n%s%s", filepath.Base(name), strings.Join(args, " "), code, stdout, stderr)
}

// Choices returns the command lines that a refusal offers, in their order. A shell can run each of them.
func Choices(stderr string) (lines []string) {
	for line := range strings.Lines(stderr) {
		if args, ok := strings.CutPrefix(strings.TrimSpace(line), "etcdha "); ok {
			lines = append(lines, Tool("etcdha")+" "+args)
		}
	}
	return lines
}

// With returns a copy of args with more arguments at its end.
func With(args []string, more ...string) []string {
	return append(append([]string{}, args...), more...)
}

// ExpectAll fails the test for each wanted part that a text lacks.
func ExpectAll(t *testing.T, text string, want ...string) {
	t.Helper()
	for _, part := range want {
		if !strings.Contains(text, part) {
			t.Errorf("%q is missing in:\n%s", part, text)
		}
	}
}

// ExpectExit fails the test unless a command has the wanted exit code. The message includes the command's output.
func ExpectExit(t *testing.T, got, want int, output string) {
	t.Helper()
	if got != want {
		t.Errorf("exit code %d, want %d:\n%s", got, want, output)
	}
}

package guides

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/manual"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// A shell types the examples of one page, in their order. Exported variables last from one command to the next.
// The test fails if it leaves an example untyped.
type shell struct {
	t         *testing.T
	dir       string // the working directory
	variables string // a file
	left      []manual.Example

	toReal, toShown []string // pairs for a strings.Replacer
}

// newShell returns a shell in an empty directory, with etcdha in its PATH.
func newShell(t *testing.T, page string) *shell {
	t.Helper()
	s := newShellWithoutExamples(t)
	s.left = manual.Examples(t, page)
	t.Cleanup(func() {
		if t.Failed() || t.Skipped() {
			return
		}
		if len(s.left) > 0 {
			t.Errorf("%s: the test has not typed %q", page, s.left[0].Command)
		}
	})
	return s
}

// newShellWithoutExamples returns a shell for blocks of commands that the manual shows without their output.
func newShellWithoutExamples(t *testing.T) *shell {
	t.Helper()
	s := &shell{t: t, dir: t.TempDir(), variables: filepath.Join(t.TempDir(), "variables")}
	e2etest.WriteFile(t, s.variables, "")
	return s
}

// replace substitutes a real path, address or id in commands, and changes it back in their output. A later call takes precedence.
func (s *shell) replace(shown, actual string) {
	s.toReal = append([]string{shown, actual}, s.toReal...)
	s.toShown = append([]string{actual, shown}, s.toShown...)
}

// connect exports the variables with which commands reach a cluster.
func (s *shell) connect(c *e2etest.Cluster) {
	config := c.Config()
	s.prepare("export ETCDCTL_ENDPOINTS=" + strings.Join(config.Endpoints, ",") +
		" ETCDCTL_CACERT=" + config.CACert + " ETCDCTL_CERT=" + config.Cert + " ETCDCTL_KEY=" + config.Key)
}

// prepare runs a line that the page does not show, and returns its output.
func (s *shell) prepare(line string) string {
	s.t.Helper()
	printed, code := s.run(line)
	if code != 0 {
		s.t.Fatalf("%s: exit code %d\n%s", line, code, printed)
	}
	return printed
}

// types types the examples up to and including the next command that begins with prefix. It returns the output of that command.
func (s *shell) types(prefix string) string {
	s.t.Helper()
	return s.exits(prefix, 0)
}

// exits is like types, for a command that ends with this exit code.
func (s *shell) exits(prefix string, code int) string {
	s.t.Helper()
	printed, err := s.try(s.advance(prefix), code)
	if err != nil {
		s.t.Error(err)
	}
	return printed
}

// repeats is like types, but repeats the command until it prints what the page shows.
func (s *shell) repeats(prefix string) string {
	s.t.Helper()
	return s.repeatsUntilExit(prefix, 0)
}

func (s *shell) repeatsUntilExit(prefix string, code int) (printed string) {
	s.t.Helper()
	example := s.advance(prefix)
	wait.Until(s.t, example.Command, func(context.Context) (err error) {
		printed, err = s.try(example, code)
		return err
	})
	return printed
}

// starts is like types, for a command that keeps running. It waits until the command has printed what the page shows.
func (s *shell) starts(prefix string) *e2etest.Process {
	s.t.Helper()
	example := s.advance(prefix)
	p := e2etest.StartProcess(s.t, s.command(context.Background(), "exec "+strings.TrimSuffix(example.Command, "&")))
	p.Name = example.Command
	wait.Until(s.t, example.Command, func(context.Context) error { return s.compare(example, p.Log()) })
	return p
}

// finish types the remaining examples.
func (s *shell) finish() {
	s.t.Helper()
	for len(s.left) > 0 {
		s.types("")
	}
}

// advance types the examples before the next command that begins with prefix, and returns the example of that command.
func (s *shell) advance(prefix string) manual.Example {
	s.t.Helper()
	for len(s.left) > 0 && !strings.HasPrefix(s.left[0].Command, prefix) {
		s.types("")
	}
	if len(s.left) == 0 {
		s.t.Fatalf("the page has no further example of %q", prefix)
	}
	example := s.left[0]
	s.left = s.left[1:]
	return example
}

func (s *shell) try(example manual.Example, want int) (string, error) {
	printed, code := s.run(example.Command)
	if err := wait.That(code == want, "%s: exit code %d, want %d\n%s", example.Command, code, want, printed); err != nil {
		return printed, err
	}
	return printed, s.compare(example, printed)
}

func (s *shell) compare(example manual.Example, printed string) error {
	return example.Compare(strings.NewReplacer(s.toShown...).Replace(printed))
}

// run returns both streams of a line in their order, and its exit code.
func (s *shell) run(line string) (string, int) {
	ctx, cancel := context.WithTimeout(s.t.Context(), 2*wait.Patience)
	defer cancel()
	cmd := s.command(ctx, line)
	printed, err := cmd.CombinedOutput()
	if cmd.ProcessState == nil {
		s.t.Fatal(err)
	}
	return string(printed), cmd.ProcessState.ExitCode()
}

func (s *shell) command(ctx context.Context, line string) *exec.Cmd {
	const prologue = `source "$0"; trap 'export -p >"$0"' EXIT; set -o pipefail; `
	cmd := exec.CommandContext(ctx, "bash", "-c", prologue+strings.NewReplacer(s.toReal...).Replace(line), s.variables)
	cmd.Dir, cmd.WaitDelay = s.dir, time.Second
	cmd.Env = append(cmd.Environ(), "PATH="+filepath.Dir(e2etest.Tool("etcdha"))+":"+os.Getenv("PATH"))
	return cmd
}

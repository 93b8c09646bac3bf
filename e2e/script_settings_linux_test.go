package e2e

import (
	"bufio"
	"context"
	"fmt"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"syscall"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/etcdha/etcdha/internal/testing/wait"
)

const defaultConfig = "/etc/etcdha/config.yaml"

var nextLine = regexp.MustCompile(`(?m)^next  (etcdha .*)$`)

// cmdThreeWays runs a command bare, with --config, and with $STORE or else $M1 typed. Each way has to use the default file, succeed,
// print the pattern, and print next lines that work.
//
//	-before LINE  runs a line of sh before each way, to give the command something to do
//	-stop         sends SIGTERM when the command has printed the pattern
func cmdThreeWays(ts *testscript.TestScript, neg bool, args []string) {
	before := ":"
	if len(args) > 1 && args[0] == "-before" {
		before, args = args[1], args[2:]
	}
	stops := len(args) > 0 && args[0] == "-stop"
	if stops {
		args = args[1:]
	}

	if neg || len(args) < 3 {
		ts.Fatalf("usage: threeways [-before LINE] [-stop] PATTERN etcdha ARG...")
	}

	pattern, command := regexp.MustCompile("(?m)"+args[0]), args[1:]
	var stopAt *regexp.Regexp
	if stops {
		stopAt = pattern
	}

	for _, way := range [][]string{nil, {"--config=" + defaultConfig}, {typedFlag(ts, command)}} {
		ts.Check(ts.Exec("sh", "-ec", before))
		dir, err := os.MkdirTemp(ts.Getenv("TMPDIR"), "way")
		ts.Check(err)
		out := inNewShell(ts, dir, stopAt, slices.Concat(command, way)...)
		if !pattern.MatchString(out) || strings.Count(out, "Using "+defaultConfig+", cluster prod\n") != 1 {
			ts.Fatalf("with %v:\n%s", way, out)
		}
		for _, next := range nextLine.FindAllStringSubmatch(out, -1) {
			// FILE and DIR are left to the user. Where they name an output, they work as they are.
			line := strings.ReplaceAll(next[1], "--target FILE", fmt.Sprintf("--target %s --name m1", ts.MkAbs("target.yaml")))
			if strings.HasPrefix(line, "etcdha restore check") { // etcd was not started on the restored data, so a check fails
				line += " || [ $? = 10 ]"
			}
			inNewShell(ts, dir, nil, "sh", "-c", line)
		}
	}
}

// typedFlag returns the flag for the store, or for the endpoint if the command has no store.
func typedFlag(ts *testscript.TestScript, command []string) string {
	help := inNewShell(ts, "/", nil, append(slices.Clone(command), "--help")...)
	needsSSH := strings.Contains(help, "\n  --ssh ") && !slices.Contains(command, "apply") // to use a store
	if strings.Contains(help, "\n  --store ") && !needsSSH {
		return "--store=" + ts.Getenv("STORE")
	}
	return "--endpoints=" + ts.Getenv("M1")
}

// inNewShell runs a command without the variables of the script, and returns all that it prints. The command has to succeed.
// It gets SIGTERM after the first line that matches stopAt, which may be nil.
func inNewShell(ts *testscript.TestScript, dir string, stopAt *regexp.Regexp, command ...string) string {
	ctx, cancel := context.WithTimeout(context.Background(), wait.Patience)
	defer cancel()

	cmd := exec.CommandContext(ctx, "env", command...)
	cmd.Dir, cmd.Env = dir, []string{"PATH=" + ts.Getenv("PATH"), "TMPDIR=" + ts.Getenv("TMPDIR"), "AWS_EC2_METADATA_DISABLED=true"}
	cmd.Env = append(cmd.Env, "GOGC="+ts.Getenv("GOGC"))
	pipe, err := cmd.StdoutPipe()
	ts.Check(err)
	cmd.Stderr = cmd.Stdout
	ts.Check(cmd.Start())

	var out strings.Builder
	for lines := bufio.NewReader(pipe); err == nil; {
		var line string
		line, err = lines.ReadString('\n')
		out.WriteString(line)
		if stopAt != nil && stopAt.MatchString(line) {
			ts.Check(cmd.Process.Signal(syscall.SIGTERM))
			stopAt = nil
		}
	}

	if err := cmd.Wait(); err != nil {
		ts.Fatalf("%s: %v\n%s", strings.Join(command, " "), err, &out)
	}
	return out.String()
}

package e2e

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"github.com/etcdha/etcdha/e2e/e2etest"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

// TestScripts runs the scripts. Besides the commands of testscript they have:
//
//	need WHAT...           skip the script unless each WHAT is here: a program in PATH, bin/NAME, or Linux
//	cluster [N]            start N (default 1) members of etcd 3.7, and point etcdha's environment at them
//	exits CODE CMD...      run a command that has to exit with CODE
//	flipbyte FILE OFFSET   change one byte; FILE may be a pattern
//	truncate FILE SIZE     cut a file; a negative SIZE cuts that many bytes off
//	resum RECORD           correct the SHA-256 in a manifest, report or hold
//	killmember MEMBER      end a member of the cluster at once
//	s3 BUCKET [lock]       create a bucket, with or without Object Lock, and point etcdha's environment at its server
//	s3put BUCKET KEY FILE  upload a file, as another tool would
func TestScripts(t *testing.T) { runScripts(t, "testdata") }

func TestFurtherScripts(t *testing.T) {
	rounds.FullOnly(t)
	runScripts(t, "testdata/further")
}

// The nightly scripts are about flags, messages and settings. They hold no promise about data.
func TestNightlyScripts(t *testing.T) {
	rounds.FullOnly(t)
	runScripts(t, "testdata/nightly")
}

func TestScripts_long(t *testing.T) { runScripts(t, "testdata/long") }

// dependOnBinaries lets go test run the scripts again if a binary has changed. It does not see what the processes of a
// script run.
func dependOnBinaries() {
	e2etest.Tool("etcdha")
	for _, name := range []string{"etcd35", "etcd3510", "etcd36", "etcd368", "etcd37"} {
		e2etest.Tool(name + "/etcd")
	}
}

func runScripts(t *testing.T, dir string) {
	dependOnBinaries()
	params := scriptParams(t)
	params.Dir = dir
	testscript.Run(t, params)
}

func scriptParams(t *testing.T) testscript.Params {
	s3 := sharedS3(t)
	return testscript.Params{
		RequireExplicitExec: true,
		Setup:               setUpScript,
		Cmds: map[string]func(*testscript.TestScript, bool, []string){
			"need":       cmdNeed,
			"cluster":    cmdCluster,
			"exits":      cmdExits,
			"flipbyte":   cmdFlipByte,
			"truncate":   cmdTruncate,
			"resum":      cmdResum,
			"killmember": cmdKillMember,
			"s3":         s3Command(t, s3),
			"s3put":      s3PutCommand(t, s3),
		},
	}
}

func setUpScript(env *testscript.Env) error {
	env.Values[testKey{}] = env.T()
	env.Setenv("PATH", strings.Join([]string{e2etest.Bin, e2etest.Tool("etcd37"), os.Getenv("PATH")}, string(os.PathListSeparator)))
	env.Setenv("BIN", e2etest.Bin)
	env.Setenv("CHART", filepath.Join(e2etest.Bin, "../deploy/helm/etcdha"))
	env.Setenv("TMPDIR", filepath.Join(env.WorkDir, ".tmp"))
	env.Setenv("NO_COLOR", "1")
	env.Setenv("GOGC", e2etest.GOGC)
	return nil
}

// testKey is the key of a script's own test among its values.
type testKey struct{}

func testOf(ts *testscript.TestScript) need.T { return ts.Value(testKey{}).(need.T) }

func cmdNeed(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) == 0 {
		ts.Fatalf("usage: need WHAT...")
	}
	needAll(testOf(ts), args)
}

// needAll checks the arguments of the command need.
func needAll(t need.T, args []string) {
	for _, what := range args {
		if what == "Linux" {
			need.Linux(t)
		} else {
			need.Programs(t, what)
		}
	}
}

func cmdCluster(ts *testscript.TestScript, neg bool, args []string) {
	members := 1
	if len(args) == 1 {
		n, err := strconv.Atoi(args[0])
		ts.Check(err)
		members = n
	}

	dir := ts.MkAbs("etcd")
	ts.Check(os.MkdirAll(dir, 0o700))
	c, err := e2etest.NewCluster(context.Background(), dir, "37", members, e2etest.AmpleQuota)
	if c != nil {
		ts.Defer(func() { _ = c.Close() })
	}
	ts.Check(err)

	config := c.Config()
	for _, prefix := range []string{"ETCDHA_", "ETCDCTL_"} {
		ts.Setenv(prefix+"ENDPOINTS", strings.Join(config.Endpoints, ","))
		ts.Setenv(prefix+"CACERT", config.CACert)
		ts.Setenv(prefix+"CERT", config.Cert)
		ts.Setenv(prefix+"KEY", config.Key)
	}
	for i, endpoint := range config.Endpoints {
		ts.Setenv(fmt.Sprintf("M%d", i+1), endpoint)
		ts.Setenv(fmt.Sprintf("M%d_DATA", i+1), c.Members[i].DataDir)
		ts.Setenv(fmt.Sprintf("M%d_PID", i+1), strconv.Itoa(c.Members[i].PID()))
	}
}

func cmdExits(ts *testscript.TestScript, neg bool, args []string) {
	if neg || len(args) < 2 {
		ts.Fatalf("usage: exits CODE CMD...")
	}
	err := ts.Exec(args[1], args[2:]...)
	code := 0
	if exit, ok := err.(*exec.ExitError); ok { //nolint:errorlint // testscript returns it as it is
		code = exit.ExitCode()
	} else {
		ts.Check(err)
	}
	if strconv.Itoa(code) != args[0] {
		ts.Fatalf("exit code %d, expected %s", code, args[0])
	}
}

// one returns the only file that a pattern matches.
func one(ts *testscript.TestScript, pattern string) string {
	files, err := filepath.Glob(ts.MkAbs(pattern))
	ts.Check(err)
	if len(files) != 1 {
		ts.Fatalf("%s matches %d files", pattern, len(files))
	}
	return files[0]
}

func cmdFlipByte(ts *testscript.TestScript, neg bool, args []string) {
	offset, err := strconv.ParseInt(args[1], 10, 64)
	ts.Check(err)
	ts.Check(e2etest.FlipByte(one(ts, args[0]), offset))
}

func cmdTruncate(ts *testscript.TestScript, neg bool, args []string) {
	file := one(ts, args[0])
	size, err := strconv.ParseInt(args[1], 10, 64)
	ts.Check(err)
	if size < 0 {
		fi, err := os.Stat(file)
		ts.Check(err)
		size += fi.Size()
	}
	ts.Check(os.Truncate(file, size))
}

func cmdKillMember(ts *testscript.TestScript, neg bool, args []string) {
	pid, err := strconv.Atoi(ts.Getenv(strings.ToUpper(args[0]) + "_PID"))
	ts.Check(err)
	ts.Check(syscall.Kill(pid, syscall.SIGKILL))
	ts.Check(wait.For(context.Background(), wait.Patience, func(context.Context) error { // until its end, it has the lock of its db
		return wait.That(syscall.Kill(pid, 0) != nil, "process %d of %s still exists", pid, args[0])
	}))
}

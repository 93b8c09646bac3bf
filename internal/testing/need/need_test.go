package need

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"
)

// partVariable makes the test binary act as the TestMain of another package.
const partVariable = "NEED_TEST_PART"

func TestMain(m *testing.M) {
	switch os.Getenv(partVariable) {
	case "suite":
		Time(Suite(), "test-nodes")
	case "long":
		TimeForLongTests()
	default:
		m.Run()
		return
	}
	_, _ = fmt.Fprintf(os.Stdout, "runs with -skip=%s\n", testFlag("skip"))
}

// recorder is a test that records how it ends.
type recorder chan string

func (recorder) Helper()             {}
func (r recorder) Skip(args ...any)  { r <- "skip: " + fmt.Sprint(args...); runtime.Goexit() }
func (r recorder) Fatal(args ...any) { r <- "fail: " + fmt.Sprint(args...); runtime.Goexit() }

func expect(t *testing.T, want string, test func(T)) {
	t.Helper()
	r := make(recorder)
	go func() { test(r); r <- "runs" }()
	if got := <-r; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

// emptyCheckout replaces the checkout and PATH, and returns a function that creates a file of an age.
func emptyCheckout(t *testing.T) func(name string, age time.Duration) {
	oldRoot, oldSources := root, sources
	t.Cleanup(func() { root, sources = oldRoot, oldSources })
	root, sources = t.TempDir(), findSources
	t.Setenv("PATH", filepath.Join(root, "path"))
	t.Setenv("CI", "")
	return func(name string, age time.Duration) {
		path, at := filepath.Join(root, name), time.Now().Add(-age)
		for _, err := range []error{os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, nil, 0o700), os.Chtimes(path, at, at)} {
			if err != nil {
				t.Fatal(err)
			}
		}
	}
}

func TestMissingProgramSkipsAndFailsInCI(t *testing.T) {
	create := emptyCheckout(t)
	for _, c := range []struct{ name, file, message string }{
		{"age", "path/age", "needs age: make packages"},
		{"bin/versitygw", "bin/versitygw", "needs bin/versitygw: make test"},
		{"bin/etcd35/etcd", "bin/etcd35/etcd", "needs bin/etcd35/etcd: make tools"},
		{Bin() + "/etcd37/etcd", "bin/etcd37/etcd", "needs bin/etcd37/etcd: make test"},
	} {
		test := func(t T) { Programs(t, c.name) }
		t.Setenv("CI", "")
		expect(t, "skip: "+c.message, test)
		t.Setenv("CI", "true")
		expect(t, "fail: the variable CI forbids a skip: "+c.message, test)
		create(c.file, 0)
		expect(t, "runs", test)
	}
}

func TestStaleBinaryIsNotTested(t *testing.T) {
	create := emptyCheckout(t)
	create("snapshot/save.go", 3*time.Hour)
	create("bin/etcdha", 2*time.Hour)
	create("snapshot/save_test.go", 0)
	create("e2e/doc.go", 0)
	expect(t, "runs", Etcdha)
	create("snapshot/save.go", time.Hour)
	expect(t, "skip: needs a current bin/etcdha: make bin/etcdha", Etcdha)
	create("bin/etcdha.stamp", 0)
	expect(t, "runs", Etcdha)
}

func TestSuiteNeedsALongTimeout(t *testing.T) {
	const message, runsAll = "needs more than 10 minutes: make ", "runs with -skip=\n"
	for _, c := range []struct {
		part, ci, args, end string
		code                int
	}{
		{"suite", "", "-test.timeout=10m", message + "test-nodes\n--- SKIP: TestMain (0.00s)\nPASS\n", 0},
		{"suite", "1", "-test.timeout=10m", message + "test-nodes\n--- FAIL: TestMain (0.00s)\nFAIL\n", 1},
		{"suite", "1", "-test.timeout=20m", runsAll, 0},
		{"suite", "1", "-test.timeout=0", runsAll, 0},
		{"suite", "1", "-test.timeout=10m -test.run=One", runsAll, 0},
		{"long", "", "-test.timeout=10m", message + "test-long\n--- SKIP: TestMain (0.00s)\nruns with -skip=_long$\n", 0},
		{"long", "1", "-test.timeout=10m", message + "test-long\n--- FAIL: TestMain (0.00s)\nFAIL\n", 1},
		{"long", "1", "-test.timeout=10m -test.skip=One", "runs with -skip=One\n", 0},
	} {
		cmd := exec.CommandContext(t.Context(), os.Args[0], strings.Fields(c.args)...)
		cmd.Env = append(os.Environ(), partVariable+"="+c.part, "CI="+c.ci)
		out, err := cmd.Output()
		if cmd.ProcessState.ExitCode() != c.code || !strings.HasSuffix(string(out), c.end) {
			t.Errorf("%+v: got %v\n%s", c, err, out)
		}
	}
}

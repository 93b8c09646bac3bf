package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/rogpeppe/go-internal/txtar"

	"github.com/etcdha/etcdha/hack/ci/suite"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestOutputOfGoTest(t *testing.T) {
	source, err := txtar.ParseFile("testdata/module.txt")
	expect.NoError(t, err)
	dir := t.TempDir()
	expect.NoError(t, txtar.Write(source, dir))
	events := filepath.Join(t.TempDir(), "events", "test.json")
	goTest := func(args string, code int, wants ...string) string {
		t.Helper()
		var out strings.Builder
		command := append([]string{"go", "test", "-C", dir, "-json", "-vet=off"}, strings.Fields(args)...)
		if err := run(&out, events, suite.Job{Command: command}); (err == nil) != (code == 0) {
			t.Errorf("go test %s: %v, want exit code %d", args, err, code)
		}
		for _, want := range wants {
			if !strings.Contains(out.String(), want) {
				t.Errorf("go test %s does not print %q:\n%s", args, want, &out)
			}
		}
		return out.String()
	}

	out := goTest("./...", 1, "ok  \tm/passes\t", "undefined: missing\n", "FAIL\tm/broken [build failed]\n", "FAIL\tm/fails\t",
		"--- FAIL: TestFails/sub (", "one\n        two\n", "last words\n", "\npanic: boom\n", "\nno newline\n")
	if strings.Contains(out, "quiet") || strings.Contains(out, "TestPasses") {
		t.Errorf("passed tests are shown:\n%s", out)
	}
	var causes strings.Builder
	expect.NoError(t, failed(&causes, []string{events}))
	if got := causes.String(); !strings.Contains(got, "one\n        two\n") || strings.Contains(got, "quiet") {
		t.Errorf("the messages of failed tests:\n%s", got)
	}
	goTest("./passes -v", 0, "quiet\n--- PASS: TestA")
	goTest("./passes", 0, "ok  \tm/passes\t(cached)\n")

	var list strings.Builder
	expect.NoError(t, slowest(&list, []string{events})) // lists nothing from the cache
	expect.NoError(t, omitted(&list, []string{events}))
	want := `
TESTS  LEFT OUT                                              RUN
    2  needs zstd                                            make packages
       full sweeps and further scripts                       make test-gate
       the tests whose names end in _long                    make test-all
       races, browser, Kubernetes, real nodes, installation  make test-all
`
	if diff := cmp.Diff(want, list.String()); diff != "" {
		t.Errorf("lists (-want +got):\n%s", diff)
	}
}

func TestRaceIsShownWhole(t *testing.T) {
	const race = "==================\nWARNING: DATA RACE\n  m.f()\n      m/a.go:3 +0x24\n==================\n"
	s := &testRun{name: "m", byName: make(map[string]*test)}
	s.add(event{Action: "run", Test: "TestA"})
	for line := range strings.Lines(race + "    quiet\n") {
		s.add(event{Action: "output", Test: "TestA", Output: line})
	}
	s.add(event{Action: "pass", Test: "TestA"})
	s.add(event{Action: "fail"})
	if s.String() != race+"FAIL\tm\tTestA\t0s\n" {
		t.Errorf("got:\n%s", s)
	}
}

func TestSlowestCountsParallelSubtests(t *testing.T) {
	var events []byte
	add := func(name string, seconds int) {
		for _, action := range []string{"run", "pass"} {
			events = fmt.Appendf(events, `{"Action":%q,"Package":"p","Test":%q,"Elapsed":%d}`+"\n", action, name, seconds)
		}
	}
	for i := range 30 {
		add(fmt.Sprint("Test", i), i)
	}
	add("TestSerial", 50)
	add("TestSerial/a", 45)
	add("TestParallel", 0)
	add("TestParallel/a", 40)
	add("TestParallel/b/c", 30)
	file := filepath.Join(t.TempDir(), "test-long.stories.json")
	expect.NoError(t, os.WriteFile(file, events, 0o600))
	var out strings.Builder
	expect.NoError(t, slowest(&out, []string{file}))
	const first = ":\n   70.0 s  test-long  p.TestParallel\n   50.0 s  test-long  p.TestSerial\n"
	if !strings.Contains(out.String(), first) || !strings.HasSuffix(out.String(), "p.Test12\n") {
		t.Errorf("got:%s", &out)
	}
}

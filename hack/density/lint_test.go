package main

import (
	"fmt"
	"os"
	"strings"
	"testing"
)

func TestConditions(t *testing.T) {
	for statement, refused := range map[string]bool{
		"if a && b || c {}":                  false,
		"return a && b && f(c || d)":         false,
		"x = a + b + c + d":                  false,
		`x = "a && b && c && d"`:             false,
		"if a && b && c && d {}":             true,
		"return (a || b) && (c || d)":        true,
		"x := a && !(b || (c && d))":         true,
		"for a && f(b || c || d || e) {}":    true,
		"switch { case a && b || c && d: } ": true,
	} {
		err := checkConditions("a.go", []byte("package a; func f() {"+statement+"}"), []span{{1, 1}})
		if strings.Contains(fmt.Sprint(err), "has 4 operands") != refused {
			t.Errorf("%s: got %v, want refused = %t", statement, err, refused)
		}
	}
}

func TestOnlyNewLinesAreChecked(t *testing.T) {
	newRepository(t)
	comment := func(width int) string { return "//" + strings.Repeat("ü", width-2) + "\n" }
	old := "package a\n" + comment(150) + "var x = a && b && c && d\n"
	write(t, "a.go", old+"// removed\nvar y = a && b &&\nc\n")
	write(t, "moved.go", "package a\nvar z = e || f || g || h\n")
	write(t, "deleted.go", "package a\n")
	run(t, "add .", "-c user.name=a -c user.email=a@example.com commit -m old", "mv moved.go renamed.go", "rm deleted.go")
	write(t, "a.go", old+"var y = a && b &&\nc && d\n"+comment(140)+comment(141))
	write(t, "untracked.go", "package a\n"+comment(142))

	const want = `a.go:7:1: line has 141 columns, more than 140
a.go:4:9: condition has 4 operands, more than 3: name its parts
untracked.go:2:1: line has 142 columns, more than 140`
	if got := fmt.Sprint(lint("HEAD")); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestMissingHistoryIsExplained(t *testing.T) {
	newRepository(t)
	if err := lint(baseline); !strings.Contains(fmt.Sprint(err), "git fetch --unshallow") {
		t.Errorf("got %v, want a hint", err)
	}
}

func newRepository(t *testing.T) {
	t.Helper()
	// In a hook of git, these variables point to the real repository.
	for _, name := range []string{"GIT_DIR", "GIT_WORK_TREE", "GIT_INDEX_FILE"} {
		t.Setenv(name, "")
		if err := os.Unsetenv(name); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("GIT_CONFIG_GLOBAL", os.DevNull)
	t.Chdir(t.TempDir())
	run(t, "init")
}

func run(t *testing.T, commands ...string) {
	t.Helper()
	for _, command := range commands {
		if _, err := git(strings.Fields(command)...); err != nil {
			t.Fatal(err)
		}
	}
}

func write(t *testing.T, name, text string) {
	t.Helper()
	if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
}

package main

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

func newModule(t *testing.T, files map[string]string) string {
	t.Helper()
	dir := t.TempDir()
	files["go.mod"] = "module example.com/m\ngo 1.27\n"
	for name, text := range files {
		name = filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func TestOnlyCallsThatCanFollowAnErrorAreReported(t *testing.T) {
	cases := []struct{ expression, reported string }{
		{`cmp.Or(write(), err)`, ""},
		{`cmp.Or("", name())`, ""},
		{`cmp.Or(errs...)`, ""},
		{`cmp.Or(err, cmp.Or(errs...))`, ""},
		{`cmp.Or(err, ctx.Err(), context.Cause(ctx))`, ""},
		{`cmp.Or(err, errors.Join(errors.New(err.Error()), fmt.Errorf("%d %s", len(errs), strings.TrimSpace(" "))))`, ""},
		{`cmp.Or(err, fail.Usagef("no"), error(failure("no")))`, ""},
		{`Or(err, write())`, ""},
		{`cmp.Or(err, write())`, "write"},
		{`cmp.Or(write(), err, os.Remove("a"))`, "os.Remove"},
		{`cmp.Or[error](nil, write())`, "write"},
		{`renamed.Or(err, write())`, "write"},
		{`cmp.Or(failure(""), failure(name()))`, "name"},
		{`cmp.Or(err, errors.Join(write()))`, "write"},
		{`cmp.Or(err, fmt.Errorf("write: %w", write()))`, "write"},
		{`cmp.Or(err, failure("").Err())`, `failure("").Err`},
		{`cmp.Or(err, fail.Other())`, "fail.Other"},
		{`cmp.Or(err, step())`, "step"},
	}
	source := `package a
import ("cmp"; renamed "cmp"; "context"; "errors"; "fmt"; "os"; "strings"; "example.com/m/internal/fail")
type failure string
func (failure) Error() string { return "" }
func (failure) Err() error { return nil }
func write() error { return nil }
func name() string { return "" }
func Or(...error) error { return nil }
var (err error; errs []error; ctx context.Context; step func() error)
`
	const failSource = "package fail\nfunc Usagef(string) error { return nil }\nfunc Other() error { return nil }"
	first := strings.Count(source, "\n") + 1
	for _, c := range cases {
		source += "var _ = " + c.expression + "\n"
	}
	findings := fmt.Sprint(lint(newModule(t, map[string]string{"a.go": source, "internal/fail/fail.go": failSource})))
	for i, c := range cases {
		_, rest, _ := strings.Cut(findings, fmt.Sprintf("a.go:%d:", first+i))
		_, rest, _ = strings.Cut(rest, "cmp.Or calls ")
		if got, _, _ := strings.Cut(rest, " even after"); got != c.reported {
			t.Errorf("%s: reported %q, want %q", c.expression, got, c.reported)
		}
	}
}

func TestTestsAndOtherPlatformsAreChecked(t *testing.T) {
	const body = `; import ("cmp"; "os"); func %s(err error) error { return cmp.Or(err, os.Remove("a")) }`
	files := map[string]string{
		"a_linux.go":       "package a" + fmt.Sprintf(body, "remove"),
		"a_darwin.go":      "package a" + fmt.Sprintf(body, "remove"),
		"internal_test.go": "package a" + fmt.Sprintf(body, "inTest"),
		"external_test.go": "package a_test" + fmt.Sprintf(body, "inTest"),
		"b/only_test.go":   "package b" + fmt.Sprintf(body, "inTest"),
	}
	findings := fmt.Sprint(lint(newModule(t, files)))
	for name := range files {
		if name != "go.mod" && strings.Count(findings, name+":1:") != 1 {
			t.Errorf("want one finding in %s, got:\n%s", name, findings)
		}
	}
}

func TestOnlyTestsMayFormatAHintAsAString(t *testing.T) {
	const body = `package a; import ("fmt"; "example.com/m/internal/advice")
var _ = fmt.Sprintf("%s", advice.Command("etcdha status"))
var _ = fmt.Errorf("%v", advice.Hint{})
var _ = fmt.Sprintf("%s", advice.Hint{}.Text)`
	findings := fmt.Sprint(lint(newModule(t, map[string]string{
		"a.go":                      body,
		"a_test.go":                 body,
		"internal/advice/advice.go": "package advice; type Command string; type Hint struct{ Text string }",
	})))

	for place, want := range map[string]bool{"a.go:2:": true, "a.go:3:": true, "a.go:4:": false, "a_test.go": false} {
		if got := strings.Contains(findings, place); got != want {
			t.Errorf("%s: reported is %v, want %v:\n%s", place, got, want, findings)
		}
	}
}

func TestCodeThatDoesNotCompileDoesNotPass(t *testing.T) {
	if err := lint(newModule(t, map[string]string{"a.go": "package a; var _ = undefined"})); err == nil {
		t.Error("got no error")
	}
}

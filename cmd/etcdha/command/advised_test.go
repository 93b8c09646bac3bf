package command

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/urfave/cli/v2"
	"mvdan.cc/sh/v3/syntax"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

// This file reads the advised commands from the source, so that it also covers hints which no other test provokes.

// unknown stands for a part of a command that is known only when the program runs.
const unknown = "VALUE"

func TestEachAdvisedCommandParses(t *testing.T) {
	app := newApp("")
	commands, _ := stringsOfTheProduct(t)
	if len(commands) < 300 {
		t.Fatalf("found only %d commands", len(commands))
	}

	for _, c := range commands {
		if _, err := syntax.NewParser().Parse(strings.NewReader(c.text), ""); err != nil {
			t.Errorf("%s: %s\n  %v", c.position, c.text, err)
			continue
		}

		calls, err := callsIn(app, c.text)
		expect.NoError(t, err)
		for _, args := range calls {
			if err := checkAdvisedCall(t, app, args); err != nil {
				t.Errorf("%s: %s\n  %v", c.position, c.text, err)
			}
		}
	}
}

// checkAdvisedCall parses a call as the program does. If a part of the call is unknown, it checks only the names of the command
// and its flags.
func checkAdvisedCall(t *testing.T, app *cli.App, args []string) error {
	switch slices.IndexFunc(args, func(arg string) bool { return strings.Contains(arg, unknown) }) {
	case -1:
		return runNothing(t, append([]string{"etcdha"}, args...))
	case 0: // even the command is unknown
		return nil
	}
	return checkCall(app, args)
}

// A command in prose would be wrapped on a terminal, and would lack the flags that the user typed.
func TestProseAdvisesNoCommand(t *testing.T) {
	var names []string
	for _, c := range newApp("").Commands {
		names = append(names, c.Name)
	}
	command := `etcdha (` + strings.Join(names, "|") + `)\b`
	advises := regexp.MustCompile(`(: |\n +|\b[Rr]un )` + command + `|` + command + `( [a-z-]+)? --|^` + unknown + ` --`)

	_, prose := stringsOfTheProduct(t)
	for _, p := range prose {
		isRunbook := filepath.Base(filepath.Dir(p.position.Filename)) == "runbook" // a document, which is never wrapped
		if advises.MatchString(p.text) && !isRunbook {
			t.Errorf("%s: pass the command in %q as an advice.Command", p.position, p.text)
		}
	}
}

// A sourceString is a string expression in the source.
type sourceString struct {
	position token.Position
	text     string
}

// stringsOfTheProduct returns the advised commands, and all other string literals outside of help texts.
func stringsOfTheProduct(t *testing.T) (commands, prose []sourceString) {
	files := token.NewFileSet()
	inspect := func(node ast.Node) bool {
		if command := commandIn(node); command != nil {
			commands = append(commands, sourceString{files.Position(node.Pos()), textOf(command)})
			return false
		}
		if literal, ok := node.(*ast.BasicLit); ok && literal.Kind == token.STRING {
			prose = append(prose, sourceString{files.Position(node.Pos()), textOf(literal)})
		}
		return !isHelpText(node)
	}

	err := filepath.WalkDir("../../..", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && isOutsideOfTheProduct(entry.Name()):
			return fs.SkipDir
		case !strings.HasSuffix(name, ".go"), strings.HasSuffix(name, "_test.go"):
			return nil
		}

		file, err := parser.ParseFile(files, name, nil, parser.SkipObjectResolution)
		if err == nil {
			ast.Inspect(file, inspect)
		}
		return err
	})
	expect.NoError(t, err)
	return commands, prose
}

func isOutsideOfTheProduct(folder string) bool {
	return strings.HasSuffix(folder, "test") || slices.Contains([]string{".git", "bin", "e2e", "hack", "testing"}, folder)
}

// commandIn returns the expression that a conversion, a call or a declaration makes an advice.Command, or nil.
func commandIn(node ast.Node) ast.Expr {
	isNamed := func(e ast.Expr, name string) bool { return strings.TrimPrefix(types.ExprString(e), "advice.") == name }

	switch node := node.(type) {
	case *ast.CallExpr:
		if len(node.Args) > 0 && (isNamed(node.Fun, "Command") || isNamed(node.Fun, "Commandf")) {
			return node.Args[0]
		}
		if isNamed(node.Fun, "console.PrintNext") || isNamed(node.Fun, "console.PrintThen") {
			last := node.Args[len(node.Args)-1]
			if _, isCall := last.(*ast.CallExpr); !isCall {
				return last
			}
		}
	case *ast.ValueSpec:
		if len(node.Values) == 1 && node.Type != nil && isNamed(node.Type, "Command") {
			return node.Values[0]
		}
	}
	return nil
}

// isHelpText reports whether a node sets a text of a command's help, of a store's help, or of "etcdha audit explain".
func isHelpText(node ast.Node) bool {
	field, ok := node.(*ast.KeyValueExpr)
	return ok && slices.Contains([]string{"Usage", "UsageText", "Description", "Examples", "Title", "Why"}, types.ExprString(field.Key))
}

var (
	verb = regexp.MustCompile(`%(\[\d\])?[sdvqox]`)

	// appendedFlags matches an unknown part directly after a word. Such a part is a list of flags, each with a space before it.
	appendedFlags = regexp.MustCompile(`([a-zA-Z])(` + unknown + `)+`)
)

// textOf returns the text of a string expression or a format, with [unknown] for each part that is not a literal.
func textOf(e ast.Expr) string {
	switch e := e.(type) {
	case *ast.BasicLit:
		text, _ := strconv.Unquote(e.Value)
		return appendedFlags.ReplaceAllString(verb.ReplaceAllString(text, unknown), "$1")
	case *ast.BinaryExpr:
		return appendedFlags.ReplaceAllString(textOf(e.X)+textOf(e.Y), "$1")
	}
	return unknown
}

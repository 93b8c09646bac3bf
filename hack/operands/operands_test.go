package operands

import (
	"go/ast"
	"go/parser"
	"go/token"
	"io/fs"
	"os"
	"path"
	"strings"
	"testing"
)

const maxOperands = 3

func TestConditionsAreShort(t *testing.T) {
	checkout := os.DirFS("../..")
	err := fs.WalkDir(checkout, ".", func(name string, entry fs.DirEntry, err error) error {
		if err != nil || name == "." {
			return err
		}
		ignored := name == "bin" || entry.Name() == "testdata" || strings.HasPrefix(entry.Name(), ".")
		if ignored && entry.IsDir() {
			return fs.SkipDir
		}
		if ignored || path.Ext(name) != ".go" {
			return nil
		}

		source, err := fs.ReadFile(checkout, name)
		if err != nil {
			return err
		}
		for _, position := range longConditions(t, name, string(source)) {
			t.Errorf("%s: condition has more than %d operands: name its parts", position, maxOperands)
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
}

func TestLongConditionsAreFound(t *testing.T) {
	for statement, want := range map[string]int{
		"if a && b || c {}":                 0,
		"return a && b && f(c || d)":        0,
		"x = a + b + c + d":                 0,
		"if a && b && c && d && e {}":       1,
		"return (a || b) && (c || d)":       1,
		"x := a && !(b || (c && d))":        1,
		"for a && f(b || c || d || e) {}":   1,
		"switch { case a && b || c && d: }": 1,
	} {
		if got := longConditions(t, "a.go", "package a; func f() {"+statement+"}"); len(got) != want {
			t.Errorf("%s: got %d long conditions, want %d", statement, len(got), want)
		}
	}
}

// longConditions returns the positions of the conditions in a Go file that have too many operands.
func longConditions(t *testing.T, name, source string) []token.Position {
	t.Helper()
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, name, source, parser.SkipObjectResolution)
	if err != nil {
		t.Fatal(err)
	}

	var found []token.Position
	ast.Inspect(file, func(node ast.Node) bool {
		if operands(node) <= maxOperands {
			return true
		}
		found = append(found, positions.Position(node.Pos()))
		return false
	})
	return found
}

// operands counts the operands of && and ||, through parentheses and negations.
func operands(node ast.Node) int {
	switch e := node.(type) {
	case *ast.ParenExpr:
		return operands(e.X)
	case *ast.UnaryExpr:
		return operands(e.X)
	case *ast.BinaryExpr:
		if e.Op == token.LAND || e.Op == token.LOR {
			return operands(e.X) + operands(e.Y)
		}
	}
	return 1
}

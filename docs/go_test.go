package docs

import (
	"go/ast"
	"go/parser"
	"go/token"
	"go/types"
	"io/fs"
	"regexp"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/manual"
)

// exportedName matches snapshot.Save, *rehearsal.Cluster, Catalog.VerifyBackup and Now. Its group is the name as a program spells
// it: with its package, but without the type of a field or a method.
var exportedName = regexp.MustCompile(`^\*?(?:[A-Z]\w*\.)*((?:[a-z]+\.)?[A-Z]\w*)(?:\(\))?$`)

// The example is compiled and run, so a name that it uses cannot disappear unnoticed.
func TestExampleUsesEveryGoName(t *testing.T) {
	used := namesInExample(t)
	spans, err := manual.Spans("docs/go.md")
	expect.NoError(t, err)

	for _, span := range spans {
		if match := exportedName.FindStringSubmatch(span); match != nil && !used[match[1]] {
			t.Errorf("docs/go.md shows %s, which e2e/outside does not use", span)
		}
	}
}

// namesInExample returns the identifiers and the selector expressions in e2e/outside.
func namesInExample(t *testing.T) map[string]bool {
	t.Helper()
	sources, err := fs.Glob(tree, "e2e/outside/*.go")
	expect.NoError(t, err)

	used := make(map[string]bool)
	for _, source := range sources {
		file, err := parser.ParseFile(token.NewFileSet(), source, read(t, source), parser.SkipObjectResolution)
		expect.NoError(t, err)

		for node := range ast.Preorder(file) {
			switch node := node.(type) {
			case *ast.Ident:
				used[node.Name] = true
			case *ast.SelectorExpr:
				used[types.ExprString(node)] = true
			}
		}
	}
	return used
}

package main

import (
	"go/ast"
	"go/types"
	"regexp"
	"slices"
)

// These match the results of [nameOf].
var (
	// harmless functions make an error, or choose among existing ones.
	harmless = regexp.MustCompile(`^(\(context\.Context\)\.Err|context\.Cause|cmp\.Or|errors\.(New|Join)|fmt\.Errorf|` +
		`.*/internal/fail\.(As|Usagef|Unsafef|Verificationf|WithHint|ReplaceHint))$`)
	// formatting functions make the text of an error.
	formatting = regexp.MustCompile(`^(len|fmt\.Sprint(f|ln)?|strconv\.(Itoa|Quote|Format\w+)|strings\.\w+|\(.*\)\.(Error|String))$`)
)

var errorType = types.Universe.Lookup("error").Type().Underlying().(*types.Interface)

// eagerCalls returns the calls that a cmp.Or of errors makes even if an earlier argument is an error.
func eagerCalls(info *types.Info, files []*ast.File) (found []*ast.CallExpr) {
	isError := func(e ast.Expr) bool { return info.TypeOf(e) != nil && types.Implements(info.TypeOf(e), errorType) }
	for _, file := range files {
		for node := range ast.Preorder(file) {
			// The arguments decide, because the type of the result is unknown if one of them is from another platform.
			if or, ok := node.(*ast.CallExpr); ok && nameOf(info, or.Fun) == "cmp.Or" && slices.ContainsFunc(or.Args, isError) {
				for _, argument := range or.Args[1:] {
					found = append(found, callsIn(info, argument)...)
				}
			}
		}
	}
	return found
}

// callsIn returns the outermost calls of an expression that may have an effect.
func callsIn(info *types.Info, e ast.Expr) (found []*ast.CallExpr) {
	ast.Inspect(e, func(node ast.Node) bool {
		call, isCall := node.(*ast.CallExpr)
		if !isCall || info.Types[call.Fun].IsType() {
			return true
		}
		if name := nameOf(info, call.Fun); harmless.MatchString(name) || formatting.MatchString(name) {
			return true
		}
		found = append(found, call)
		return false
	})
	return found
}

// nameOf returns the full name of a function, such as io/fs.Stat or (io.Reader).Read, or "" for the value of a variable.
func nameOf(info *types.Info, function ast.Expr) string {
	switch e := ast.Unparen(function).(type) {
	case *ast.IndexExpr: // a type argument
		return nameOf(info, e.X)
	case *ast.SelectorExpr:
		return nameOf(info, e.Sel)
	case *ast.Ident:
		switch object := info.Uses[e].(type) {
		case *types.Func:
			return object.FullName()
		case *types.Builtin:
			return object.Name()
		}
	}
	return ""
}

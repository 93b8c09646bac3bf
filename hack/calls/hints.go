package main

import (
	"go/ast"
	"go/types"
	"regexp"
)

var (
	// flattening functions format their arguments into a plain string or into the message of an error.
	flattening = regexp.MustCompile(`^(fmt\.(Sprint(f|ln)?|Errorf)|.*/internal/fail\.(Usagef|Unsafef|Verificationf))$`)

	adviceType = regexp.MustCompile(`^[^\[]*/internal/advice\.(Hint|Command)$`)
)

// flattenedHints returns the hints and commands that a file formats into plain text, where their commands are no longer known.
func flattenedHints(info *types.Info, file *ast.File) (found []ast.Expr) {
	for node := range ast.Preorder(file) {
		call, ok := node.(*ast.CallExpr)
		if !ok || !flattening.MatchString(nameOf(info, call.Fun)) {
			continue
		}

		for _, argument := range call.Args {
			if t := info.TypeOf(argument); t != nil && adviceType.MatchString(t.String()) {
				found = append(found, argument)
			}
		}
	}
	return found
}

package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/parser"
	"go/token"
	"maps"
	"os"
	"slices"
	"strings"
	"unicode/utf8"
)

const (
	maxColumns  = 140 // a tab counts as one, as in the linter lll
	maxOperands = 3
)

// lint returns an error with one line for each finding in the lines that are new since a commit.
func lint(since string) error {
	changed, err := changedLines(since)
	if err != nil {
		return err
	}
	var findings []error
	for _, name := range slices.Sorted(maps.Keys(changed)) {
		source, err := os.ReadFile(name)
		if errors.Is(err, os.ErrNotExist) { // the lock of an editor is a dangling link
			continue
		}
		if err != nil {
			return err
		}
		findings = append(findings, checkWidth(name, source, changed[name]), checkConditions(name, source, changed[name]))
	}
	return errors.Join(findings...)
}

func checkWidth(name string, source []byte, changed []span) error {
	var findings []error
	for i, text := range strings.Split(string(source), "\n") {
		line, width := i+1, utf8.RuneCountInString(strings.TrimSuffix(text, "\r"))
		if width > maxColumns && slices.ContainsFunc(changed, span{line, line}.overlaps) {
			findings = append(findings, fmt.Errorf("%s:%d:1: line has %d columns, more than %d", name, line, width, maxColumns))
		}
	}
	return errors.Join(findings...)
}

// checkConditions checks each expression with && or || that has a changed line.
func checkConditions(name string, source []byte, changed []span) error {
	positions := token.NewFileSet()
	file, err := parser.ParseFile(positions, name, source, parser.SkipObjectResolution)
	if err != nil {
		return err
	}
	var findings []error
	ast.Inspect(file, func(node ast.Node) bool {
		n := operands(node)
		if n <= maxOperands {
			return true
		}
		start, end := positions.Position(node.Pos()), positions.Position(node.End())
		if slices.ContainsFunc(changed, span{start.Line, end.Line}.overlaps) {
			findings = append(findings, fmt.Errorf("%s: condition has %d operands, more than %d: name its parts", start, n, maxOperands))
		}
		return false
	})
	return errors.Join(findings...)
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

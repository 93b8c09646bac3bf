package main

import (
	"errors"
	"fmt"
	"go/ast"
	"go/importer"
	"go/parser"
	"go/token"
	"go/types"
	"io"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
)

// lint returns an error with one line for each finding in a module.
func lint(module string) error {
	dirs, exports, err := list(module)
	if err != nil {
		return err
	}
	positions := token.NewFileSet()
	config := types.Config{
		Importer: importer.ForCompiler(positions, "gc", func(path string) (io.ReadCloser, error) { return os.Open(exports[path]) }),
		Error:    func(error) {}, // the files of all platforms are checked together, and declare some names twice
	}
	var findings []error
	for _, dir := range dirs {
		packages, err := parse(positions, dir)
		if err != nil {
			return err
		}
		for _, name := range slices.Sorted(maps.Keys(packages)) {
			info := &types.Info{Types: make(map[ast.Expr]types.TypeAndValue), Uses: make(map[*ast.Ident]types.Object)}
			_, _ = config.Check(filepath.ToSlash(dir), positions, packages[name], info) // list has reported real errors
			findings = append(findings, lintPackage(positions, info, packages[name]))
		}
	}
	return errors.Join(findings...)
}

func lintPackage(positions *token.FileSet, info *types.Info, files []*ast.File) error {
	var findings []error
	for _, call := range eagerCalls(info, files) {
		findings = append(findings, fmt.Errorf("%s: cmp.Or calls %s even after an error: use if err != nil, or assign the result first",
			positions.Position(call.Pos()), types.ExprString(call.Fun)))
	}

	for _, file := range files {
		if strings.HasSuffix(positions.Position(file.Pos()).Filename, "_test.go") {
			continue
		}
		for _, hint := range flattenedHints(info, file) {
			findings = append(findings, fmt.Errorf("%s: %s loses its commands: use advice.Hintf",
				positions.Position(hint.Pos()), types.ExprString(hint)))
		}
	}
	return errors.Join(findings...)
}

// list compiles a module. It returns the directories of its packages, and the files with the types of all imports, by import path.
func list(module string) (dirs []string, exports map[string]string, _ error) {
	const format = "{{.ImportPath}}\t{{.Export}}\t{{if .Match}}{{.Dir}}{{end}}"
	cmd := exec.Command("go", "list", "-C", module, "-buildvcs=false", "-deps", "-test", "-export", "-f", format, "./...")
	cmd.Stderr = os.Stderr
	out, err := cmd.Output()
	if err != nil {
		return nil, nil, fmt.Errorf("list the packages in %s: %w", module, err)
	}
	exports = make(map[string]string)
	for line := range strings.Lines(string(out)) {
		fields := strings.Split(strings.TrimSuffix(line, "\n"), "\t")
		exports[fields[0]] = fields[1]
		if dir := fields[2]; dir != "" && !slices.Contains(dirs, dir) {
			dirs = append(dirs, dir)
		}
	}
	return dirs, exports, nil
}

// parse returns the files of a directory by the name of their package, regardless of build constraints.
func parse(positions *token.FileSet, dir string) (map[string][]*ast.File, error) {
	entries, err := os.ReadDir(dir)
	if err != nil {
		return nil, err
	}
	packages := make(map[string][]*ast.File)
	for _, entry := range entries {
		name := entry.Name()
		if filepath.Ext(name) != ".go" || strings.ContainsAny(name[:1], "._") { // as the go command does
			continue
		}
		file, err := parser.ParseFile(positions, filepath.Join(dir, name), nil, parser.SkipObjectResolution)
		if err != nil {
			return nil, err
		}
		packages[file.Name.Name] = append(packages[file.Name.Name], file)
	}
	return packages, nil
}

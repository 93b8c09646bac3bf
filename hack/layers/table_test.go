package layers

import (
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"
)

const module = "github.com/etcdha/etcdha"

// A row is a line of the table in hack/layers/layers.md. That page explains the patterns.
type row struct {
	packages, imports, modules []string
	why                        string
}

type table []row

func parseTable(page string) (table, error) {
	var rows table
	for line := range strings.Lines(page) {
		if !strings.HasPrefix(line, "| `") {
			continue
		}
		cells := strings.Split(strings.Trim(line, "| \r\n"), "|")
		if len(cells) != 4 {
			return nil, fmt.Errorf("row must have 4 cells: %s", line)
		}
		rows = append(rows, row{patterns(cells[0]), patterns(cells[1]), patterns(cells[2]), strings.TrimSpace(cells[3])})
	}
	return rows, nil
}

func patterns(cell string) []string {
	var list []string
	for word := range strings.SplitSeq(cell, ",") {
		word = strings.Trim(word, " `")
		if match(word, "command/...") {
			word = "cmd/etcdha/" + word
		}
		if word != "none" {
			list = append(list, word)
		}
	}
	return list
}

// match reports whether pkg matches one of the patterns.
func match(pkg string, patterns ...string) bool {
	return slices.ContainsFunc(patterns, func(pattern string) bool {
		switch pattern {
		case "any":
			return true
		case "domains":
			return !match(pkg, "cmd/...", "e2e/...", "hack/...")
		}
		glob, recursive := strings.CutSuffix(pattern, "/...")
		if ok, _ := path.Match(glob, pkg); ok { // a malformed pattern matches nothing
			return true
		}
		parent := path.Dir(pkg)
		return recursive && parent != pkg && match(parent, pattern)
	})
}

// rowOf returns the index of the row that pkg follows, or -1.
func (t table) rowOf(pkg string) int {
	if i := slices.IndexFunc(t, func(r row) bool { return slices.Contains(r.packages, pkg) }); i >= 0 {
		return i
	}
	return slices.IndexFunc(t, func(r row) bool { return match(pkg, r.packages...) })
}

// mismatches describes each package without a row, and each name in the table without a package.
func (t table) mismatches(packages []string) []string {
	var found []string
	followers := map[int][]string{}
	for _, pkg := range packages {
		i := t.rowOf(pkg)
		followers[i] = append(followers[i], pkg)
	}
	for _, pkg := range followers[-1] {
		found = append(found, pkg+" has no row")
	}
	for i, r := range t {
		for _, name := range unmatched(r.packages, followers[i]) {
			found = append(found, "no package follows the row of "+name)
		}
		for _, name := range unmatched(r.imports, packages) {
			found = append(found, "the allowed import "+name+" does not exist")
		}
	}
	return found
}

func unmatched(patterns, packages []string) []string {
	return slices.DeleteFunc(slices.Clone(patterns), func(pattern string) bool {
		return slices.ContainsFunc(packages, func(pkg string) bool { return match(pkg, pattern) })
	})
}

// check returns the reason why a file must not have an import, or nil. The file is relative to the root of the repository.
func (t table) check(file, imported string) error {
	pkg := path.Dir(file)
	target, ours := strings.CutPrefix(imported, module+"/")
	if strings.HasSuffix(file, "_test.go") {
		if match(imported, module+"/cmd/...") && match(pkg, "domains") {
			return errors.New("a domain is tested without the command line")
		}
		return nil
	}

	inBinary := !isHelper(pkg) && !match(pkg, "e2e/...", "hack/...")
	importsTestCode := match(imported, "testing/...") || ours && isHelper(target)
	switch {
	case inBinary && importsTestCode:
		return errors.New(`the binary contains no test code, which includes each package whose name ends in "test"`)
	case target == "internal/testing/need":
		return nil
	case match(target, "internal/testing/...") && !isHelper(pkg):
		return errors.New("only tests and test helpers import internal/testing")
	}

	i := t.rowOf(pkg)
	if i < 0 {
		return fmt.Errorf("%s has no row", pkg)
	}
	if !t[i].allows(imported) {
		return fmt.Errorf("not in its row (%s)", t[i].why)
	}
	return nil
}

func (r row) allows(imported string) bool {
	if match(imported, module+"/...") {
		return match(strings.TrimPrefix(imported, module+"/"), r.imports...)
	}
	host, _, _ := strings.Cut(imported, "/")
	standard := !strings.Contains(host, ".") && imported != "C"
	return standard || match(imported, r.modules...)
}

func isHelper(pkg string) bool {
	return strings.HasSuffix(pkg, "test") || match(pkg, "internal/testing/...")
}

package config

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
)

// Errors lists all errors in a configuration file, ordered by line. It matches [fail.ErrUsage].
type Errors []*Error

// Error describes one problem in a configuration file, and how to fix it.
type Error struct {
	File string
	Line int // 0 if the error applies to the whole file
	What string
	Fix  string
}

// maxErrors is the maximum number of errors to print. More would not fit on a screen.
const maxErrors = 20

// Error formats the file name, line number, problem and fix on a single line.
func (e *Error) Error() string {
	where := e.File
	if e.Line > 0 {
		where = fmt.Sprintf("%s:%d", e.File, e.Line)
	}
	return where + ": " + e.What + "; " + e.Fix
}

// Error formats up to 20 errors, one per line, followed by a count of the omitted errors.
func (e Errors) Error() string {
	var lines []string
	for i, one := range e {
		if i == maxErrors {
			lines = append(lines, fmt.Sprintf("and %d more", len(e)-i))
			break
		}
		lines = append(lines, one.Error())
	}
	return strings.Join(lines, "\n")
}

// Is reports whether target is [fail.ErrUsage], so that an invalid file is treated as a usage error.
func (e Errors) Is(target error) bool { return target == fail.ErrUsage }

// sorted sorts the errors by line and removes duplicates. Duplicates occur because an error in the "defaults" section
// is reported once for each cluster.
func (e Errors) sorted() Errors {
	slices.SortStableFunc(e, func(a, b *Error) int { return cmp.Compare(a.Line, b.Line) })

	seen := make(map[Error]bool, len(e))
	return slices.DeleteFunc(e, func(one *Error) bool {
		known := seen[*one]
		seen[*one] = true
		return known
	})
}

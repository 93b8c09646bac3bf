// Calls is a linter for two mistakes in calls:
//
//   - Go evaluates every argument, so cmp.Or(err, write()) writes even after a failure. The linter reports each call after the first
//     argument, unless the call only makes an error or reads that of a context.
//   - fmt.Sprintf turns a hint into a string, whose commands get none of the user's flags. Only tests may do that.
//
// Its arguments are the directories of modules. It checks their tests and the files of other platforms too.
package main

import (
	"errors"
	"fmt"
	"os"
)

func main() {
	var findings []error
	for _, module := range os.Args[1:] {
		findings = append(findings, lint(module))
	}
	if err := errors.Join(findings...); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

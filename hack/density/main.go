// Density is a linter for the Go lines that were added or changed since a fixed commit, committed or not. It limits their width, and
// the operands of their conditions. It checks all modules and platforms below the working directory.
//
// golangci-lint can count operands only with ruleguard, which every module would have to require. Its new-from-rev also misses a
// change to a condition unless the first line changed.
package main

import (
	"fmt"
	"os"
)

// baseline is the last commit whose lines are exempt.
const baseline = "b5209023ebc9a75a82746c4b3677d1e655554123"

func main() {
	if err := lint(baseline); err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(1)
	}
}

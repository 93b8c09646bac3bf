// Package rounds scales tests that repeat their work. The race detector makes each round ten times slower, so
// make test-race passes -short, and these tests play fewer rounds.
package rounds

import "testing"

// Of returns the number of rounds or the amount of data for this run: short with -short, and otherwise full.
func Of[T any](full, short T) T {
	if testing.Short() {
		return short
	}
	return full
}

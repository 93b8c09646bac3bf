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

// FullOnly skips a test with -short. It is for a slow test that has no smaller form, and whose goroutines other tests
// also run.
func FullOnly(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("too slow for -short")
	}
}

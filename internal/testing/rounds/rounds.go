// Package rounds gives a test a short form. make test passes -short to be quick, and make test-race because the race detector makes
// each round ten times slower. hack/ci/suite finds the tests that use this package, and runs them in full in a later tier.
package rounds

import "testing"

// Of returns the number of rounds or the amount of data for this run: short with -short, and otherwise full.
func Of[T any](full, short T) T {
	if testing.Short() {
		return short
	}
	return full
}

// FullOnly skips a test with -short. It is for a slow test that has no smaller form. In a package under the race
// detector, other tests must also run its goroutines.
func FullOnly(t testing.TB) {
	t.Helper()
	if testing.Short() {
		t.Skip("too slow for -short")
	}
}

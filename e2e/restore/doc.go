// Package restore tests the ways back to a running cluster with the built binary: restores to other hosts and to a
// moment, salvage, rehearsals, drills, runbooks, and recovery by hand.
//
// TestRandomMistakes restores three hosts by hand, with people's mistakes. -mistakes and -first-mistake choose its seeds.
package restore

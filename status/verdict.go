package status

import "github.com/etcdha/etcdha/internal/advice"

// This file defines the result of [Judge].

// Level is the severity of a state.
type Level int

// Levels.
const (
	Safe    Level = iota // everything is as configured
	Warning              // nothing is lost yet, but redundancy or a verification is missing
	Danger               // a failure now would lose data, or the cluster does not serve requests
)

// String returns the level as one word.
func (l Level) String() string { return [...]string{"safe", "warning", "danger"}[l] }

// Verdict is the judgement of a cluster's state.
type Verdict struct {
	Level Level

	// Headline summarizes the worst cause, or the cluster's state if Level is Safe. The headline is not capitalized,
	// because its first word may be a name.
	Headline string

	// Reasons lists all problems, worst first. It is empty if Level is Safe.
	Reasons []Reason

	// Causes groups the problems by their root cause, for display.
	Causes []Cause

	// Keeper is set if another host has the newest backups in its own directory, and this host reads no other store. It is the name of
	// that host, on whose report the verdict relies.
	Keeper string
}

// Reason is one problem of a cluster.
type Reason struct {
	Level Level
	Text  string
	Hint  advice.Hint // how to solve the problem; may be empty

	Summary string // Text without the underlying error message
	Brief   string // one short sentence that omits numbers and consequences
	Kind    string // identifies the problem even when the numbers in Text change
}

// These values of [Reason.Kind] get special treatment in alerts.
const (
	ReasonInactive = "inactive" // no daemon is running the cluster's jobs
	ReasonTampered = "tampered" // objects under an object lock were deleted or overwritten in a store

	ReasonOtherWriter = "other-writer" // another writer saves backups that are not encrypted and signed as configured
	ReasonOneDisk     = "one-disk"     // one disk holds the only member and all backups
	ReasonUnguarded   = "unguarded"    // a member would bootstrap a new cluster on an empty disk
)

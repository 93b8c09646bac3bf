package console

import (
	"io"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/snapshot"
)

// The functions in this file ignore write errors, so that a closed output does not fail the command.

// marks has the label and color of each verdict. All labels have the same width.
var marks = map[snapshot.Verdict]struct{ text, colour string }{
	snapshot.Match:         {"ok  ", Green},
	snapshot.Mismatch:      {"FAIL", Red},
	snapshot.NotComparable: {"n/a ", Yellow},
	snapshot.NotAsked:      {"skip", Faint},
}

// PrintCheck prints the result of a check on one line.
func PrintCheck(w io.Writer, check snapshot.Check) {
	mark := marks[check.Verdict]
	if check.LacksKeys {
		mark.text = "RISK"
		mark.colour = Red
	}

	took := Elapsed(w, time.Duration(check.Seconds*float64(time.Second)))
	detail := advice.Hint{Text: check.Detail, Commands: check.Hint.Commands} // a detail may include the hint
	Printf(w, "  %s  %-15s %s%s\n", Paint(w, mark.colour, mark.text), check.Name, detail, took)
	if check.LacksKeys {
		PrintIndented(w, "        ", installer.KeepKeys)
	}
}

// PrintWarning prints a warning in the same columns as [PrintCheck].
func PrintWarning(w io.Writer, name string, detail advice.Hint) {
	Printf(w, "  %s  %-15s %s\n", Paint(w, Yellow, "warn"), name, detail)
}

// PrintChecks prints one line for each check.
func PrintChecks(w io.Writer, checks snapshot.Checks) {
	for _, check := range checks {
		PrintCheck(w, check)
	}
}

// ChecksOutput is the JSON output of the commands that run checks on a snapshot or a store.
type ChecksOutput struct {
	Snapshot string          `json:"snapshot"`
	Passed   bool            `json:"passed"`
	Checks   snapshot.Checks `json:"checks"`
}

// Role describes a member's Raft role, such as "leader".
func Role(m *snapshot.Member) string {
	switch {
	case m.IsLeader():
		return "leader"
	case m.Status.Leader == 0:
		return "member without leader"
	}
	return "follower"
}

package status

import "github.com/etcdha/etcdha/internal/advice"

// Audit is the result of the audit job, which checks whether the cluster's control plane is highly available.
type Audit struct {
	Summary string        `json:"summary"` // one-line description of the control plane
	Results []AuditResult `json:"results"`
	Losses  []AuditLoss   `json:"losses,omitempty"`
}

// AuditVerdicts lists the possible verdicts of a check, from best to worst.
var AuditVerdicts = []string{"ok", "skipped", "not-checked", "warn", "fail"}

// AuditResult is the result of one check.
type AuditResult struct {
	ID       string         `json:"id"`
	Title    string         `json:"title"`   // what is true if the check passes
	Verdict  string         `json:"verdict"` // one of [AuditVerdicts]
	Findings []AuditFinding `json:"findings,omitempty"`
	Note     string         `json:"note,omitempty"` // why the check was skipped, or what it needs in order to run

	// Commands lists the commands in Note. Older versions of etcdha did not record it.
	Commands []advice.Command `json:"commands,omitempty"`
}

// Advice returns the note with its commands.
func (r AuditResult) Advice() advice.Hint { return advice.Hint{Text: r.Note, Commands: r.Commands} }

// AuditFinding is a reason why a check did not pass.
type AuditFinding struct {
	Verdict string `json:"verdict"` // warn or fail
	Text    string `json:"text"`
	Remedy  string `json:"remedy"`

	// Commands lists the commands in Remedy. Older versions of etcdha did not record it.
	Commands []advice.Command `json:"commands,omitempty"`
}

// Advice returns the remedy with its commands.
func (f AuditFinding) Advice() advice.Hint { return advice.Hint{Text: f.Remedy, Commands: f.Commands} }

// AuditLoss describes how the failure of one host or zone would affect the control plane.
type AuditLoss struct {
	Of    string      `json:"of"`
	Costs []AuditCost `json:"costs"`
}

// AuditCost describes how a failure would affect one part of the control plane.
type AuditCost struct {
	Part   string `json:"part"`
	Effect string `json:"effect"`         // stays, pauses, stops, or unknown
	Text   string `json:"text"`           // short form; "26s 2/3" means a 26 s pause with 2 of 3 instances left
	Note   string `json:"note,omitempty"` // explains the effect if it is not obvious
}

// Count returns the number of checks that have the given verdict.
func (a *Audit) Count(verdict string) (n int) {
	for i := range a.Results {
		if a.Results[i].Verdict == verdict {
			n++
		}
	}
	return n
}

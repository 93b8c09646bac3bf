// Package audit judges whether a Kubernetes control plane is highly available: whether the API, the elected controllers,
// etcd and the backups survive the loss of a node.
//
// An audit only observes, and changes nothing. The checks are pure functions of the observation. A check that lacks
// information never passes: its verdict is [NotChecked], and its result names the missing information.
package audit

import (
	"encoding/json"
	"slices"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
)

// Verdict is the result of a check. A greater value is worse.
type Verdict int

// The verdicts, from best to worst.
const (
	Passed     Verdict = iota
	Skipped            // the caller asked to skip the check
	NotChecked         // information for the check is missing
	Warning            // everything works, but a safety margin is missing
	Failed             // something is broken now, or would stop if one node failed
)

var verdicts = [...]string{"ok", "skipped", "not-checked", "warn", "fail"}

// String returns the verdict as one word.
func (v Verdict) String() string { return verdicts[v] }

// MarshalJSON encodes the verdict as a JSON string, such as "ok".
func (v Verdict) MarshalJSON() ([]byte, error) { return json.Marshal(v.String()) }

// Check is a requirement that a highly available control plane must meet.
type Check struct {
	ID    string `json:"id"`
	Topic string `json:"topic"`
	Title string `json:"title"` // the statement that is true if the check passes
	Why   string `json:"why"`   // why the check matters

	judge func(*observation, *Result)
}

// Finding is a reason why a check did not pass.
type Finding struct {
	Verdict Verdict     `json:"verdict"` // Warning or Failed
	Text    string      `json:"text"`    // what was observed
	Remedy  advice.Hint `json:"remedy"`  // how to fix the problem; may span several lines

	// Commands repeats the commands of Remedy for the JSON output, which a rolling restart reads from another host.
	Commands []advice.Command `json:"commands,omitempty"`

	// Cause is the id of the check that reports the root cause of this finding. It is "" if no other finding explains
	// this finding.
	Cause string `json:"cause,omitempty"`

	// The remaining fields serve to merge findings, link them to their causes, and sort them.
	sentence sentence
	broken   bool     // true if something does not work right now
	hosts    []string // the affected hosts; empty for the whole control plane
	causes   []string // ids of the checks that may report the cause
}

// Result is the result of one check.
type Result struct {
	Check
	Verdict  Verdict   `json:"verdict"`
	Findings []Finding `json:"findings,omitempty"` // sorted with the most urgent first

	// Note names the information that the check is missing, or the reason why the check was skipped.
	Note advice.Hint `json:"note,omitzero"`
}

// Checks returns all checks, in the order of the documentation.
func Checks() []Check {
	return slices.Concat(nodeChecks, accessChecks, endpointChecks, electionChecks, keyChecks, etcdChecks, upgradeChecks, backupChecks)
}

// run runs the checks and returns their results, with root causes first. skip maps the id of each check to skip to the
// reason for skipping it.
func run(o *observation, checks []Check, skip map[string]string) []Result {
	var results []Result
	for _, check := range checks {
		r := Result{Check: check}
		if reason, ok := skip[check.ID]; ok {
			r.Verdict = Skipped
			r.Note = advice.Prose(reason)
		} else {
			check.judge(o, &r)
			o.adapt(&r)
		}
		results = append(results, r)
	}

	rankByCause(results)
	return results
}

// selectChecks returns the checks whose ids are listed in only, or all checks if that list is empty. An unknown id in
// either argument is a usage error.
func selectChecks(only []string, skip map[string]string) ([]Check, error) {
	checks := Checks()
	for _, id := range slices.Concat(only, sortedKeys(skip)) {
		if !slices.ContainsFunc(checks, func(c Check) bool { return c.ID == id }) {
			return nil, fail.WithHint(fail.Usagef("unknown check %q", id), "see all checks: %s", advice.Command("etcdha audit explain"))
		}
	}

	if len(only) == 0 {
		return checks, nil
	}
	return slices.DeleteFunc(checks, func(c Check) bool { return !slices.Contains(only, c.ID) }), nil
}

// needs marks the check as not checked, and records which information is missing. It has no effect if the result
// already has a finding or an earlier note about missing information.
func (r *Result) needs(format string, args ...any) {
	if r.Verdict < NotChecked {
		r.Verdict = NotChecked
		r.Note = advice.Hintf(format, args...)
	}
}

// warn adds a finding about a missing safety margin.
func (r *Result) warn(remedy advice.Hint, format string, args ...any) *Finding {
	return r.add(Warning, remedy, format, args...)
}

// fail adds a finding about something that would stop if one node failed, or that will stop soon.
func (r *Result) fail(remedy advice.Hint, format string, args ...any) *Finding {
	return r.add(Failed, remedy, format, args...)
}

// down adds a finding about something that is broken right now.
func (r *Result) down(remedy advice.Hint, format string, args ...any) *Finding {
	f := r.add(Failed, remedy, format, args...)
	f.broken = true
	return f
}

// add adds a finding to the result, or merges it into a similar finding. The returned pointer is valid only until the
// next finding is added.
func (r *Result) add(v Verdict, remedy advice.Hint, format string, args ...any) *Finding {
	r.Verdict = max(r.Verdict, v)

	text := sentence{format: format, args: args}
	for i := range r.Findings {
		if f := &r.Findings[i]; f.Verdict == v && f.Remedy.Text == remedy.Text && f.sentence.merge(text) {
			f.Text = f.sentence.String()
			return f
		}
	}

	r.Findings = append(r.Findings, Finding{Verdict: v, Text: text.String(), Remedy: remedy, sentence: text})
	return &r.Findings[len(r.Findings)-1]
}

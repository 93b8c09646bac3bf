// Package audit judges whether a Kubernetes control plane is highly available: whether the API, the elected controllers,
// etcd and the backups survive the loss of a node.
//
// It observes and changes nothing. The checks are pure functions of what was observed. A check whose facts were not
// observed never passes: its verdict is [NotChecked], and it says what it needs.
package audit

import (
	"encoding/json"
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/internal/fail"
)

// Verdict is the result of a check. The worst one is the greatest.
type Verdict int

// Verdicts.
const (
	Passed     Verdict = iota
	Skipped            // by the caller, with a reason
	NotChecked         // the facts were not observed
	Warning            // it works, and a reserve is missing
	Failed             // the loss of one node stops something, or something does not work now
)

var verdicts = [...]string{"ok", "skipped", "not-checked", "warn", "fail"}

// String returns the verdict as one word.
func (v Verdict) String() string { return verdicts[v] }

// MarshalJSON encodes the verdict as its word.
func (v Verdict) MarshalJSON() ([]byte, error) { return json.Marshal(v.String()) }

// Check is something that has to be true of a highly available control plane.
type Check struct {
	ID    string `json:"id"`
	Topic string `json:"topic"`
	Title string `json:"title"` // what is true if the check passes
	Why   string `json:"why"`   // why it matters

	judge func(*observation, *Result)
}

// Finding is a reason why a check did not pass.
type Finding struct {
	Verdict Verdict `json:"verdict"`         // Warning or Failed
	Text    string  `json:"text"`            // what was observed
	Remedy  string  `json:"remedy"`          // what to do; may have several lines
	Cause   string  `json:"cause,omitempty"` // id of the check with the cause of this finding; "": it has no other one

	*evidence // a pointer, so that findings can be compared
}

// evidence is what orders the findings of a run.
type evidence struct {
	sentence sentence
	broken   bool     // something does not work now
	hosts    []string // see on
	causes   []string // see because
}

// Result is the result of one check.
type Result struct {
	Check
	Verdict  Verdict   `json:"verdict"`
	Findings []Finding `json:"findings,omitempty"` // the most urgent first
	Note     string    `json:"note,omitempty"`     // what a check that was not made needs, or why it was skipped
}

// Checks returns all checks, in the order of the documentation.
func Checks() []Check {
	return slices.Concat(nodeChecks, accessChecks, endpointChecks, electionChecks, keyChecks, etcdChecks, upgradeChecks, backupChecks)
}

// run makes the checks, and puts the causes first. skip has the reasons of those to skip, by their ids.
func run(o *observation, checks []Check, skip map[string]string) []Result {
	var results []Result
	for _, check := range checks {
		r := Result{Check: check}
		if reason, ok := skip[check.ID]; ok {
			r.Verdict, r.Note = Skipped, reason
		} else {
			check.judge(o, &r)
			o.adapt(&r)
		}
		results = append(results, r)
	}
	causesFirst(results)
	return results
}

// choose returns the checks with the ids in only, or all. Every id has to be that of a check.
func choose(only []string, skip map[string]string) ([]Check, error) {
	checks := Checks()
	for _, id := range slices.Concat(only, sortedKeys(skip)) {
		if !slices.ContainsFunc(checks, func(c Check) bool { return c.ID == id }) {
			return nil, fail.WithHint(fail.Usagef("unknown check %q", id), "see all checks: etcdha audit explain")
		}
	}
	if len(only) == 0 {
		return checks, nil
	}
	return slices.DeleteFunc(checks, func(c Check) bool { return !slices.Contains(only, c.ID) }), nil
}

// needs ends a check that cannot be made.
func (r *Result) needs(format string, args ...any) {
	if r.Verdict < NotChecked {
		r.Verdict, r.Note = NotChecked, fmt.Sprintf(format, args...)
	}
}

// warn reports a missing reserve.
func (r *Result) warn(remedy, format string, args ...any) *Finding {
	return r.add(Warning, remedy, format, args...)
}

// fail reports that the loss of one node stops something, or will soon.
func (r *Result) fail(remedy, format string, args ...any) *Finding {
	return r.add(Failed, remedy, format, args...)
}

// down reports that something does not work now.
func (r *Result) down(remedy, format string, args ...any) *Finding {
	f := r.add(Failed, remedy, format, args...)
	f.broken = true
	return f
}

// add returns the finding until the next one is added.
func (r *Result) add(v Verdict, remedy, format string, args ...any) *Finding {
	r.Verdict = max(r.Verdict, v)
	said := sentence{format: format, args: args}
	for i := range r.Findings {
		if f := &r.Findings[i]; f.Verdict == v && f.Remedy == remedy && f.sentence.repeats(said) {
			f.Text = f.sentence.String()
			return f
		}
	}
	r.Findings = append(r.Findings, Finding{Verdict: v, Text: said.String(), Remedy: remedy, evidence: &evidence{sentence: said}})
	return &r.Findings[len(r.Findings)-1]
}

package audit

import (
	"cmp"
	"fmt"
	"iter"
	"slices"
	"strings"
)

// sentence is the text of a finding, kept as a format and its arguments so that similar findings can be merged.
type sentence struct {
	format string
	args   []any
	also   []string // further values of args[varies], taken from merged sentences
	varies int      // index of the argument in which the merged sentences differ
}

// merge merges next into s if they differ in at most one argument, and reports whether it did. This lets one line of
// the report cover several hosts, flags or files.
func (s *sentence) merge(next sentence) bool {
	if s.format != next.format || s.format == "%s" {
		return false
	}

	var differ []int
	for i := range s.args {
		if fmt.Sprint(s.args[i]) != fmt.Sprint(next.args[i]) {
			differ = append(differ, i)
		}
	}
	if len(differ) != 1 || len(s.also) > 0 && s.varies != differ[0] {
		return len(differ) == 0
	}

	s.varies = differ[0]
	if value := fmt.Sprint(next.args[s.varies]); !slices.Contains(s.also, value) {
		s.also = append(s.also, value)
	}
	return true
}

func (s *sentence) String() string {
	text := fmt.Sprintf(s.format, s.args...)
	if len(s.also) > 0 {
		text += " (also " + strings.Join(s.also, ", ") + ")"
	}
	return text
}

// on records which hosts the finding affects. A finding without hosts affects the whole control plane.
func (f *Finding) on(hosts ...string) *Finding {
	f.hosts = append(f.hosts, hosts...)
	return f
}

// because records the ids of the checks that may report the cause of f. The first of these checks that has a finding
// about the same hosts becomes the cause.
func (f *Finding) because(checks ...string) *Finding {
	f.causes = checks
	return f
}

// explains reports whether f can be the cause of another finding. A finding about something that still works cannot
// explain an outage.
func (f *Finding) explains(other *Finding) bool {
	elsewhere := func(host string) bool { return !slices.Contains(f.hosts, host) }
	isSevereEnough := f.broken || !other.broken
	coversHosts := len(f.hosts) == 0 || !slices.ContainsFunc(other.hosts, elsewhere)
	return isSevereEnough && coversHosts
}

// urgency returns the rank of a finding for sorting. Current outages rank higher than missing safety margins.
func (f *Finding) urgency() int {
	if f.broken {
		return int(Failed + f.Verdict)
	}
	return int(f.Verdict)
}

// cause is a finding that explains other findings, together with the result that contains it.
type cause struct {
	*Result
	*Finding
}

// rankByCause links each finding to its root cause, if it has one, and sorts the results. The most urgent cause comes
// first, followed by its consequences. A cause is at least as urgent as its consequences.
func rankByCause(results []Result) {
	causes := make(map[*Finding]cause)
	rootOf := func(c cause) cause {
		for next, ok := causes[c.Finding]; ok; next, ok = causes[c.Finding] {
			c = next
		}
		return c
	}

	// Link each finding to the first finding that explains it.
	for i := range results {
		for j := range results[i].Findings {
			f := &results[i].Findings[j]
			for c := range explanations(results, f) {
				// Two findings may explain each other. Do not link them in a cycle.
				c = rootOf(c)
				if c.Finding != f {
					causes[f] = c
					break
				}
			}
		}
	}

	// Make each root cause at least as severe as the findings that it causes.
	for f := range causes {
		c := rootOf(causes[f])
		f.Cause = c.ID
		c.broken = c.broken || f.broken
		c.Finding.Verdict = max(c.Finding.Verdict, f.Verdict)
		c.Result.Verdict = max(c.Result.Verdict, f.Verdict)
	}

	sortResults(results)
}

// explanations yields the findings that could be the cause of f. A missing safety margin never explains an outage.
func explanations(results []Result, f *Finding) iter.Seq[cause] {
	return func(yield func(cause) bool) {
		for _, id := range f.causes {
			i := slices.IndexFunc(results, func(r Result) bool { return r.ID == id })
			for j := 0; i >= 0 && j < len(results[i].Findings); j++ {
				if g := &results[i].Findings[j]; g.explains(f) && !yield(cause{&results[i], g}) {
					return
				}
			}
		}
	}
}

// sortResults groups the results by root cause, and sorts the groups by urgency. Within a group, the cause comes first.
func sortResults(results []Result) {
	position := make(map[string]int)
	urgency := make(map[string]int)
	for i, r := range results {
		position[r.ID] = i
		slices.SortStableFunc(r.Findings, func(a, b Finding) int { return cmp.Or(cmp.Compare(a.Cause, b.Cause), b.urgency()-a.urgency()) })
		for _, f := range r.Findings {
			urgency[cmp.Or(f.Cause, r.ID)] = max(urgency[cmp.Or(f.Cause, r.ID)], f.urgency())
		}
	}

	slices.SortStableFunc(results, func(a, b Result) int {
		x, y := cmp.Or(a.cause(), a.ID), cmp.Or(b.cause(), b.ID)
		return cmp.Or(urgency[y]-urgency[x], position[x]-position[y], len(a.cause())-len(b.cause()))
	})
}

// cause returns the id of a check that explains r. It returns "" unless r has findings and all of them have a cause.
func (r *Result) cause() string {
	if len(r.Findings) == 0 {
		return ""
	}

	// Findings without a cause are sorted first. If the first finding has a cause, all findings therefore have one.
	return r.Findings[0].Cause
}

package page

import (
	"fmt"
	"slices"
	"time"

	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// audit is the result of the last audit.
type audit struct {
	*status.Audit
	Done     moment
	Counts   []badge
	Findings []auditFinding // the worst first
	Rest     []auditCheck   // checks without a finding
	Failures []failure
}

// failure describes how the failure of one host or zone would affect the control plane.
type failure struct {
	Of    string
	Costs []cost
}

type cost struct {
	status.AuditCost
	badge
}

// effects maps each value of [status.AuditCost.Effect] to the level at which it is shown.
var effects = map[string]status.Level{"stays": status.Safe, "pauses": status.Warning, "stops": status.Danger}

// badge is a state as the page displays it, with a colour, an icon and a label.
type badge struct {
	Level, Icon string
	Words       string
}

type auditFinding struct {
	status.AuditFinding
	ID    string
	Level status.Level
	Words string
}

type auditCheck struct {
	status.AuditResult
	badge
}

// verdictBadges says how each audit verdict is displayed. The worst verdict comes first.
var verdictBadges = []struct {
	verdict string
	badge
}{
	{"fail", badge{"danger", "danger", "failed"}},
	{"warn", badge{"warning", "warning", "with warnings"}},
	{"not-checked", badge{"dim", "unknown", "not checked"}},
	{"skipped", badge{"dim", "unknown", "skipped"}},
	{"ok", badge{"safe", "safe", "passed"}},
}

// lastAudit returns the result of the last audit, or nil if none is known.
func lastAudit(c *status.Cluster, now time.Time) *audit {
	job := c.Job(jobname.Audit)
	if job == nil || job.Last == nil || job.Last.Audit == nil {
		return nil
	}

	a := &audit{Audit: job.Last.Audit, Done: moment{job.Last.Finished, now}}
	for _, w := range verdictBadges {
		if n := a.Count(w.verdict); n > 0 {
			a.Counts = append(a.Counts, badge{w.Level, w.Icon, fmt.Sprintf("%d %s", n, w.Words)})
		}
		for _, r := range a.Results {
			if r.Verdict == w.verdict && len(r.Findings) == 0 {
				a.Rest = append(a.Rest, auditCheck{r, w.badge})
			}
		}
	}

	for _, r := range a.Results {
		for _, f := range r.Findings {
			shown := auditFinding{f, r.ID, status.Warning, "warning"}
			if f.Verdict == "fail" {
				shown.Level = status.Danger
				shown.Words = "failed"
			}
			a.Findings = append(a.Findings, shown)
		}
	}
	slices.SortStableFunc(a.Findings, func(a, b auditFinding) int { return int(b.Level - a.Level) })

	for _, l := range a.Losses {
		f := failure{Of: l.Of}
		for _, c := range l.Costs {
			shown := badge{"dim", "unknown", c.Text}
			if level, known := effects[c.Effect]; known {
				shown.Level = level.String()
				shown.Icon = level.String()
			}
			f.Costs = append(f.Costs, cost{c, shown})
		}
		a.Failures = append(a.Failures, f)
	}
	return a
}

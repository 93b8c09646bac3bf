package jobs

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/audit"
	"github.com/etcdha/etcdha/cronjobs"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// ErrFindings matches the error of an audit in which a check failed, or in which no check could run.
var ErrFindings = fail.ErrFindings

// auditTimeout is the timeout of an audit. It is long enough for a store with thousands of backups.
const auditTimeout = 2 * time.Minute

var _ = register(jobname.Audit, (*Worker).audit)

// audit checks whether the control plane is highly available. It returns an error if any check fails.
func (w *Worker) audit(ctx context.Context, run cronjobs.Run) (string, error) {
	members := membership.Connect(w.etcd, w.Now)
	defer members.Close()

	o := audit.Options{
		Kubeconfig: w.cluster.Audit.Kubeconfig, Etcd: members, Endpoints: w.finder.Complete(ctx, w.etcd), Skip: w.cluster.Audit.Skip,
		Expected: cronjobs.Expected(w.cluster, w.Now()), LeadsHere: host.LeadsHere, Timeout: auditTimeout, Now: w.Now, Log: w.Log,
	}
	for _, s := range w.configured {
		o.Stores = append(o.Stores, audit.Store{URL: s.config.URL, Open: func(ctx context.Context) (*snapshot.Catalog, error) {
			v, err := w.openStore(ctx, s)
			if err != nil {
				return nil, err
			}
			return v.Catalog, nil
		}})
	}

	report, err := audit.Run(ctx, o)
	if err != nil {
		return "", err
	}

	seen := auditOf(report)
	if run.Audited != nil {
		run.Audited(seen)
	}
	return w.concludeAudit(seen)
}

func auditOf(report *audit.Report) *status.Audit {
	seen := &status.Audit{Summary: report.Summary}
	for _, r := range report.Results {
		result := status.AuditResult{ID: r.ID, Title: r.Title, Verdict: r.Verdict.String(), Note: r.Note.Text, Commands: r.Note.Commands}
		for _, f := range r.Findings {
			result.Findings = append(result.Findings, status.AuditFinding{
				Verdict: f.Verdict.String(), Text: f.Text, Remedy: f.Remedy.Text, Commands: f.Remedy.Commands,
			})
		}
		seen.Results = append(seen.Results, result)
	}

	for _, l := range report.Losses {
		loss := status.AuditLoss{Of: l.Of}
		for _, c := range l.Costs {
			loss.Costs = append(loss.Costs, status.AuditCost{Part: c.Part, Effect: string(c.Effect), Text: c.String(), Note: c.Note})
		}
		seen.Losses = append(seen.Losses, loss)
	}
	return seen
}

// concludeAudit returns the summary of an audit, or an error with its first failure. An audit in which no check could
// run also fails. Each finding is logged, because a CronJob has no status page.
func (w *Worker) concludeAudit(seen *status.Audit) (string, error) {
	var first *status.AuditFinding
	need := "" // the missing prerequisite of the first check that could not run
	for _, r := range seen.Results {
		if r.Verdict == audit.NotChecked.String() {
			need = cmp.Or(need, r.Note)
		}
		for _, f := range r.Findings {
			w.Log.Warn("audit", "check", r.ID, "verdict", f.Verdict, "finding", f.Text, "remedy", f.Remedy)
			if first == nil && f.Verdict == audit.Failed.String() {
				first = &f
			}
		}
	}

	failed := seen.Count(audit.Failed.String())
	passed := seen.Count(audit.Passed.String())
	warned := seen.Count(audit.Warning.String())
	if failed+passed+warned == 0 && need != "" {
		return "", fail.As(fail.ErrFindings, fmt.Errorf("none of the audit checks could run; for example, one check needs %s", need))
	}

	if failed == 0 {
		summary := english.Plural(passed, "check", "") + " passed"
		for _, v := range []struct {
			verdict audit.Verdict
			words   string
		}{{audit.Warning, "with warnings"}, {audit.NotChecked, "not made"}, {audit.Skipped, "skipped"}} {
			if n := seen.Count(v.verdict.String()); n > 0 {
				summary += fmt.Sprintf(", %d %s", n, v.words)
			}
		}
		return summary, nil
	}

	text := first.Text
	if failed > 1 {
		text += fmt.Sprintf(" (and %s)", english.Plural(failed-1, "other failed check", ""))
	}
	return "", fail.WithHint(fail.As(fail.ErrFindings, errors.New(text)), "%s", first.Advice())
}

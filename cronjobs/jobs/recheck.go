package jobs

import (
	"context"
	"slices"

	"github.com/etcdha/etcdha/audit"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// MayPass reports whether a failed job might pass if it ran again. An audit might pass if one of its findings was fixed.
// verify-foreign might pass if the other backup tool has a new snapshot. defrag might pass if no member needs a
// defragmentation any more.
func (w *Worker) MayPass(ctx context.Context, last status.Record) bool {
	mayPass, _ := callOrAbandon(ctx, w.Log, 0, func() (bool, error) { // on error, assume that the job would still fail
		switch {
		case last.Audit != nil:
			return w.hasFixedFinding(ctx, last.Audit)
		case last.Job == jobname.Defrag:
			o, err := w.observe(ctx)
			return err == nil && o.Leader != 0 && !slices.ContainsFunc(o.Listed(), w.mayNeedDefrag), err
		case last.Job == jobname.VerifyForeign:
			newest, err := w.NewestForeign(ctx)
			return err == nil && newest.Modified.After(last.Started), err
		}
		return false, nil
	})
	return mayPass
}

func (w *Worker) mayNeedDefrag(m *membership.Member) bool {
	return !m.Learner && (m.Status == nil || !m.Status.FreesLittle(w.cluster.MinFree()))
}

// hasFixedFinding repeats the audit checks that had findings, and reports whether any result has improved. It skips the
// checks of backups, because the daemon observes the stores anyway.
func (w *Worker) hasFixedFinding(ctx context.Context, last *status.Audit) (bool, error) {
	members := membership.Connect(w.etcd, w.Now)
	defer members.Close()

	urls := w.finder.Complete(ctx, w.etcd)
	o := audit.Options{Kubeconfig: w.cluster.Audit.Kubeconfig, Etcd: members, Endpoints: urls, Now: w.Now, Log: w.Log}

	before := make(map[string]string)
	for _, r := range last.Results {
		hasFinding := r.Verdict == audit.Failed.String() || r.Verdict == audit.Warning.String()
		if hasFinding && !isAboutBackups(r.ID) {
			o.Only = append(o.Only, r.ID)
			before[r.ID] = r.Verdict
		}
	}
	if len(o.Only) == 0 {
		return false, nil
	}

	report, err := audit.Run(ctx, o)
	if err != nil {
		return false, err
	}

	isFixed := func(r audit.Result) bool {
		return r.Verdict == audit.Passed || r.Verdict == audit.Warning && before[r.ID] == audit.Failed.String()
	}
	return slices.ContainsFunc(report.Results, isFixed), nil
}

func isAboutBackups(check string) bool {
	return slices.ContainsFunc(audit.Checks(), func(c audit.Check) bool { return c.ID == check && c.Topic == "backups" })
}

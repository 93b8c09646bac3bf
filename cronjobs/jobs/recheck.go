package jobs

import (
	"context"
	"slices"

	"github.com/etcdha/etcdha/audit"
	"github.com/etcdha/etcdha/cronjobs/jobname"
	"github.com/etcdha/etcdha/cronjobs/status"
	"github.com/etcdha/etcdha/membership"
)

// MayPass reports whether a failed job is worth another run: a finding of the audit is fixed, or the other tool has a new snapshot.
func (w *Worker) MayPass(ctx context.Context, failed status.Record) bool {
	mayPass, _ := within(ctx, w.Log, 0, func() (bool, error) { // after an error, the failure stands
		switch {
		case failed.Audit != nil:
			return w.hasFixedFinding(ctx, failed.Audit)
		case failed.Job == jobname.VerifyForeign:
			newest, err := w.NewestForeign(ctx)
			return err == nil && newest.Modified.After(failed.Started), err
		}
		return false, nil
	})
	return mayPass
}

// hasFixedFinding repeats the failed checks of an audit. It leaves out the stores, which the daemon observes anyway.
func (w *Worker) hasFixedFinding(ctx context.Context, last *status.Audit) (bool, error) {
	members := membership.Connect(w.etcd, w.Now)
	defer members.Close()
	o := audit.Options{Kubeconfig: w.cluster.Audit.Kubeconfig, Etcd: members, Endpoints: w.knownEndpoints(), Now: w.Now, Log: w.Log}
	for _, r := range last.Results {
		if r.Verdict == audit.Failed.String() {
			o.Only = append(o.Only, r.ID)
		}
	}
	report, err := audit.Run(ctx, o)
	if err != nil {
		return false, err
	}
	isFixed := func(r audit.Result) bool { return r.Verdict == audit.Passed || r.Verdict == audit.Warning }
	return slices.ContainsFunc(report.Results, isFixed), nil
}

package rollout

import (
	"context"
	"errors"
	"slices"

	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/unfinished"
)

// This file decides whether a rolling restart may begin. Each restart must be safe for the cluster, unless the command
// first has to repair it.

// checkSafety checks, before the first restart, that each planned restart will be safe. It skips the checks before a repair.
func (r *Restarts) checkSafety(_ context.Context, w *Work) error {
	if r.mustRepair() {
		if len(r.seen.Listed()) < 3 {
			w.warn("etcd and the API will pause during each restart")
		}
		return nil
	}
	if r.observeErr != nil {
		return r.observeErr
	}

	for _, t := range r.due() {
		if t.member.ID == 0 {
			continue
		}

		warning, err := membership.RestartOptions{Member: t.member.ID, Settings: t.Flags, InTurn: true}.Check(r.seen)
		if err != nil {
			return err
		}
		w.warn(warning)
	}

	if len(r.seen.Alarms) > 0 && r.OnlyHere {
		w.warn("during an alarm, etcd grants no lock: make sure that nobody else restarts a member")
	}
	return nil
}

// mustRepair reports whether this command must first repair the cluster. Such a repair resumes an interrupted restart, or
// replaces expired certificates.
func (r *Restarts) mustRepair() bool {
	return slices.ContainsFunc(r.tasks, func(t *hostTask) bool { return t.resumes() || len(r.expired(t)) > 0 })
}

// resumes reports whether the task was interrupted and can continue without stopping a running member.
func (t *hostTask) resumes() bool {
	needsNoStop := t.IsApplied || !t.HasProcess
	return t.IsOpen && t.member.ID != 0 && needsNoStop
}

// wasInterrupted reports whether an earlier command was interrupted while it restarted the member, with whichever change.
func (t *hostTask) wasInterrupted() bool {
	isOpen := func(w unfinished.Work) bool { return w.Code == finding.RestartUnfinished && w.StopsEtcd }
	return t.member.ID != 0 && slices.ContainsFunc(t.host.Unfinished, isOpen)
}

// awaitInterrupted waits until the restart that an interrupted command has begun is over, or can be resumed. systemd and
// kubelet complete such a restart on their own, so the member may still be stopping or starting.
func (r *Restarts) awaitInterrupted(ctx context.Context, _ *Work) error {
	i := slices.IndexFunc(r.tasks, (*hostTask).wasInterrupted)
	if i < 0 || r.mustRepair() {
		return nil
	}
	t := r.tasks[i]

	// Ignore a timeout, because checkSafety then refuses the restart and says why.
	var planErr error
	_ = r.await(ctx, "the interrupted restart of "+t.member.Label()+" is not over yet", func() error {
		planErr = t.plan(ctx)
		if planErr != nil || t.resumes() {
			return nil
		}
		if err := r.observe(ctx); err != nil {
			return err
		}

		if m, _ := r.seen.State().Member(t.member.ID); !m.Able() {
			return errors.New("it is not healthy")
		}
		return nil
	})
	return errors.Join(planErr, ctx.Err())
}

package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/provision"
)

// Restarted is the result of [Restarts.Run].
type Restarted struct {
	Members []string                // the members that were restarted
	Left    []advice.Hint           // the tasks that are left for the user
	Seen    *membership.Observation // the state of the cluster after the last restart
}

// Run performs the work that [Restarts.Check] has planned. If backup is not nil, Run calls it once, when the cluster is
// serving and before the first member is stopped.
func (r *Restarts) Run(ctx context.Context, backup func(context.Context, etcdclient.Config) error) (done Restarted, err error) {
	if len(r.due()) > 0 {
		r.since = r.beginning()
		err = r.postNotices(ctx)
	}
	if err == nil {
		done, err = r.runTasks(ctx, backup)
	}

	if err != nil {
		r.settleNotices(ctx)
		return done, err
	}
	return done, r.deleteRecords(ctx)
}

// runTasks performs the tasks that are due, and then the steps that follow the last restart.
func (r *Restarts) runTasks(ctx context.Context, backup func(context.Context, etcdclient.Config) error) (done Restarted, _ error) {
	if err := r.renewExpired(ctx); err != nil {
		return done, err
	}

	for due := r.due(); len(due) > 0; due = r.due() {
		_ = r.observe(ctx) // the restart reports a cluster that does not answer
		t := r.due()[0]
		// If an earlier restart of this member was interrupted, plan the task again. Its etcd may have started while the
		// user was reading the plan.
		if t.IsOpen {
			if err := t.plan(ctx); err != nil {
				return done, err
			}
		}

		if backup != nil && !t.resumes() {
			if err := backup(ctx, r.Etcd); err != nil {
				return done, fmt.Errorf("cannot take a backup before the first step: %w", err)
			}
			backup = nil
		}

		r.noteStopping(ctx, t)
		if err := r.runTask(ctx, t, len(due) == 1); err != nil {
			return done, err
		}
		t.IsApplied = true
		t.IsOpen = false
		if t.member.ID != 0 {
			done.Members = append(done.Members, t.member.Label())
		}

		if err := r.findLateClients(ctx); err != nil {
			return done, err
		}
	}

	r.noteStopping(ctx, nil)
	for _, finish := range []func(context.Context) error{r.observe, r.awaitVersion, r.disarm, r.setForKubeadm} {
		if err := finish(ctx); err != nil {
			return done, err
		}
	}

	done.Left = r.userTasks
	done.Seen = r.seen
	return done, nil
}

// runTask applies the change on one host, and undoes it if it fails.
func (r *Restarts) runTask(ctx context.Context, t *hostTask, isLast bool) (err error) {
	t.change.Wait = r.Wait
	t.change.IsFull = len(r.seen.Alarms) > 0
	t.change.Endpoint = r.endpointFor(t)
	t.change = r.withCommand(t.change)

	hasApiserver := false
	client := r.Connect()
	defer client.Close()

	o := membership.RestartOptions{
		Client: client, Observe: r.observeOptions(), Who: r.Session.Holder.Operator, Member: t.member.ID, Wait: r.Wait,
		InTurn: true, Resumes: t.resumes(), Settings: t.Flags, ChangesSettings: len(r.Settings) > 0, Waiting: r.Progress.Waiting,
		Change: func() error {
			_, err := provision.ApplyChange.On(ctx, t.host, t.change)
			return err
		},
		Verify: func() (err error) {
			hasApiserver, err = provision.ConfirmChange.On(ctx, t.host, t.change)
			return err
		},
		Undo: func() error { return r.undo(ctx, t) },
	}

	r.Progress.Doing(t.step())
	if t.member.ID != 0 {
		err = membership.Restart(ctx, o)
	} else {
		err = changeClients(o)
	}

	if err == nil && hasApiserver && !isLast {
		return r.awaitSpareApiserver(ctx)
	}
	return err
}

// awaitSpareApiserver waits until the load balancer has had time to use a restarted apiserver again. It does not wait if
// at least three apiservers were ready. Then one apiserver stays in use even while the load balancer still avoids the
// previous apiserver and the next one is already restarting.
func (r *Restarts) awaitSpareApiserver(ctx context.Context) error {
	ready := slices.DeleteFunc(slices.Clone(r.tasks), func(t *hostTask) bool { return !t.ServesAPI })
	if len(ready) >= 3 {
		return nil
	}
	return r.awaitBalancer(ctx)
}

// changeClients applies and verifies the change on a host without a member, and undoes it after a failure.
func changeClients(o membership.RestartOptions) error {
	err := o.Change()
	if err == nil {
		err = o.Verify()
	}
	if err != nil {
		return errors.Join(err, o.Undo())
	}
	return nil
}

// endpointFor returns a client URL that a host can use.
func (r *Restarts) endpointFor(t *hostTask) string {
	return slices.Concat(t.member.ClientURLs, r.seen.Listed()[0].ClientURLs, r.endpoints)[0]
}

// undo restores the old files on a host, which restarts the host's etcd. If that etcd is running and any other member does
// not respond, undo refuses. The cluster may then need the running etcd for quorum, even if this process cannot reach that
// etcd.
func (r *Restarts) undo(ctx context.Context, t *hostTask) error {
	if r.isIrreversible(ctx, t) {
		return provision.ErrPastReturn
	}

	observeErr := r.observe(ctx)
	isUnresponsive := func(m *membership.Member) bool { return m.ID != t.member.ID && (observeErr != nil || m.Status == nil) }
	if slices.ContainsFunc(r.seen.Listed(), isUnresponsive) {
		if now, err := provision.PlanChange.On(ctx, t.host, t.change); err != nil || now.HasProcess {
			return fail.WithHint(fail.Unsafef("the change stays, because another member does not answer"),
				"%s", advice.MemberStatus)
		}
	}

	r.Progress.Doing("put the old files back on " + t.host.String())
	_, err := provision.UndoChange.On(ctx, t.host, t.change)
	return err
}

// await calls check once a second until it returns nil or [Options.Wait] has passed. reason is shown to the user while waiting.
func (r *Restarts) await(ctx context.Context, reason string, check func() error) error {
	for began := r.Now(); ; {
		err := check()
		if err == nil || r.Now().Sub(began) >= r.Wait {
			return err
		}

		r.Progress.Waiting(timer.Reason(reason, err, r.Now().Sub(began)))
		if err := r.Sleep(ctx, time.Second); err != nil {
			return err
		}
	}
}

func (r *Restarts) deleteRecords(ctx context.Context) error {
	for _, t := range r.tasks {
		if _, err := provision.ForgetChange.On(ctx, t.host, provision.None{}); err != nil {
			return err
		}
	}

	if h := r.bystander(); h != nil {
		_, _ = provision.RemoveNotice.On(ctx, h, provision.None{}) // fails on a read-only file system, even without a notice
		return ctx.Err()
	}
	return nil
}

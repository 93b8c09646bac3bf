package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
)

// An Executor holds the locks of the hosts, and acts on them.
type Executor interface {
	// Observe returns a resolved view, with the salvage and the content of the backup that it needs.
	Observe(context.Context) (*View, error)
	// Run runs the commands of a step on one of its hosts, and returns their output. If the host is lost, the error is a [remote.ErrDisconnected].
	Run(ctx context.Context, step *Step, on *Host, limit time.Duration) (string, error)
	// SetRoster writes [RosterFile] on all hosts, or removes it if the roster is nil.
	SetRoster(context.Context, *Roster) error
	// SetRolledBack writes [RollbackFile] on all hosts.
	SetRolledBack(context.Context, *Rollback) error
}

// Recovery brings a control plane back.
type Recovery struct {
	Executor Executor
	Now      func() time.Time
	Sleep    func(context.Context, time.Duration) error
	// Approve shows the plan of a view, and returns it if the user agrees. It is called first, and again if the hosts need a step or a risk
	// that the plan does not have.
	Approve func(v *View, again bool) (*Plan, error)
	// Waiting is called about every second during a wait.
	Waiting func(step *Step, limit time.Duration)
	// Did is called after each step.
	Did func(step *Step, took time.Duration, printed string, err error)
	// Endpoint checks the controlPlaneEndpoint from the hosts. If it is nil, the cluster has none.
	Endpoint func(context.Context) Endpoint
	// WaitingForEndpoint is called between two checks.
	WaitingForEndpoint func(limit time.Duration)

	progress
	plan     *Plan
	attempts map[attempt]int
}

type attempt struct {
	Kind
	destination string
}

const (
	pause = time.Second
	// maxStarts allows for a program that ends because another one is not up yet.
	maxStarts = 3
)

// Observe returns a view that is fit for a plan: no etcd is busy, and a second observation has confirmed any obstacle.
func (r *Recovery) Observe(ctx context.Context) (*View, error) {
	for confirmed := false; ; {
		v, err := r.observe(ctx)
		if err == nil {
			v, err = r.settle(ctx, v)
		}
		if err != nil {
			return nil, err
		}
		p, err := v.Plan()
		isPlain := err == nil && len(p.LeftOut) == 0
		if confirmed || isPlain {
			return v, nil
		}
		confirmed = true
	}
}

func (r *Recovery) observe(ctx context.Context) (*View, error) {
	v, err := r.Executor.Observe(ctx)
	if err == nil {
		v.progress = r.progress
	}
	return v, err
}

// settle waits until no etcd is busy with its data.
func (r *Recovery) settle(ctx context.Context, v *View) (*View, error) {
	return r.wait(ctx, v, func(v *View) *Step {
		if v.checkIdentity() != nil {
			return nil
		}
		return newStep(AwaitEtcd, v.where((*Host).isBusy), nil)
	})
}

// Run takes one step after the other until none is left, and returns the last view. It ends if a step fails.
func (r *Recovery) Run(ctx context.Context) (*View, error) {
	r.failed, r.attempts = make(map[string]error), make(map[attempt]int)
	v, err := r.Observe(ctx)
	if err == nil {
		v, err = r.approve(ctx, v)
	}
	for confirmed := false; err == nil; {
		r.recordRestored(ctx, v)
		step, refusal := v.Next()
		switch isDone := refusal == nil && step == nil; {
		case refusal == nil && step != nil && r.plan.covers(v, step):
			v, err = r.take(ctx, v, step)
			confirmed = false
		case isDone && len(v.LeftOut()) == 0:
			return v, r.finish(ctx, v)
		case isDone && confirmed: // the next call goes on with the roster
			return v, nil
		case !confirmed: // the hosts were not observed at the same instant
			v, err = r.Observe(ctx)
			confirmed = true
		case refusal != nil:
			err = refusal
		default:
			v, err = r.approve(ctx, v)
			confirmed = false
		}
	}
	return nil, err
}

// finish marks a rollback as finished, and removes the roster.
func (r *Recovery) finish(ctx context.Context, v *View) error {
	if record := v.rollbackRecord(r.Now()); record != nil {
		if err := r.Executor.SetRolledBack(ctx, record); err != nil {
			return err
		}
	}
	return r.Executor.SetRoster(ctx, nil)
}

// recordRestored records a rollback as soon as its data are restored, so that its command line is not run twice by mistake.
func (r *Recovery) recordRestored(ctx context.Context, v *View) {
	record := v.rollbackRecord(r.Now())
	if record == nil || slices.ContainsFunc(v.recordedRollbacks(), func(last *Rollback) bool { return last.Result == record.Result }) {
		return
	}
	record.Unfinished = true
	_ = r.Executor.SetRolledBack(ctx, record) // the API must come back anyway; the next step tries again, and finish reports a failure
}

// markDone notes a successful step. The hosts keep the id of a backup of the present, for a call that goes on later.
func (r *Recovery) markDone(ctx context.Context, v *View, k Kind, printed string) error {
	r.done = append(r.done, k)
	if k != SavePresent {
		return nil
	}
	saved, err := ParseSaved(printed)
	if err != nil {
		return fmt.Errorf("%s: %w", k, err)
	}
	return r.Executor.SetRoster(ctx, v.withSaved(saved))
}

// approve has a plan approved, and returns a new view, because the user may have thought for long.
func (r *Recovery) approve(ctx context.Context, v *View) (_ *View, err error) {
	if r.plan, err = r.Approve(v, r.plan != nil); err != nil || len(r.plan.Steps) == 0 {
		return v, err
	}
	roster := v.approvedRoster()
	roster.Loss = cmp.Or(r.plan.Loss, roster.Loss)
	if err := r.Executor.SetRoster(ctx, roster); err != nil {
		return nil, err
	}
	return r.observe(ctx)
}

// take takes a step, and returns the view after it.
func (r *Recovery) take(ctx context.Context, v *View, step *Step) (*View, error) {
	if step.Commands == nil {
		return r.wait(ctx, v, func(v *View) *Step {
			if next, _ := v.Next(); next != nil && next.Kind == step.Kind { // Run finds an error again
				return next
			}
			return nil
		})
	}
	if err := r.guardEndpoint(ctx, v, step); err != nil {
		return nil, err
	}
	began := r.Now()
	printed, errs := r.runOnAll(ctx, step, step.Limit(v.source().state.Size))
	var all, fatal error
	for i, h := range step.On {
		if errs[i] == nil {
			continue
		}
		err := fmt.Errorf("%s on %s: %w", step.Kind, h.Name, errs[i])
		if all = errors.Join(all, err); !r.survives(step.Kind, h, errs[i]) {
			fatal = errors.Join(fatal, err)
		}
	}
	if r.Did(step, r.Now().Sub(began), printed, all); fatal != nil {
		return nil, errors.Join(r.lostSince(ctx, v), fatal)
	}
	if all == nil {
		if err := r.markDone(ctx, v, step.Kind, printed); err != nil {
			return nil, err
		}
	}
	return r.observe(ctx)
}

// lostSince names the hosts that were lost after a view, which is the likely cause of a failure on another host.
func (r *Recovery) lostSince(ctx context.Context, v *View) error {
	now, _ := r.observe(ctx) // the failure says more than this error
	lost := v.where(func(h *Host) bool { return now != nil && now.hostAt(h.Name) == nil })
	if len(lost) == 0 {
		return nil
	}
	return fail.WithHint(fmt.Errorf("%s: %w", names(lost), remote.ErrDisconnected),
		"repeat the command, preferably after that host is reachable again")
}

// survives reports whether the recovery goes on after a failure on a host.
func (r *Recovery) survives(k Kind, h *Host, err error) bool {
	switch {
	case errors.Is(err, remote.ErrDisconnected):
		return true
	case (k == Save || k == Compare) && !errors.Is(err, context.Canceled):
		v := r.plan.view
		isOptional := v.StoresAreImplied && v.source().way != restores && v.CurrentRollback() == nil
		// After the restore of an earlier call, users may have changed much.
		isOptional = isOptional || k == Compare && !slices.Contains(r.done, Restore)
		if k == Compare && !isOptional { // it only reads, and members that have just joined can be slow
			return r.attempts[attempt{k, h.Destination}] < maxStarts
		}
		r.skipped = append(r.skipped, k)
		return isOptional
	case k == StartBoth && !errors.Is(err, context.Canceled): // separate starts show which one fails
		r.skipped = append(r.skipped, k)
		return true
	case k == StartEtcd && r.failed[h.Destination] == nil: // the others may be a quorum
		r.failed[h.Destination] = fail.WithHint(err,
			"the member's data is intact, so a restore would not help; check the log on its host: etcdha host log etcd")
		return true
	case slices.Contains([]Kind{Join, Resume, Rejoin}, k) && !errors.Is(err, context.Canceled): // the others may still join
		r.failed[h.Destination] = err
		return true
	}
	return k == StartAPIServer && r.attempts[attempt{k, h.Destination}] < maxStarts
}

// runOnAll runs a step on all of its hosts at the same time. A step that comes again and again has failed, whatever its commands report.
func (r *Recovery) runOnAll(ctx context.Context, step *Step, limit time.Duration) (string, []error) {
	printed, errs := make([]string, len(step.On)), make([]error, len(step.On))
	var running fail.Group
	for i, h := range step.On {
		key := attempt{step.Kind, h.Destination}
		if r.attempts[key]++; r.attempts[key] > maxStarts {
			errs[i] = r.withLogs(ctx, fmt.Errorf("giving up after %d attempts: the problem that this step should fix is still "+
				"present", maxStarts), step.Kind, h)
			continue
		}
		running.Go(func() { printed[i], errs[i] = r.Executor.Run(ctx, step, h, limit) })
	}
	running.Wait()
	return strings.Join(printed, ""), errs
}

// wait observes the hosts until due returns no step.
func (r *Recovery) wait(ctx context.Context, v *View, due func(*View) *Step) (_ *View, err error) {
	for began := r.Now(); err == nil; {
		step := due(v)
		if step == nil {
			return v, nil
		}
		limit := step.Limit(cmp.Or(step.On[0].state(), v.source().state).Size)
		if r.Now().Sub(began) >= limit {
			return nil, r.withLogs(ctx, step.timedOut(limit), step.Kind, step.On...)
		}
		r.Waiting(step, limit)
		if err = r.Sleep(ctx, pause); err == nil {
			v, err = r.observe(ctx)
		}
	}
	return nil, err
}

// withLogs adds the end of the logs of the program that a step is about.
func (r *Recovery) withLogs(ctx context.Context, err error, k Kind, hosts ...*Host) error {
	program, hint := "etcd",
		"cannot check a member's data while etcd is running: run etcdha host stop etcd on its host, and repeat the command"
	if k == AwaitAPIServer || k == StartAPIServer {
		program, hint = "apiserver", "to see more of the log, run on its host: etcdha host log apiserver"
	}
	for _, h := range hosts {
		log, _ := r.Executor.Run(ctx, &Step{Kind: k, Commands: always(etcdha("host log", "--lines=3", program))}, h, time.Minute) // err says more
		for line := range strings.Lines(log) {
			err = fmt.Errorf("%w\n  %s: %s", err, h.Name, strings.TrimSpace(line))
		}
	}
	return fail.WithHint(err, "%s", hint)
}

package recovery

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
)

// An Executor locks the hosts of a recovery, observes them, and runs commands on them.
type Executor interface {
	// Observe returns the current state of the hosts as a [View], and has already called [View.Resolve] on it. If planning
	// needs the result of a salvage or the content of the backup, the View includes them.
	Observe(context.Context) (*View, error)

	// Run runs the commands of a step on one host, and returns their output. If the connection is lost, the error is a
	// [remote.ErrDisconnected].
	Run(ctx context.Context, step *Step, on *Host, limit time.Duration) (string, error)

	// SetRoster writes [RosterFile] on all hosts, or removes it if the roster is nil.
	SetRoster(context.Context, *Roster) error

	// SetRolledBack writes [RollbackFile] on all hosts.
	SetRolledBack(context.Context, *Rollback) error
}

// A Recovery runs the steps that repair a control plane.
type Recovery struct {
	Executor Executor
	Now      func() time.Time
	Sleep    func(context.Context, time.Duration) error

	// Approve shows the plan for a view, and returns the plan if the user agrees. It is called before the first step,
	// and again whenever a step or a risk arises that the approved plan does not include.
	Approve func(v *View, again bool) (*Plan, error)

	// Waiting is called about every second during a wait.
	Waiting func(step *Step, limit time.Duration)

	// Did is called after each step.
	Did func(step *Step, took time.Duration, printed string, err error)

	// Endpoint checks the controlPlaneEndpoint from the hosts. A nil function means that the cluster has no endpoint.
	Endpoint func(context.Context) Endpoint

	// WaitingForEndpoint is called between two checks of the endpoint.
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
	pollInterval = time.Second

	// maxAttempts is how often a step is tried on a host. A program may exit at first because another program is not up yet.
	maxAttempts = 3
)

// Observe observes the hosts until their state is stable enough for planning. It waits until no etcd is loading or
// changing its data. If a problem would block the plan or exclude a host, Observe looks a second time to confirm the
// problem.
func (r *Recovery) Observe(ctx context.Context) (*View, error) {
	for confirmed := false; ; {
		v, err := r.observe(ctx)
		if err == nil {
			v, err = r.awaitNotBusy(ctx, v)
		}
		if err != nil {
			return nil, err
		}

		p, err := v.Plan()
		hasNoObstacle := err == nil && len(p.LeftOut) == 0
		if confirmed || hasNoObstacle {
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

// awaitNotBusy waits until no etcd is loading or changing its data.
func (r *Recovery) awaitNotBusy(ctx context.Context, v *View) (*View, error) {
	return r.wait(ctx, v, func(v *View) *Step {
		if v.checkIdentity() != nil {
			return nil
		}
		return newStep(AwaitEtcd, v.where((*Host).isBusy), nil)
	})
}

// Run runs steps until none is left, and returns the last view. It stops at the first failure that it cannot tolerate.
func (r *Recovery) Run(ctx context.Context) (*View, error) {
	r.failed = make(map[string]error)
	r.attempts = make(map[attempt]int)
	v, err := r.Observe(ctx)
	if err == nil {
		v, err = r.approve(ctx, v)
	}

	for confirmed := false; err == nil; {
		r.recordRestored(ctx, v)

		step, refusal := v.Next()
		switch isDone := refusal == nil && step == nil; {
		case refusal == nil && step != nil && r.plan.covers(v, step):
			v, err = r.runStep(ctx, v, step)
			confirmed = false
		case isDone && len(v.LeftOut()) == 0:
			return v, r.finish(ctx, v)
		// No step is left, but some hosts could not be recovered. Leave the recorded member list (the roster) on the
		// hosts, so that a later run can add the missing hosts.
		case isDone && confirmed:
			return v, nil
		case !confirmed: // observe again: reports taken at different times may be inconsistent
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

// recordRestored records a rollback as soon as its data is restored, so that the user does not repeat it by mistake.
func (r *Recovery) recordRestored(ctx context.Context, v *View) {
	record := v.rollbackRecord(r.Now())
	if record == nil || slices.ContainsFunc(v.recordedRollbacks(), func(last *Rollback) bool { return last.Result == record.Result }) {
		return
	}

	record.Unfinished = true
	// A failed write must not stop the recovery. It is retried before the next step, and finish reports a lasting failure.
	_ = r.Executor.SetRolledBack(ctx, record)
}

// markDone records a successful step. After [SavePresent], it stores the backup's ID on the hosts, so that a later run
// can resume the rollback.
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

// approve asks the user to approve the plan, and then records the cluster's members on the hosts as a [Roster]. The user
// may take a long time to answer, so approve observes the hosts again and returns the new view.
func (r *Recovery) approve(ctx context.Context, v *View) (_ *View, err error) {
	r.plan, err = r.Approve(v, r.plan != nil)
	if err != nil || len(r.plan.Steps) == 0 {
		return v, err
	}

	roster := v.approvedRoster()
	roster.Loss = cmp.Or(r.plan.Loss, roster.Loss)
	for _, u := range r.plan.Abandoned {
		roster.abandon(u.Addresses)
	}

	if err := r.Executor.SetRoster(ctx, roster); err != nil {
		return nil, err
	}
	return r.observe(ctx)
}

// runStep runs a step, and returns the resulting view.
func (r *Recovery) runStep(ctx context.Context, v *View, step *Step) (*View, error) {
	if step.Commands == nil {
		return r.wait(ctx, v, func(v *View) *Step {
			if next, _ := v.Next(); next != nil && next.Kind == step.Kind { // Run calls Next again, and handles its error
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
	isDone := true
	for i, h := range step.On {
		if errs[i] == nil {
			continue
		}

		err := fmt.Errorf("%s on %s: %w", step.Kind, h.Name, errs[i])
		all = errors.Join(all, err)
		if step.Kind == Save && i > 0 { // the recovery needs one backup; a host with its own store saves again once it is active
			continue
		}

		isDone = false
		if !r.tolerateFailure(step.Kind, h, errs[i]) {
			fatal = errors.Join(fatal, err)
		}
	}

	r.Did(step, r.Now().Sub(began), printed, all)
	if fatal != nil {
		return nil, errors.Join(r.lostSince(ctx, v), fatal)
	}

	if isDone {
		if err := r.markDone(ctx, v, step.Kind, printed); err != nil {
			return nil, err
		}
	}
	return r.observe(ctx)
}

// lostSince returns an error that names the hosts that have disconnected since v was observed, or nil. A lost host is
// the likely cause of a failure on another host.
func (r *Recovery) lostSince(ctx context.Context, v *View) error {
	now, _ := r.observe(ctx) // best effort: the caller already has an error to report
	lost := v.where(func(h *Host) bool { return now != nil && now.hostAt(h.Name) == nil })
	if len(lost) == 0 {
		return nil
	}

	return fail.WithHint(fmt.Errorf("%s: %w", names(lost), remote.ErrDisconnected),
		"repeat the command, preferably after that host is reachable again")
}

// tolerateFailure records that a step has failed on a host, and reports whether the recovery can continue.
func (r *Recovery) tolerateFailure(k Kind, h *Host, err error) bool {
	switch {
	case errors.Is(err, remote.ErrDisconnected):
		return true
	case (k == Save || k == Compare) && !errors.Is(err, context.Canceled):
		v := r.plan.view
		isOptional := v.StoresAreImplied && v.source().mode != modeRestore && v.CurrentRollback() == nil
		// The comparison with the backup is optional if an earlier run did the restore. Users may have changed many objects since then,
		// so a difference does not show a failed restore.
		isOptional = isOptional || k == Compare && !slices.Contains(r.done, Restore)
		// Retry the comparison. It is read-only, and members that have just joined can be slow.
		if k == Compare && !isOptional {
			return r.attempts[attempt{k, h.Destination}] < maxAttempts
		}
		r.skipped = append(r.skipped, k)
		return isOptional
	case k == StartBoth && !errors.Is(err, context.Canceled): // retry separately, to see which program fails
		r.skipped = append(r.skipped, k)
		return true
	case k == StartEtcd && r.failed[h.Destination] == nil: // the other members may still form a quorum
		r.failed[h.Destination] = fail.WithHint(err,
			"the member's data is intact, so a restore would not help; check the log on its host: %s",
			advice.Command("etcdha host log etcd"))
		return true
	case slices.Contains([]Kind{Join, Resume, Rejoin}, k) && !errors.Is(err, context.Canceled): // the other hosts may still join
		r.failed[h.Destination] = err
		return true
	}
	return k == StartAPIServer && r.attempts[attempt{k, h.Destination}] < maxAttempts
}

// runOnAll runs a step on all of its hosts concurrently. It fails for a host on which the same kind of step has already
// run maxAttempts times. This holds even if those runs succeeded, because they have evidently not fixed the problem.
func (r *Recovery) runOnAll(ctx context.Context, step *Step, limit time.Duration) (string, []error) {
	printed := make([]string, len(step.On))
	errs := make([]error, len(step.On))

	var running fail.Group
	for i, h := range step.On {
		key := attempt{step.Kind, h.Destination}
		r.attempts[key]++
		if r.attempts[key] > maxAttempts {
			errs[i] = r.withLogs(ctx, fmt.Errorf("giving up after %d attempts: the problem that this step should fix is still present",
				maxAttempts), step.Kind, h)
			continue
		}

		running.Go(func() { printed[i], errs[i] = r.Executor.Run(ctx, step, h, limit) })
	}
	running.Wait()
	return strings.Join(printed, ""), errs
}

// wait observes the hosts repeatedly, and calls due with each new view. The function due returns the step that is still
// being waited for. wait ends when due returns nil, or when that step's time limit has passed.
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
		err = r.Sleep(ctx, pollInterval)
		if err == nil {
			v, err = r.observe(ctx)
		}
	}
	return nil, err
}

// withLogs appends the last log lines of etcd or kube-apiserver to err, depending on the kind of step.
func (r *Recovery) withLogs(ctx context.Context, err error, k Kind, hosts ...*Host) error {
	program := "etcd"
	hint := advice.Hintf("cannot check a member's data while etcd is running: run %s on its host, and repeat the command",
		advice.Command("etcdha host stop etcd"))
	if k == AwaitAPIServer || k == StartAPIServer {
		program = "apiserver"
		hint = advice.Hintf("to see more of the log, run on its host: %s", advice.Command("etcdha host log apiserver"))
	}

	for _, h := range hosts {
		// Ignore a failure to read the log, because err is more important.
		log, _ := r.Executor.Run(ctx, &Step{Kind: k, Commands: always(etcdha("host log", "--lines=3", program))}, h, time.Minute)
		for line := range strings.Lines(log) {
			err = fmt.Errorf("%w\n  %s: %s", err, h.Name, strings.TrimSpace(line))
		}
	}

	return fail.WithHint(err, "%s", hint)
}

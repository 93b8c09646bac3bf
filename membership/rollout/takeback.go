package rollout

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership"
)

// ErrTakenBack means that a new etcd did not start, and that its learner and its files were removed.
var ErrTakenBack = errors.New("the new member was taken back")

// TakeBack cancels the change if a new learner's etcd has exited or has not received its data in time. Members that were
// added earlier stay in the cluster.
//
// executorErr is the error with which the executor e has failed. TakeBack returns the tasks that are left for the user. Its
// error is executorErr, extended with the outcome of the cancellation.
func (r *Rollout) TakeBack(ctx context.Context, e membership.Executor, executorErr error) (left []advice.Hint, _ error) {
	a := r.failed
	if a == nil || ctx.Err() != nil {
		return nil, executorErr
	}

	left, err := r.takeBack(ctx, e, a)
	if err != nil {
		return nil, errors.Join(executorErr, fmt.Errorf("cannot take the new member back: %w", err))
	}

	return left, fail.ReplaceHint(fail.As(ErrTakenBack, executorErr), "the learner is removed, and what etcdha has put on %s is set aside. "+
		"Fix the error, and repeat the command\nif etcd had no contact with the others, check the firewalls", a.host)
}

func (r *Rollout) takeBack(ctx context.Context, e membership.Executor, a *arrival) (_ []advice.Hint, err error) {
	r.Progress.Doing("take " + a.Name + " back, because its etcd did not start")

	endpoints := r.voters()
	for _, d := range r.journal.Departures { // the leaving members may be the only voters
		endpoints = append(endpoints, d.ClientURLs...)
	}
	r.seen, err = r.Observe(ctx, endpoints)
	if err != nil {
		return nil, err
	}
	if m := r.seen.MemberAt(a.PeerURLs); m == nil || !m.Learner {
		return nil, errors.New("it is not a learner")
	}

	for _, other := range r.journal.Arrivals {
		if err := other.host.inspect(ctx); err != nil {
			return nil, err
		}
	}

	// The failed member may have been replacing an old member on the same host. Remove the old member from the journal's
	// departures, so that the host keeps its own etcd unit.
	r.journal.Departures = slices.DeleteFunc(r.journal.Departures, func(d *departure) bool { return d.host == a.host })

	// Encode the journal and load it again, as a new command would after an interruption of this one.
	data, err := json.Marshal(r.journal)
	r.journal = journal{}
	r.userTasks = nil
	if err == nil {
		err = r.resume(data)
	}
	if err != nil {
		return nil, err
	}

	e.Approve = func(plan []membership.Planned) error {
		if _, err := r.Check(ctx, r.seen, plan); err != nil {
			return err
		}
		return r.Prepare(ctx)
	}

	seen, err := e.Run(ctx, r.Remove(ctx, []string{a.Address()}))
	if err != nil {
		return nil, err
	}
	return r.Finish(ctx, seen)
}

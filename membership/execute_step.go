package membership

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/membership/quorum"
)

// attempt counts the failures of a step.
type attempt struct {
	step     Step
	since    time.Time
	failures int
}

// maxFailures is how many times a step may fail before the run gives up. Errors that are known to be temporary are not counted.
const maxFailures = 3

// take executes a permitted step and waits until its effect is visible. Even after a nil error, the step may have had
// no effect, so the caller must observe the cluster and try again.
func (r *run) take(ctx context.Context, p Planned) error {
	// A nil lock means that an etcd alarm has prevented locking. The alarm may have been raised after the plan was made,
	// so check again whether the step may run without the lock.
	if r.lock == nil {
		p.NoLock = checkWithoutLock(r.last, p.Step)
		if err := r.permit(p); err != nil {
			return err
		}
	} else if r.lock.Held(changeTimeout) != nil {
		return nil
	}

	if !sameSteps([]Step{r.attempt.step}, []Step{p.Step}) {
		r.attempt = attempt{step: p.Step, since: r.Now()}
		r.Reporter.Doing(p)
	}

	if p.restart {
		if err := r.recordUpdate(ctx, p.Step); err != nil {
			return r.waitToRetry(ctx, err)
		}
		if r.lock != nil && r.lock.Held(changeTimeout) != nil { // the record may have taken long
			return nil
		}
	}

	changeErr := r.change(ctx, p.Step)
	o, seen, err := r.waitForEffect(ctx, p.Step, changeErr)
	switch {
	case err != nil:
		return errors.Join(changeErr, err)
	case seen:
		return r.finish(ctx, p, o)
	}

	return r.waitToRetry(ctx, changeErr)
}

// change sends the request for a step.
//
// Before a removal, it excludes the member from further observations. A removed member may answer for another second,
// but etcd panics if it is asked for its status during that time.
func (r *run) change(ctx context.Context, s Step) error {
	if s.Kind == quorum.Remove {
		r.removed[s.ID] = append([]string{}, r.last.endpoints[s.ID]...)
	}

	ctx, cancel := context.WithTimeout(ctx, changeTimeout)
	defer cancel()
	return r.Client.Change(ctx, r.last.leaderEndpoint(), s)
}

// waitForEffect waits until the effect of a step is visible, and reports whether it saw the effect. If changeErr is not
// nil, it does not wait. It still checks the cluster, because a failed request may have taken effect.
func (r *run) waitForEffect(ctx context.Context, s Step, changeErr error) (*Observation, bool, error) {
	for began := r.Now(); ; {
		o, err := r.observe(ctx)
		switch {
		case err != nil:
			return nil, false, err
		case o.tookEffect(s):
			return o, true, nil
		case changeErr != nil || r.Now().Sub(began) >= transientTimeout:
			if r.removed[s.ID] == nil {
				return o, false, nil
			}
			delete(r.removed, s.ID) // the member was not removed, so observe it again
			continue
		}

		r.Reporter.Waiting(s, advice.Prose("the cluster does not show the change yet"))
		if err := r.Sleep(ctx, retryInterval); err != nil {
			return nil, false, fmt.Errorf("interrupted while waiting for step %q to take effect: %w", s, err)
		}
	}
}

var errNoEffect = errors.New("etcd acknowledged the change, but the cluster does not show it")

// waitToRetry waits briefly after a step that had no effect. It returns an error if the step should not be retried.
func (r *run) waitToRetry(ctx context.Context, cause error) error {
	if cause == nil {
		cause = errNoEffect
	}

	s := r.attempt.step
	isTemporary := errors.Is(cause, ErrUnhealthy) || errors.Is(cause, ErrNotReady)
	if !isTemporary {
		r.attempt.failures++
	}
	if r.attempt.failures >= maxFailures || isTemporary && r.Now().Sub(r.attempt.since) >= transientTimeout {
		return fmt.Errorf("%s: %w", s, cause)
	}

	r.Reporter.Waiting(s, advice.Prose(cause.Error()))
	retry := retryInterval
	if errors.Is(cause, ErrUnhealthy) { // etcd returns this error for 5 seconds after each join
		retry = retryInterval / 4
	}
	if err := r.Sleep(ctx, retry); err != nil {
		return fmt.Errorf("%s: %w", s, err)
	}
	return nil
}

// finish reports a step that took effect.
func (r *run) finish(ctx context.Context, p Planned, o *Observation) error {
	r.attempt = attempt{}
	r.readmitRemoved(ctx, p.Step)
	r.reportDone(p, o)

	return r.sendEvent(ctx, newEvent(string(p.Step.Kind), p.Step, o))
}

func (r *run) sendEvent(ctx context.Context, event Event) error {
	if r.OnStep == nil {
		return nil
	}
	if err := r.OnStep(ctx, event); err != nil {
		return fmt.Errorf(`the command or action that runs at step "%s %s" failed: %w`, event.Step, event.Member.Name, err)
	}
	return nil
}

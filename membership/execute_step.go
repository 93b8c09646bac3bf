package membership

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcdha/etcdha/membership/quorum"
)

// attempt counts the failures of a step.
type attempt struct {
	step     Step
	since    time.Time
	failures int
}

// maxFailures is the number of failures without effect after which a step is given up, unless the error is known to be
// temporary.
const maxFailures = 3

// take takes a permitted step and waits until its effect is visible. If it returns nil, the step may still have had no
// effect: observe and try again.
func (r *run) take(ctx context.Context, p Planned) error {
	if r.lock == nil { // there may be a new alarm that was not observed yet
		p.NoLock = noLock(r.last, p.Step)
		if err := r.permit(p); err != nil {
			return err
		}
	} else if r.lock.Held(actTimeout) != nil {
		return nil
	}
	if !sameSteps([]Step{r.attempt.step}, []Step{p.Step}) {
		r.attempt = attempt{step: p.Step, since: r.Now()}
		r.Reporter.Doing(p)
	}
	changeErr := r.change(ctx, p.Step)
	o, seen, err := r.see(ctx, p.Step, changeErr)
	switch {
	case err != nil:
		return errors.Join(changeErr, err)
	case seen:
		return r.finish(ctx, p, o)
	}
	return r.again(ctx, changeErr)
}

// change sends the request for a step. A removed member may answer for another second, but etcd panics if it is asked for
// its status then. So a member is not asked any more from before its removal on.
func (r *run) change(ctx context.Context, s Step) error {
	if s.Kind == quorum.Remove {
		r.removed[s.ID] = append([]string{}, r.last.endpoints[s.ID]...)
	}
	ctx, cancel := context.WithTimeout(ctx, actTimeout)
	defer cancel()
	return r.Client.Change(ctx, r.last.leaderEndpoint(), s)
}

// see waits until the effect of a step is visible. If the change returned an error, it looks only once, because
// the change may have taken effect.
func (r *run) see(ctx context.Context, s Step, changeErr error) (*Observation, bool, error) {
	for began := r.Now(); ; {
		o, err := r.observe(ctx)
		switch {
		case err != nil:
			return nil, false, err
		case o.took(s):
			return o, true, nil
		case changeErr != nil || r.Now().Sub(began) >= patience:
			if r.removed[s.ID] == nil {
				return o, false, nil
			}
			delete(r.removed, s.ID) // it stays a member, and is asked again
			continue
		}
		r.Reporter.Waiting(s, "the cluster does not show the change yet")
		if err := r.Sleep(ctx, pause); err != nil {
			return nil, false, fmt.Errorf("interrupted while waiting for step %q to take effect: %w", s, err)
		}
	}
}

var errNoEffect = errors.New("etcd acknowledged the change, but the cluster does not show it")

// again waits a moment after a step without effect, or gives up.
func (r *run) again(ctx context.Context, cause error) error {
	if cause == nil {
		cause = errNoEffect
	}
	s := r.attempt.step
	passes := errors.Is(cause, ErrUnhealthy) || errors.Is(cause, ErrNotReady)
	if !passes {
		r.attempt.failures++
	}
	if r.attempt.failures >= maxFailures || passes && r.Now().Sub(r.attempt.since) >= patience {
		return fmt.Errorf("%s: %w", s, cause)
	}
	r.Reporter.Waiting(s, cause.Error())
	retry := pause
	if errors.Is(cause, ErrUnhealthy) { // as for 5 seconds after each join
		retry = pause / 4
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
	r.done(p, o)
	if p.restart {
		r.updated = &updated{p.Step, r.startTime(ctx, p.Step.ID)}
	}
	return r.tell(ctx, newEvent(string(p.Step.Kind), p.Step, o))
}

func (r *run) tell(ctx context.Context, event Event) error {
	if r.OnStep == nil {
		return nil
	}
	if err := r.OnStep(ctx, event); err != nil {
		return fmt.Errorf(`the command or action that runs at step "%s %s" failed: %w`, event.Step, event.Member.Name, err)
	}
	return nil
}

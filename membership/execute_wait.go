package membership

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/membership/quorum"
)

// joinWait tracks the wait for a new member to start and catch up.
type joinWait struct {
	planned Planned
	since   time.Time
}

// waitForJoin waits briefly for a new member to start and catch up. The first call sends [EventStart] if the member is
// not running.
func (r *run) waitForJoin(ctx context.Context, p Planned) error {
	m := r.last.member(p.Step.ID)
	if r.joinWait == nil || r.joinWait.planned.Step.ID != p.Step.ID {
		r.Reporter.Doing(p)
		began := r.Now()
		if m != nil && m.Status == nil {
			if err := r.sendEvent(ctx, newEvent(EventStart, p.Step, r.last)); err != nil {
				return err
			}
		}

		// Start the timeout for the member to join only now, because the OnStep callback may have taken a long time.
		r.joinWait = &joinWait{p, r.Now()}

		// The member may have caught up while it was being started, so observe again without sleeping.
		if r.StartsOwnMember || r.Now().Sub(began) >= retryInterval {
			return nil
		}
	}

	if r.Now().Sub(r.joinWait.since) >= r.Wait {
		return r.giveUp(ctx, p.Step)
	}

	why := r.last.whyUnhealthy(m)
	hasFailed := m != nil && m.Started() && m.Err != nil
	if hasFailed && !errors.Is(m.Err, etcdclient.ErrSearching) {
		why = timer.Reason("its etcd does not serve yet", m.Err, r.Now().Sub(r.joinWait.since))
	}
	r.Reporter.Waiting(p.Step, advice.Prose(why))

	if err := r.Sleep(ctx, retryInterval); err != nil {
		return fmt.Errorf("wait for %s: %w", p.Step.Name, err)
	}
	return nil
}

// endJoinWait stops waiting for a new member, unless the first remaining step still waits for that member. If the member
// has caught up, endJoinWait reports the waiting step as done.
func (r *run) endJoinWait(remaining []Step) {
	h := r.joinWait
	if h == nil {
		return
	}
	if len(remaining) > 0 && remaining[0].Kind == quorum.Heal && remaining[0].ID == h.planned.Step.ID {
		return
	}

	r.joinWait = nil
	if r.last.isHealthy(h.planned.Step.ID) {
		r.reportDone(h.planned, r.last)
	}
}

// reportDone reports a completed step, and drops it from the reported plan.
func (r *run) reportDone(p Planned, o *Observation) {
	r.notes = nil
	r.Reporter.Done(p, o)
	if len(r.reported) > 0 {
		r.reported = r.reported[1:]
	}
}

// whyUnhealthy returns the reason why m is not healthy yet.
func (o *Observation) whyUnhealthy(m *Member) string {
	switch {
	case m == nil:
		return "it is not in the member list"
	case !m.Started() && len(o.Foreign) > 0:
		f := o.Foreign[0]
		return fmt.Sprintf("its etcd has not been started in this cluster yet; %s belongs to another cluster, %x", f.Endpoint, f.ClusterID)
	case !m.Started():
		return "its etcd has not been started yet"
	case m.Learner && errors.Is(m.Err, etcdclient.ErrSearching):
		return "its etcd is running and waiting for data from the leader"
	case m.Err != nil:
		return m.Err.Error()
	case !m.CaughtUp && o.Lag(m) >= lagResolution:
		return fmt.Sprintf("it is about %d entries behind the leader", roundDown(o.Lag(m)))
	}
	return "it has not caught up yet"
}

// roundDown rounds n down to one significant digit. With exact numbers, the waiting message would change every second,
// and bury the instructions for the operator.
func roundDown(n uint64) uint64 {
	unit := uint64(1)
	for n/unit >= 10 {
		unit *= 10
	}
	return n / unit * unit
}

// giveUp stops waiting for a new member that has not joined in time. For some goals, it also removes that member if it
// never started. giveUp observes the cluster again before each removal attempt, because the member may have started or
// caught up in the meantime.
func (r *run) giveUp(ctx context.Context, waited Step) error {
	g, _ := r.goal.(goal)
	timeoutErr := r.joinTimeoutError(waited)
	var removal Step

	for {
		err := r.ensureLock(ctx, waited)
		if err == nil {
			_, err = r.observe(ctx)
		}
		if err != nil {
			return errors.Join(timeoutErr, err)
		}

		if removal.ID != 0 && r.last.tookEffect(removal) {
			return fmt.Errorf("%w; the new member has therefore been removed", timeoutErr)
		}
		if r.last.isHealthy(waited.ID) {
			return nil
		}

		s, found := g.giveUp(r.last)
		if !found {
			return fail.WithHint(r.joinTimeoutError(waited), "%s", r.last.joinTimeoutHint(waited))
		}

		removal = s
		if err := r.revert(ctx, s); err != nil {
			return errors.Join(timeoutErr, err)
		}
	}
}

func (r *run) joinTimeoutError(waited Step) error {
	return fmt.Errorf("stopped waiting for %s after %s: %s", waited.Name, r.Wait, r.last.whyUnhealthy(r.last.member(waited.ID)))
}

func (o *Observation) joinTimeoutHint(waited Step) string {
	if m := o.member(waited.ID); m != nil && !m.Learner {
		return "to rebuild the member from scratch, stop its etcd and repeat the command"
	}
	return "the member stays a learner, which does not vote. Repeat the command to continue"
}

// revert makes one attempt to take step s, which undoes an earlier step.
func (r *run) revert(ctx context.Context, s Step) error {
	p := evaluateStep(r.last, s)
	if err := r.permit(p); err != nil {
		return err
	}
	return r.take(ctx, p)
}

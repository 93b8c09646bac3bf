package membership

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/membership/quorum"
)

// RestartOptions configure the restart of a member.
type RestartOptions struct {
	Client  Client
	Observe ObserveOptions
	Who     string // holder of the lock
	Member  quorum.ID
	// Wait limits the time until the member is healthy again.
	Wait time.Duration
	// Change makes the etcd of the member restart, for example by a change of its manifest. Undo takes that back.
	Change, Undo func() error
	// Process returns the id of the process of the member, or 0 if none runs.
	Process func() int
	// Waiting is called every second with the reason for waiting, for people.
	Waiting func(why string)
}

// ErrTakenBack means that a member did not become healthy after a change, which was undone.
var ErrTakenBack = errors.New("the change was rolled back")

// Restart lets a member restart while the others serve, and waits until it is healthy again. If that takes too long, it undoes the
// change, and waits again; the error is then an [ErrTakenBack]. When ctx ends, the change stays.
//
// It returns an unsafe error ([fail.ErrUnsafe]) if the cluster cannot do without the member; see [CheckRestart].
func Restart(ctx context.Context, o RestartOptions) error {
	r := &restart{options: o}
	r.run = newRun(o.Client, o.Observe, o.Who, r)
	defer r.unlock(ctx)
	if err := r.allow(ctx); err != nil {
		return err
	}
	before := o.Process()
	if err := o.Change(); err != nil {
		return err
	}
	err := r.back(ctx, before)
	if err == nil || ctx.Err() != nil {
		return err
	}
	ended := o.Process()
	if ended == before { // it has never restarted, and need not do so now
		ended = 0
	}
	if undone := o.Undo(); undone != nil {
		return errors.Join(err, undone)
	}
	if again := r.back(ctx, ended); again != nil {
		return fail.As(ErrTakenBack, fmt.Errorf("%w; the change was rolled back, but %w", err, again))
	}
	return fail.As(ErrTakenBack, fmt.Errorf("%w; the change was rolled back, and the member is healthy again", err))
}

// restart is one call of Restart. It is the [Reporter] of its own run, to report what it waits for.
type restart struct {
	*run
	silent
	options RestartOptions
}

func (r *restart) Waiting(_ Step, why string) { r.options.Waiting(why) }

// newRun returns a run without a goal, which observes the cluster and takes the lock.
func newRun(client Client, o ObserveOptions, who string, reporter Reporter) *run {
	if o.Sleep == nil {
		o.Sleep = timer.Sleep
	}
	return &run{Executor: Executor{Client: client, Endpoints: o.Endpoints, Zones: o.Zones, Who: who, Reporter: reporter, Now: o.Now, Sleep: o.Sleep}}
}

// allow takes the lock, and checks the cluster under it, so that no other member stops from here on.
func (r *restart) allow(ctx context.Context) error {
	for {
		locked := r.lock != nil && r.lock.Held(actTimeout) == nil
		o, err := r.observe(ctx)
		if err == nil {
			_, err = CheckRestart(o, r.options.Member)
		}
		if err != nil || locked {
			return err
		}
		if err := r.ensureLock(ctx, Step{}); err != nil {
			return err
		}
	}
}

// back waits until the member is healthy, and its process is a new one.
func (r *restart) back(ctx context.Context, ended int) error {
	label := r.last.Label(r.options.Member)
	for began := r.Now(); ; {
		why := "its etcd has not restarted yet"
		if process := r.options.Process(); process != 0 && process != ended {
			o, err := r.observe(ctx)
			if err == nil && o.able(r.options.Member) {
				return nil
			}
			if why = fmt.Sprint(err); err == nil {
				why = o.missing(o.member(r.options.Member))
			}
		}
		if r.Now().Sub(began) >= r.options.Wait {
			return fmt.Errorf("%s is not healthy after %s: %s", label, r.options.Wait, why)
		}
		r.options.Waiting(why)
		if err := r.Sleep(ctx, pause); err != nil {
			return fmt.Errorf("wait for %s: %w", label, err)
		}
	}
}

// errNoLeader is the error of whatever stops a member for a while.
var errNoLeader = fail.WithHint(fail.Unsafef("no leader is responding, so it is not safe to take a member out of service"),
	"see the state of each member: etcdha member status")

// CheckRestart returns an unsafe error unless a member is healthy, and the cluster can do without it for a while. The warning is "", or
// says that nothing is served meanwhile.
func CheckRestart(o *Observation, id quorum.ID) (warning string, err error) {
	m := o.member(id)
	switch {
	case o.Leader == 0:
		return "", errNoLeader
	case len(o.Alarms) > 0:
		return "", fail.WithHint(fail.Unsafef("cannot take the cluster lock while an etcd alarm is active"), "etcdha alarm list")
	case m == nil || !o.able(id):
		return "", fail.WithHint(fail.Unsafef("%s is not healthy: %s", o.Label(id), o.missing(m)), "etcdha member status")
	}
	return o.spare(m, "restarts")
}

// spare returns an error if the cluster cannot do without a member while that does something, such as "restarts". The warning is "", or
// says that nothing is served meanwhile.
func (o *Observation) spare(m *Member, does string) (warning string, err error) {
	state := o.State()
	left := state.Lose(m.ID).Count()
	for _, other := range state.Members {
		if other.ID != m.ID && !other.Able() && !o.Alarmed(NoSpace) {
			return "", fail.WithHint(fail.Unsafef("%s is not healthy, so it is not safe to take %s out of service", o.Label(other.ID),
				m.Label()),
				"find the cause: etcdha member status")
		}
	}
	switch {
	case left.Tolerates() >= 0:
		return "", nil
	case left.Voters == 1:
		return fmt.Sprintf("%s is the only voter: etcd will be unavailable while it %s", m.Label(), does), nil
	case o.Alarmed(NoSpace):
		return fmt.Sprintf("without %s there is no quorum: etcd will be unavailable while that member %s. A NOSPACE alarm is already "+
			"blocking writes",
			m.Label(), does), nil
	}
	return "", fail.WithHint(fail.Unsafef("the cluster would lose quorum without %s. The cluster's state would be: %s", m.Label(), left),
		"add a voter first: etcdha member add HOST --ssh")
}

package membership

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/membership/quorum"
)

// RestartOptions configure the restart of a member.
type RestartOptions struct {
	Client  Client
	Observe ObserveOptions
	Who     string // name of the lock holder, shown to other operators
	Member  quorum.ID

	// Wait limits the time until the member is healthy again.
	Wait time.Duration

	// Change restarts the member's etcd, for example by editing its manifest. Undo reverts the change.
	Change, Undo func() error

	// Process returns the member's process id, or 0 if the member is not running. The field may be left nil if the Change
	// and Undo callbacks return only after the old process has ended. With a nil Process, Restart calls Undo even after
	// Change has returned an error.
	Process func() int

	// Waiting is called every second with the reason for waiting, to show to the user.
	Waiting func(why string)

	// InTurn marks this restart as part of a rolling restart of all members. This relaxes two checks. The restart proceeds
	// during a NOSPACE alarm, although the alarm prevents taking the lock. The restart also proceeds in a cluster with two
	// voters, although that cluster is briefly unavailable.
	InTurn bool

	// Resumes continues an interrupted restart, without taking the lock or checking the cluster. If it is set, Change
	// must not stop a member that is serving.
	Resumes bool

	// Settings are the flags that the member will start with, or nil if its flags do not change.
	Settings []string

	// ChangesSettings means that the restart changes the member's settings. It is recorded in the lock, so that other
	// etcdha processes expect the members' settings to differ for a while.
	ChangesSettings bool

	// Verify, if not nil, is called once the member is healthy after Change. If it returns an error, the change is undone.
	Verify func() error
}

// ErrTakenBack means that a change was undone because the member did not become healthy.
var ErrTakenBack = errors.New("the change was rolled back")

// Restart restarts a member while the others keep serving, and waits until the member is healthy again. A leader first
// hands over its leadership. If the restart takes too long, Restart undoes the change, waits again, and returns
// [ErrTakenBack]. If ctx ends, the change is not undone.
//
// It returns an unsafe error ([fail.ErrUnsafe]) if the cluster cannot do without the member; see [RestartOptions.Check].
func Restart(ctx context.Context, o RestartOptions) error {
	r := &restart{options: o}
	r.run = newRun(o.Client, o.Observe, o.Who, r)
	r.cluster = o.Observe.ClusterID
	defer r.unlock(ctx)

	if !o.Resumes {
		if err := r.prepareStop(ctx); err != nil {
			return err
		}
	}

	before := r.process()
	err := o.Change()
	if err != nil && o.Process != nil {
		return err
	}
	if err == nil {
		err = r.verify(ctx, before)
	}
	if err == nil || ctx.Err() != nil {
		return err
	}

	return r.undo(ctx, before, err)
}

// verify waits until the restarted member is healthy, and checks the result. An error means that the change has to be undone.
func (r *restart) verify(ctx context.Context, before int) error {
	if err := r.waitHealthy(ctx, before); err != nil || r.options.Verify == nil {
		return err
	}

	if found := r.last.rejoinProblems(r.last.member(r.options.Member), nil); len(found) > 0 && len(r.last.Listed()) > 1 {
		return errors.New(found[0].Text)
	}

	return r.options.Verify()
}

// undo reverts the change, which restarts the member again. There is one exception: if the changed member is healthy but
// another member is not, undo leaves the change in place and returns an error.
func (r *restart) undo(ctx context.Context, before int, cause error) error {
	seen, err := Observe(ctx, r.Client, ObserveOptions{Endpoints: r.endpoints(), ClusterID: r.cluster, Now: r.Now, Sleep: r.Sleep})
	if err == nil && seen.isHealthy(r.options.Member) {
		if err := seen.checkOthers(seen.member(r.options.Member)); err != nil {
			return errors.Join(cause, fmt.Errorf("the change stays: %w", err))
		}
	}

	oldPID := r.process()
	if oldPID == before { // the original process still runs, so do not wait for a new process
		oldPID = 0
	}

	if undoErr := r.options.Undo(); undoErr != nil {
		return errors.Join(cause, undoErr)
	}

	if waitErr := r.waitHealthy(ctx, oldPID); waitErr != nil {
		return fail.As(ErrTakenBack, errors.Join(cause, fmt.Errorf("the change was rolled back, but %w", waitErr)))
	}
	return fail.As(ErrTakenBack, errors.Join(cause, errors.New("the change was rolled back, and the member is healthy again")))
}

func (r *restart) process() int {
	if r.options.Process == nil {
		return 0
	}
	return r.options.Process()
}

// restart holds the state of one call to Restart. It implements [Reporter], to pass on the reasons for waiting.
type restart struct {
	*run
	nopReporter
	options RestartOptions
}

func (r *restart) Waiting(_ Step, why advice.Hint) { r.options.Waiting(why.Text) }

// newRun returns a run without a goal, for callers that need its methods to observe and lock the cluster.
func newRun(client Client, o ObserveOptions, who string, reporter Reporter) *run {
	if o.Sleep == nil {
		o.Sleep = timer.Sleep
	}

	return &run{Executor: Executor{
		Client:    client,
		Endpoints: o.Endpoints,
		Zones:     o.Zones,
		Who:       who,
		Reporter:  reporter,
		Now:       o.Now,
		Sleep:     o.Sleep,
	}}
}

// prepareStop takes the lock, checks that the member may stop, and moves the leadership away from it. The check runs
// under the lock, so that no other operator stops a member afterward.
func (r *restart) prepareStop(ctx context.Context) error {
	for {
		locked := r.lock != nil && r.lock.Held(changeTimeout) == nil
		o, err := r.observe(ctx)
		if err == nil {
			_, err = r.options.Check(o)
		}

		switch {
		case err != nil:
		case !locked && len(o.Alarms) == 0:
			err = r.ensureLock(ctx, Step{})
		case o.Leader == r.options.Member && o.healthiest(anyMember) != nil:
			p := evaluateStep(o, o.step(quorum.MoveLeader, o.healthiest(anyMember)))
			if err = r.permit(p); err == nil {
				r.options.Waiting(p.Step.Name + " becomes the leader first")
				err = r.take(ctx, p)
			}
		default:
			r.announce(ctx, intent{Stops: r.options.Member, Settings: r.options.ChangesSettings, Until: r.Now().Add(r.options.Wait)})
			return nil
		}
		if err != nil {
			return err
		}
	}
}

// clearCaches makes the next observation read the member's settings and test its peer port again.
func (r *restart) clearCaches() {
	r.forgetSettings()
	if r.last != nil && r.last.member(r.options.Member) != nil {
		r.last.member(r.options.Member).peer = peerPort{}
	}
}

// waitHealthy waits until the member is healthy and runs in a new process.
func (r *restart) waitHealthy(ctx context.Context, oldPID int) error {
	for began := r.Now(); ; {
		why := "its etcd has not restarted yet"
		label := cmp.Or(r.last, new(Observation)).Label(r.options.Member)

		if process := r.process(); r.options.Process == nil || process != 0 && process != oldPID {
			r.clearCaches()
			o, err := r.observe(ctx)
			if err == nil && o.isHealthy(r.options.Member) {
				return nil
			}

			why = fmt.Sprint(err)
			if err == nil {
				why = o.whyUnhealthy(o.member(r.options.Member))
			}
		}

		if r.Now().Sub(began) >= r.options.Wait {
			return fmt.Errorf("%s is not healthy after %s: %s", label, r.options.Wait, why)
		}

		r.options.Waiting(timer.Reason(label+" is not healthy again yet", why, r.Now().Sub(began)))
		if err := r.Sleep(ctx, retryInterval); err != nil {
			return fmt.Errorf("wait for %s: %w", label, err)
		}
	}
}

// errNoLeader is returned when a member cannot be taken out of service because no leader answers.
var errNoLeader = fail.WithHint(fail.Unsafef("no leader is responding, so it is not safe to take a member out of service"),
	"see the state of each member: %s", advice.MemberStatus)

// CheckRestart is [RestartOptions.Check] for a member that restarts alone, with the same settings.
func CheckRestart(o *Observation, id quorum.ID) (warning string, err error) {
	return RestartOptions{Member: id}.Check(o)
}

// Check returns an unsafe error unless the restart is safe. The member must be healthy and able to rejoin, and the
// cluster must tolerate its absence. A non-empty warning says that etcd will be unavailable during the restart.
func (r RestartOptions) Check(o *Observation) (warning string, err error) {
	m := o.member(r.Member)
	switch {
	case o.Leader == 0:
		return "", errNoLeader
	case o.Alarmed(Corrupt), len(o.Alarms) > 0 && !r.InTurn:
		return "", fail.WithHint(fail.Unsafef("cannot take the cluster lock while an etcd alarm is active"), "%s", listAlarms)
	case m == nil || !o.isHealthy(m.ID):
		return "", fail.WithHint(fail.Unsafef("%s is not healthy: %s", o.Label(r.Member), o.whyUnhealthy(m)), "%s", advice.MemberStatus)
	}

	if err := o.checkOthers(m); err != nil {
		return "", err
	}
	if err := o.checkRejoin(m, r.Settings); err != nil {
		return "", err
	}

	if left := o.State().Lose(m.ID).Count(); r.InTurn && left.Tolerates() < 0 {
		return fmt.Sprintf("with %s, etcd and the API will pause during each restart", english.Plural(left.Voters, "voter", "")), nil
	}
	return o.checkOutage(m, "restarts")
}

// checkRejoin returns an unsafe error if m would not rejoin after a restart with the given flags. It also checks the
// other members' peer certificates, because m has to reconnect to them.
func (o *Observation) checkRejoin(m *Member, next []string) error {
	others := slices.DeleteFunc(findRejoinProblems(o), func(f Finding) bool { return f.Code != finding.PeerCertificateInvalid })
	found := append(o.rejoinProblems(m, next), others...)
	if len(found) == 0 || len(o.Listed()) == 1 {
		return nil
	}
	return fail.WithHint(fail.Unsafef("it is not safe to restart %s: %s", m.Label(), found[0].Text), "%s", found[0].Remedy)
}

func (o *Observation) checkOthers(m *Member) error {
	for _, other := range o.State().Members {
		if other.ID != m.ID && !other.Able() {
			return fail.WithHint(fail.Unsafef("%s is not healthy, so it is not safe to take %s out of service", o.Label(other.ID), m.Label()),
				"find the cause: %s", advice.MemberStatus)
		}
	}
	return nil
}

// checkOutage returns an error if the cluster cannot tolerate m being out of service. The action, such as "restarts",
// is used in messages. A non-empty warning says that etcd will be unavailable in the meantime.
func (o *Observation) checkOutage(m *Member, action string) (warning string, err error) {
	if err := o.checkOthers(m); err != nil && !o.Alarmed(NoSpace) {
		return "", err
	}

	left := o.State().Lose(m.ID).Count()
	switch {
	case left.Tolerates() >= 0:
		return "", nil
	case left.Voters == 1:
		return fmt.Sprintf("%s is the only voter: etcd will be unavailable while it %s", m.Label(), action), nil
	case o.Alarmed(NoSpace):
		return fmt.Sprintf(
			"without %s there is no quorum: etcd will be unavailable while that member %s. A NOSPACE alarm is already blocking writes",
			m.Label(), action), nil
	}
	return "", fail.WithHint(fail.Unsafef("the cluster would lose quorum without %s. The cluster's state would be: %s", m.Label(), left),
		"%s", advice.Lines(advice.Prose("the cluster needs one more voter"), o.AddVoterRemedy()))
}

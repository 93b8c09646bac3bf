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

const (
	// DefaultWait is how long a new member may take to start and to catch up.
	DefaultWait = 10 * time.Minute
	// actTimeout limits one change. The lock has to be valid for longer.
	actTimeout = AnswerTimeout
	// patience is the time limit for conditions that end by themselves: an election, and the 5 seconds after which etcd
	// counts on a new connection between members. It is several times as long.
	patience = 30 * time.Second
	// doubtTime is several election timeouts of etcd, which are a second by default.
	doubtTime = 5 * time.Second
	// pause is the time between two observations.
	pause = time.Second
)

// Executor takes the steps to a goal, one at a time. It observes the cluster and plans again before each step, so
// that it never acts on an old state. It may be interrupted at any point: the same call continues from there.
type Executor struct {
	Client    Client
	Endpoints []string
	Zones     map[string]string // by name of member
	Who       string            // name of the operator, for other operators
	// Wait limits the wait for each new member, and for each kube-apiserver that still uses a member to be
	// removed. Default: DefaultWait.
	Wait time.Duration
	// ForceUnsafe is the reason for taking steps that are refused; "" means that they are not taken.
	ForceUnsafe string
	// PromotesOnOldEtcd allows a promotion that etcd 3.5.1 to 3.5.19 forget in an upgrade to 3.6. Without one, a lost voter stays lost.
	PromotesOnOldEtcd bool
	// StartsOwnMember lets OnStep start a member that is already added without the lock, whose holder may be waiting for just that.
	StartsOwnMember bool
	// Backup is called once, after the approval and before the first step. It may take long, so no lock is
	// held during the call. May be nil.
	Backup func(context.Context) error
	// OnStep is called with each step that took effect, and when an etcd has to be
	// started. Its error ends the run. May be nil.
	OnStep func(context.Context, Event) error
	// Approve is called once with the whole plan. It is called again if the plan changes and removes a member that it
	// did not remove before. Its error ends the run. May be nil.
	Approve func([]Planned) error
	// Apiservers are told to stop using a member before it is removed, and the executor waits for them. May be
	// nil.
	Apiservers Apiservers
	Reporter   Reporter // may be nil
	Now        func() time.Time
	Sleep      func(context.Context, time.Duration) error // default: a timer
}

// Reporter gets the progress of a run, for people.
type Reporter interface {
	// Observed is called with the first plan, and when the plan has changed in another way than by its first step
	// being done. It is not called if the goal is reached from the start; see [Notes].
	Observed(o *Observation, plan []Planned)
	// Doing is called before a step. Its warnings say whether the step is forced, and whether
	// kube-apiservers could not be told.
	Doing(p Planned)
	// Waiting is called before each new observation with the reason for waiting. Observations are a second apart, plus the
	// time for members that do not answer. If why has several lines, those after the first say what somebody
	// has to do.
	Waiting(s Step, why string)
	// Done is called after a step, with the observation that shows its effect.
	Done(p Planned, o *Observation)
}

type silent struct{}

func (silent) Observed(*Observation, []Planned) {}
func (silent) Doing(Planned)                    {}
func (silent) Waiting(Step, string)             {}
func (silent) Done(Planned, *Observation)       {}

// Run takes the remaining steps to the goal. It returns the last observation, also together with an error.
//
// For a refused step, Run returns an unsafe error that wraps a [*quorum.Refusal] or a [*Hazard]. If a new member does not
// join in time, or kube-apiservers still use a member ([*StillUsed]), the error is an ordinary one. For an [Add] goal, a new member
// that never started is removed again.
func (e *Executor) Run(ctx context.Context, goal Goal) (*Observation, error) {
	r := &run{Executor: *e, goal: goal, approved: make(map[quorum.ID]bool), removed: make(map[quorum.ID][]string), departure: departure{marked: make(map[quorum.ID]Listed)}}
	if r.Wait == 0 {
		r.Wait = DefaultWait
	}
	if r.Reporter == nil {
		r.Reporter = silent{}
	}
	if r.Sleep == nil {
		r.Sleep = timer.Sleep
	}
	defer r.unlock(ctx)
	plan, err := r.plan(ctx)
	if err == nil && len(plan) > 0 {
		err = r.prepare(ctx, plan)
	}
	for err == nil && len(plan) > 0 {
		if r.StartsOwnMember && r.lock == nil && plan[0].Step.Kind == quorum.Heal {
			if err = r.heal(ctx, plan[0]); err == nil {
				plan, err = r.plan(ctx)
			}
		} else if err = r.ensureLock(ctx, plan[0].Step); err == nil {
			r.announceStep(ctx, plan[0].Step)
			plan, err = r.advance(ctx)
		}
	}
	if readmitErr := r.readmitAll(ctx); readmitErr != nil {
		err = errors.Join(err, readmitErr)
	}
	return r.last, err
}

// run is one call of Run.
type run struct {
	Executor
	goal     Goal
	last     *Observation
	told     []Step // the rest of the plan that the reporter knows
	changed  bool   // the plan differs from the expected one
	approved map[quorum.ID]bool
	notes    []string // on the goal, shown until the first step is done
	lock     Lock     // nil if an alarm makes it impossible
	healing  *healing
	attempt  attempt
	refused  attempt                // since when the first step is refused
	cluster  uint64                 // id of the cluster that was observed first, or 0
	removed  map[quorum.ID][]string // see [ObserveOptions]
	verdict  *verdict               // of the last comparison under a CORRUPT alarm
	updated  *updated               // nil: no member has to be restarted before the next step

	announced attempt // the step that the lock announces
	departure departure
}

// prepare asks for approval and takes the backup. It holds no lock, because people take their time to answer. It refuses
// a plan with any unsafe step, which would leave the cluster half changed. An alarm refuses only the first
// step: the steps before the others need no lock, and may end the alarm.
func (r *run) prepare(ctx context.Context, plan []Planned) error {
	for i, p := range plan {
		if i > 0 {
			p.NoLock = nil
		}
		if err := r.permit(p); err != nil {
			return err
		}
	}
	if err := r.approve(plan); err != nil {
		return err
	}
	if r.Backup == nil {
		return nil
	}
	if err := r.Backup(ctx); err != nil {
		return fmt.Errorf("cannot take a backup before the first step: %w", err)
	}
	return nil
}

// advance takes the first remaining step, or waits a moment for a condition of that step. It observes the cluster under the
// lock, so that nobody else acts between the observation and the step. It returns the plan, which is empty when
// the goal is reached.
func (r *run) advance(ctx context.Context) ([]Planned, error) {
	plan, err := r.plan(ctx)
	if err != nil || len(plan) == 0 {
		return nil, err
	}
	p := plan[0]
	if !sameSteps([]Step{r.refused.step}, []Step{p.Step}) {
		r.refused = attempt{}
	}
	if p.Step.Kind == quorum.Heal {
		return plan, r.heal(ctx, p)
	}
	if refusal := p.Refused(); refusal == nil {
		r.refused = attempt{}
	} else if !r.stands(p.Step) {
		r.Reporter.Waiting(p.Step, refusal.Error())
		return plan, r.Sleep(ctx, pause)
	}
	if err := r.permit(p); err != nil {
		return plan, err
	}
	for _, p := range plan {
		if p.Destructive() && !r.approved[p.Step.ID] {
			return plan, r.approve(plan) // then observe again
		}
	}
	if r.changed && p.Destructive() {
		// A member may fail to answer for a moment. So if the plan has changed, wait and
		// confirm it before removing a member.
		return plan, r.Sleep(ctx, pause)
	}
	if ready, err := r.withdrawn(ctx, plan); err != nil || !ready {
		return plan, err
	}
	if warning := r.departure.warning; warning != "" {
		p.Warnings = append(p.Warnings, warning)
	}
	return plan, r.take(ctx, p)
}

// stands reports whether a step has been unsafe for a while. Right after another step, members may not follow the
// new leader yet. Force applies only to reasons that last.
func (r *run) stands(s Step) bool {
	if r.refused.since.IsZero() {
		r.refused = attempt{step: s, since: r.Now()}
	}
	return r.Now().Sub(r.refused.since) >= doubtTime
}

// permit returns an unsafe error for a refused step, unless it is forced.
func (r *run) permit(p Planned) error {
	err := p.Refused()
	if err == nil || r.ForceUnsafe != "" {
		return nil
	}
	return withRemedy(fail.As(fail.ErrUnsafe, err), p)
}

// approve asks for approval of the plan, and records the members that it removes.
func (r *run) approve(plan []Planned) error {
	if r.Approve != nil {
		if err := r.Approve(plan); err != nil {
			return err
		}
	}
	for _, p := range plan {
		if p.Destructive() {
			r.approved[p.Step.ID] = true
		}
	}
	return nil
}

// plan observes the cluster and returns the remaining steps.
func (r *run) plan(ctx context.Context) ([]Planned, error) {
	o, err := r.observe(ctx)
	if err != nil {
		return nil, err
	}
	if r.notes == nil {
		r.notes = Notes(r.goal, o)
	}
	if g, ok := r.goal.(goal); ok {
		if r.goal, err = g.settled(o); err != nil {
			return nil, err
		}
	}
	o.nextLeader = nextLeaderIn(r.told)
	steps, err := r.goal.Steps(o)
	if err != nil {
		return nil, err
	}
	if len(steps) == 0 && !o.HasQuorum {
		return nil, lostQuorum(o)
	}
	plan := MakePlan(o, steps)
	r.awaitRestart(ctx, plan)
	if isFirst := r.told == nil; isFirst {
		r.notes = append(r.notes, o.comebackWarnings(plan)...)
	}
	r.annotate(plan)
	r.endHealing(steps)
	r.changed = !sameSteps(steps, r.told)
	if len(plan) > 0 && r.changed {
		r.Reporter.Observed(o, plan)
	}
	r.told = steps
	return plan, nil
}

// nextLeaderIn returns the peer URLs of the member to which the steps first move the leader, or nil.
func nextLeaderIn(steps []Step) []string {
	for _, s := range steps {
		if s.Kind == quorum.MoveLeader {
			return s.PeerURLs
		}
	}
	return nil
}

// annotate adds to the plan what only the run knows: notes on the goal, the members to keep, and
// which steps are forced.
func (r *run) annotate(plan []Planned) {
	g, _ := r.goal.(goal)
	for i := range plan {
		p := &plan[i]
		p.keeps = g.keeps
		if i == 0 {
			p.Warnings = append(p.Warnings, r.notes...)
		}
		if r.PromotesOnOldEtcd && p.Step.Kind == quorum.Promote && r.last.has((*Member).forgetsPromotions) {
			p.Warnings = append(p.Warnings,
				"with this etcd version, the promoted member can become a learner again after an upgrade to 3.6. Upgrade to "+
					ReleaseBefore36+" or later before upgrading to 3.6")
		}
		if err := p.Refused(); err != nil && r.ForceUnsafe != "" {
			p.Warnings = append(p.Warnings, fmt.Sprintf("UNSAFE, and forced (%s): %v", r.ForceUnsafe, err))
		}
	}
}

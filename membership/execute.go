package membership

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/membership/quorum"
)

const (
	// DefaultWait is how long a new member may take to start and to catch up.
	DefaultWait = 10 * time.Minute

	// changeTimeout limits one change request. The lock must be valid for longer than this when the request is sent.
	changeTimeout = AnswerTimeout

	// transientTimeout limits the wait for conditions that end by themselves, and is several times as long as they
	// usually last. Examples are an election, and the 5 seconds before etcd considers a new peer connection healthy.
	transientTimeout = 30 * time.Second

	// settleTime is how long the cluster gets to settle before a refused step is considered unsafe. It spans several of
	// etcd's election timeouts, which default to one second.
	settleTime = 5 * time.Second

	// retryInterval is the time between two observations.
	retryInterval = time.Second
)

// Executor takes the steps to a goal, one at a time. It observes the cluster and plans again before each step, so that
// it never acts on stale state. It may be interrupted at any point, and repeating the call resumes the work.
type Executor struct {
	Client    Client
	Endpoints []string
	Zones     map[string]string // zone of each member, by member name
	Who       string            // name of the operator, shown to other operators

	// Wait limits the wait for each new member, and for each kube-apiserver that still uses a member to be
	// removed. Default: DefaultWait.
	Wait time.Duration

	// ForceUnsafe is the operator's reason for forcing unsafe steps. If it is empty, unsafe steps are refused.
	ForceUnsafe string

	// PromotesOnOldEtcd allows promotions on etcd 3.5.1 to 3.5.19, although these versions can forget a promotion in an
	// upgrade to 3.6. Without a promotion, a lost voter cannot be replaced.
	PromotesOnOldEtcd bool

	// If StartsOwnMember is set, the executor does not take the lock when the next action is only to call OnStep to start
	// a member that was already added. Another process may hold the lock while it waits for that very member to start.
	StartsOwnMember bool

	// Backup, if not nil, is called once, after the approval and before the first step. No lock is held during the
	// call, because a backup can take a long time.
	Backup func(context.Context) error

	// OnStep, if not nil, is called after each step that took effect, and when an etcd has to be started. If it returns
	// an error, the run stops.
	OnStep func(context.Context, Event) error

	// Approve, if not nil, is called once with the whole plan. It is called again if the plan changes to remove another
	// member. If it returns an error, the run stops.
	Approve func([]Planned) error

	// Apiservers, if not nil, are asked to stop using a member before the member is removed. The executor waits for
	// their confirmation.
	Apiservers Apiservers

	Reporter Reporter // may be nil
	Now      func() time.Time
	Sleep    func(context.Context, time.Duration) error // defaults to a real timer
}

// A Reporter shows the progress of a run to the user.
type Reporter interface {
	// Observed is called with the first plan, and again whenever the plan changes unexpectedly. It is not called if the
	// goal is reached from the start; see [Notes].
	Observed(o *Observation, plan []Planned)

	// Doing is called before a step. If the step is forced, or the kube-apiservers could not be notified, p.Warnings says so.
	Doing(p Planned)

	// Waiting is called with the reason for a wait, before each new observation. Observations are one second apart, or
	// more if members do not answer. Any lines after the first line of the reason are commands for the operator.
	Waiting(s Step, why advice.Hint)

	// Done is called after a step, with the observation that shows its effect.
	Done(p Planned, o *Observation)
}

type nopReporter struct{}

func (nopReporter) Observed(*Observation, []Planned) {}
func (nopReporter) Doing(Planned)                    {}
func (nopReporter) Waiting(Step, advice.Hint)        {}
func (nopReporter) Done(Planned, *Observation)       {}

// Run takes the remaining steps to the goal. It returns the last observation, even if it also returns an error.
//
// For a refused step, Run returns an unsafe error that wraps a [*quorum.Refusal] or a [*Hazard]. It returns an ordinary
// error if a new member does not join in time, or if kube-apiservers still use a member ([*StillUsed]). For an [Add]
// goal, it removes a new member that never started.
func (e *Executor) Run(ctx context.Context, goal Goal) (*Observation, error) {
	r := &run{
		Executor:   *e,
		goal:       goal,
		approved:   make(map[quorum.ID]bool),
		removed:    make(map[quorum.ID][]string),
		withdrawal: withdrawal{marked: make(map[quorum.ID]Listed)},
	}

	if r.Wait == 0 {
		r.Wait = DefaultWait
	}
	if r.Reporter == nil {
		r.Reporter = nopReporter{}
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
			if err = r.waitForJoin(ctx, plan[0]); err == nil {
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

// run holds the state of one call to Run.
type run struct {
	Executor
	goal       Goal
	last       *Observation
	reported   []Step // the remaining steps of the plan that was last shown to the user
	changed    bool   // the latest plan differs from the reported plan
	approved   map[quorum.ID]bool
	notes      []advice.Hint // notes on the goal, shown until the first step is done
	lock       Lock          // nil if an alarm prevents locking
	joinWait   *joinWait
	attempt    attempt
	refused    attempt                // the step that is currently refused, and since when
	cluster    uint64                 // id of the cluster that was observed first, or 0
	removed    map[quorum.ID][]string // endpoints of the members that this run has removed
	comparison *hashComparison        // result of the last hash comparison during a CORRUPT alarm

	updates        []UpdateRecord // as last read from etcd, or written by this run
	hasReadUpdates bool

	announced  attempt // the last step that this run wrote into the lock's value, for others to see
	withdrawal withdrawal
}

// prepare checks the plan, asks for approval and takes the backup. It holds no lock, because the user may take a long
// time to answer.
//
// If any step is unsafe, the whole plan is refused, because stopping at that step would leave the cluster half changed. If
// an etcd alarm prevents taking the lock, prepare checks only whether the first step can run without the lock. The alarm
// may be gone before the later steps run, because the early steps may clear it.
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

// advance takes the first remaining step, or waits briefly if that step is not possible yet. It observes the cluster
// under the lock, so that no other operator acts between the observation and the step. It returns the plan, which is
// empty when the goal is reached.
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
		return plan, r.waitForJoin(ctx, p)
	}

	if refusal := p.Refused(); refusal == nil {
		r.refused = attempt{}
	} else if !r.refusalPersists(p.Step) {
		r.Reporter.Waiting(p.Step, advice.Prose(refusal.Error()))
		return plan, r.Sleep(ctx, retryInterval)
	}
	if err := r.permit(p); err != nil {
		return plan, err
	}

	for _, p := range plan {
		if p.Destructive() && !r.approved[p.Step.ID] {
			return plan, r.approve(plan) // the next call observes the cluster again
		}
	}

	if r.changed && p.Destructive() {
		// The plan may have changed only because a member failed to answer for a moment. So before removing a member, wait
		// and check that the next observation yields the same plan.
		return plan, r.Sleep(ctx, retryInterval)
	}

	if ready, err := r.withdraw(ctx, plan); err != nil || !ready {
		return plan, err
	}

	if warning := r.withdrawal.warning; warning != "" {
		p.Warnings = append(p.Warnings, advice.Prose(warning))
	}
	return plan, r.take(ctx, p)
}

// refusalPersists reports whether a step has been refused for at least settleTime. A refusal can be temporary: right after
// the previous step, some members may not follow a new leader yet. ForceUnsafe therefore overrides only a refusal that
// persists.
func (r *run) refusalPersists(s Step) bool {
	if r.refused.since.IsZero() {
		r.refused = attempt{step: s, since: r.Now()}
	}
	return r.Now().Sub(r.refused.since) >= settleTime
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
		for _, note := range Notes(r.goal, o) {
			r.notes = append(r.notes, advice.Prose(note))
		}
	}
	if g, ok := r.goal.(goal); ok {
		r.goal, err = g.resolved(o)
		if err != nil {
			return nil, err
		}
	}

	o.nextLeader = nextLeaderIn(r.reported)
	steps, err := r.goal.Steps(o)
	if err != nil {
		return nil, err
	}
	if len(steps) == 0 && !o.HasQuorum {
		return nil, lostQuorum(o)
	}

	plan := MakePlan(o, steps)
	if err := r.awaitRestarts(ctx, plan); err != nil {
		return nil, err
	}
	if isFirst := r.reported == nil; isFirst {
		r.notes = append(r.notes, o.rejoinWarnings(plan)...)
	}
	r.annotate(plan)

	r.endJoinWait(steps)
	r.changed = !sameSteps(steps, r.reported)
	if len(plan) > 0 && r.changed {
		r.Reporter.Observed(o, plan)
	}

	r.reported = steps
	return plan, nil
}

// nextLeaderIn returns the peer URLs of the new leader in the first MoveLeader step, or nil if there is no such step.
func nextLeaderIn(steps []Step) []string {
	for _, s := range steps {
		if s.Kind == quorum.MoveLeader {
			return s.PeerURLs
		}
	}
	return nil
}

// annotate completes the plan with the goal, the notes on it, and warnings about forced steps.
func (r *run) annotate(plan []Planned) {
	for i := range plan {
		p := &plan[i]
		p.goal = r.goal

		if i == 0 {
			p.Warnings = append(p.Warnings, r.notes...)
		}

		if r.PromotesOnOldEtcd && p.Step.Kind == quorum.Promote && r.last.has((*Member).forgetsPromotions) {
			p.Warnings = append(p.Warnings,
				advice.Hintf("with this etcd version, the promoted member can become a learner again after an upgrade to 3.6. "+
					"Upgrade to %s or later before upgrading to 3.6", ReleaseBefore36))
		}

		if err := p.Refused(); err != nil && r.ForceUnsafe != "" {
			p.Warnings = append(p.Warnings, advice.Hintf("UNSAFE, and forced (%s): %v", r.ForceUnsafe, err))
		}
	}
}

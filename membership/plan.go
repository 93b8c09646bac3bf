package membership

import (
	"errors"
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/membership/quorum"
)

// Goal is a desired membership of a cluster.
type Goal interface {
	// Steps returns the remaining steps for an observation, in order, or none if the goal is reached. A
	// member that does not exist yet has the id 0 in them, and is identified by its peer URLs. An impossible goal, for
	// example with an unknown member, is a usage error.
	Steps(o *Observation) ([]Step, error)
}

// Planned is a step of a plan, with its expected effect on quorum.
type Planned struct {
	Step                  Step
	Before, During, After quorum.Count
	Refusal               *quorum.Refusal // why the step would put quorum at risk, or nil
	Hazard                *Hazard         // why the step is unsafe apart from quorum, or nil
	NoLock                error           // non-nil if the step needs the lock, but an alarm prevents locking
	Warnings              []advice.Hint   // drawbacks that do not prevent the step

	seen    *Observation // the cluster before the first step of the plan, on which the user follows a remedy
	goal    Goal         // nil if the plan was made from steps alone
	restart bool         // the member has to be restarted before the next step
}

// Refused returns why the step must not be taken, or nil.
func (p Planned) Refused() error {
	switch {
	case p.Refusal != nil:
		return p.Refusal
	case p.Hazard != nil:
		return p.Hazard
	}
	return p.NoLock
}

// Destructive reports whether the step removes a member. A removal cannot be undone: a replacement needs a new copy of the data.
func (p Planned) Destructive() bool { return p.Step.Kind == quorum.Remove }

// MakePlan evaluates each step against the state that the earlier steps are expected to produce. It assumes that every
// wait for a member ([quorum.Heal]) succeeds.
func MakePlan(o *Observation, steps []Step) []Planned {
	var plan []Planned
	seen := o
	for i, s := range steps {
		s.ID = o.idOf(s)
		p := evaluateStep(o, s)
		p.seen = seen

		o = o.After(s)
		p.Step.ID = steps[i].ID // drop the simulated id of a new member
		p.After = o.State().Count()
		p.Warnings = warnings(p, i == len(steps)-1)
		plan = append(plan, p)
	}
	return plan
}

// plan returns the evaluated steps to a goal.
func (o *Observation) plan(g Goal) ([]Planned, error) {
	steps, err := g.Steps(o)
	if err != nil {
		return nil, err
	}

	plan := MakePlan(o, steps)
	for i := range plan {
		plan[i].goal = g
	}
	return plan, nil
}

// firstRefused returns the first step of a plan that must not be taken.
func firstRefused(plan []Planned) (_ Planned, found bool) {
	for _, p := range plan {
		if p.Refused() != nil {
			return p, true
		}
	}
	return Planned{}, false
}

// evaluateStep returns the effect of a step on the observed cluster, and whether it is refused.
func evaluateStep(o *Observation, s Step) Planned {
	state := o.State()
	p := Planned{Step: s, Before: state.Count(), seen: o, restart: s.Kind == quorum.Update && len(state.Members) > 1}
	p.During = p.Before
	if s.Kind == quorum.Heal {
		return p
	}

	p.During = quorum.During(state, s.Step)
	if refusal, ok := errors.AsType[*quorum.Refusal](quorum.Check(state, s.Step)); ok {
		p.Refusal = refusal
	}

	// If a member's host has a new address, the member's listed peer URLs are already unusable. Updating them therefore
	// cannot cost quorum.
	if m := o.member(s.ID); m != nil && m.movedTo != "" && s.Kind == quorum.Update {
		p.During = p.Before
		if p.Refusal != nil && p.Refusal.Reason == quorum.LosesQuorum {
			p.Refusal = nil
		}
	}

	if hazard, ok := errors.AsType[*Hazard](CheckVersions(o, s)); ok {
		p.Hazard = hazard
	}
	// If the step is unsafe because of corrupt data, report only that reason. The advice for the other refusals could tell
	// the user to remove a member that is needed to identify the correct data.
	if hazard := o.corruptionHazard(s); hazard != nil {
		p.Refusal = nil
		p.Hazard = hazard
	}

	if len(o.Alarms) > 0 {
		p.NoLock = checkWithoutLock(o, s)
	}

	return p
}

// checkWithoutLock returns an error if a step is not safe without the lock. During a NOSPACE or CORRUPT alarm, etcd
// grants no leases, so the lock cannot be taken. Steps that need no lock are allowed, and may be necessary to clear the
// alarm.
func checkWithoutLock(o *Observation, s Step) error {
	if !o.State().NeedsLock(s.Step) {
		return nil
	}
	return fmt.Errorf("%s: cannot take the cluster lock while an etcd alarm is active", s)
}

// A decider is a goal that returns one step at a time. A plan is built by calling next repeatedly, each time on the
// simulated result of the previous step. Planning again after any step therefore yields the rest of the same plan.
type decider interface {
	// resolve looks up the member that the goal names, or that the keyword "best" selects, and returns a goal fixed to
	// that member. If it were looked up again after a step, the same name or keyword could select another member.
	resolve(o *Observation) (decider, error)

	// next returns the first remaining step, or false if the goal is reached.
	next(o *Observation) (Step, bool, error)
}

type goal struct{ decider }

// maxSteps limits the length of a plan, to stop endless planning. No real plan needs this many steps.
const maxSteps = 500

var errEndless = errors.New("cannot find a sequence of steps that reaches the requested membership")

func (g goal) Steps(o *Observation) ([]Step, error) {
	d, err := g.resolve(o)
	if err != nil {
		return nil, err
	}

	var steps []Step
	observed := o.Members
	for len(steps) < maxSteps {
		s, more, err := d.next(o)
		if err != nil || !more {
			return steps, err
		}

		o = o.After(s)
		if !slices.ContainsFunc(observed, func(m Member) bool { return m.ID == s.ID }) {
			s.ID = 0
		}
		steps = append(steps, s)
	}

	return nil, errEndless
}

// resolved returns the goal with its member names bound to specific members.
func (g goal) resolved(o *Observation) (Goal, error) {
	d, err := g.resolve(o)
	return goal{d}, err
}

// Notes returns remarks for the user about a reachable goal, for example that the member to remove does not exist. Pass
// the observation from before the first step.
func Notes(g Goal, o *Observation) []string {
	if known, ok := g.(goal); ok {
		if d, ok := known.decider.(interface {
			notes(*Observation) []string
		}); ok {
			return d.notes(o)
		}
	}
	return nil
}

// keeps reports whether a goal keeps an existing member.
func keeps(g Goal, m quorum.Member) bool {
	known, _ := g.(goal)
	d, ok := known.decider.(interface{ keeps(quorum.Member) bool })
	return ok && d.keeps(m)
}

// giveUp returns the step that reverts the goal if a new member does not join in time.
func (g goal) giveUp(o *Observation) (Step, bool) {
	if d, ok := g.decider.(interface {
		giveUp(*Observation) (Step, bool)
	}); ok {
		return d.giveUp(o)
	}
	return Step{}, false
}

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
	Refusal               *quorum.Refusal // why quorum would be at risk; nil if it is not
	Hazard                *Hazard         // another reason why it is unsafe; nil if there is none
	NoLock                error           // why the step needs a lock that cannot be taken; nil if it needs none or can have one
	Warnings              []string        // what it costs, though it is safe

	keeps   func(quorum.Member) bool // reports whether the goal keeps a member; nil: it keeps none
	layout  func(name string) advice.Layout
	restart bool // the member has to be restarted before the next step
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

// Destructive reports whether the step removes a member. Only a new member with a new copy of the data can
// replace it.
func (p Planned) Destructive() bool { return p.Step.Kind == quorum.Remove }

// MakePlan judges each step for the expected state after the steps before it. It assumes that every wait
// (heal) succeeds.
func MakePlan(o *Observation, steps []Step) []Planned {
	var plan []Planned
	for i, s := range steps {
		s.ID = o.idOf(s)
		p := judge(o, s)
		o = o.After(s)
		p.Step.ID = steps[i].ID // a new member has none yet
		p.After = o.State().Count()
		p.Warnings = warnings(p, i == len(steps)-1)
		plan = append(plan, p)
	}
	return plan
}

// judge returns the effect of a step on the observed cluster, and whether it is refused.
func judge(o *Observation, s Step) Planned {
	state := o.State()
	p := Planned{Step: s, Before: state.Count(), layout: o.layoutOf, restart: s.Kind == quorum.Update && len(state.Members) > 1}
	p.During = p.Before
	if s.Kind == quorum.Heal {
		return p
	}
	p.During = quorum.During(state, s.Step)
	if refusal, ok := errors.AsType[*quorum.Refusal](quorum.Check(state, s.Step)); ok {
		p.Refusal = refusal
	}
	if m := o.member(s.ID); m != nil && m.movedTo != "" && s.Kind == quorum.Update { // nobody uses the URLs that it has now
		p.During = p.Before
		if p.Refusal != nil && p.Refusal.Reason == quorum.LosesQuorum {
			p.Refusal = nil
		}
	}
	if hazard, ok := errors.AsType[*Hazard](CheckVersions(o, s)); ok {
		p.Hazard = hazard
	}
	if doubt := o.doubt(s); doubt != nil { // it has priority: another remedy could remove the member that decides which data are right
		p.Refusal, p.Hazard = nil, doubt
	}
	if len(o.Alarms) > 0 {
		p.NoLock = noLock(o, s)
	}
	return p
}

// noLock returns an error for a step that is safe only while nobody else acts. Under an alarm, NOSPACE or CORRUPT, etcd
// grants no leases, so that no lock is possible. Other steps are allowed, and may be necessary to end the alarm.
func noLock(o *Observation, s Step) error {
	if !o.State().NeedsLock(s.Step) {
		return nil
	}
	return fmt.Errorf("%s: cannot take the cluster lock while an etcd alarm is active", s)
}

// decider is a goal that returns one step at a time. A plan results from calling next repeatedly, each time with the
// expected effect of the step before. So a new observation after any step leads to the rest of the same plan.
type decider interface {
	// settle determines which member the goal means by a name or "best". After a step, the same words could mean another
	// member.
	settle(o *Observation) (decider, error)
	// next returns the first remaining step, or false if the goal is reached.
	next(o *Observation) (Step, bool, error)
}

type goal struct{ decider }

// maxSteps is more than any plan needs.
const maxSteps = 500

var errEndless = errors.New("cannot find a sequence of steps that reaches the requested membership")

func (g goal) Steps(o *Observation) ([]Step, error) {
	d, err := g.settle(o)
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

// settled returns the goal after settle.
func (g goal) settled(o *Observation) (Goal, error) {
	d, err := g.settle(o)
	return goal{d}, err
}

// Notes returns what people should know about a goal although it can be reached, for example that the
// member to remove does not exist. o is the observation before the first step.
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

// keeps reports whether the goal keeps an existing member.
func (g goal) keeps(m quorum.Member) bool {
	d, ok := g.decider.(interface{ keeps(quorum.Member) bool })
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

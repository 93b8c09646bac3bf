package recovery

import (
	"context"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/provision"
)

func TestEndpointDecidesTheOutcome(t *testing.T) {
	renewed, target := []Kind{Renew}, []membership.TargetMember{{Name: "m1", PeerURLs: member(1).PeerURLs}}
	for name, c := range map[string]struct {
		found          []Endpoint
		done           []Kind
		target         []membership.TargetMember
		waits          time.Duration
		fails, hasTask bool
	}{
		"none":           {},
		"one reaches it": {found: []Endpoint{{State: EndpointDown}, {State: EndpointServes}}},
		"after a step":   {found: []Endpoint{{State: EndpointDown}}, done: renewed, waits: endpointLimit, fails: true},
		"without a step": {found: []Endpoint{{State: EndpointDown}}, waits: shortEndpointLimit, hasTask: true},
		"two clusters":   {found: []Endpoint{{State: EndpointServes}, {State: EndpointElsewhere}}, waits: shortEndpointLimit, fails: true},
		"not moved":      {found: []Endpoint{{State: EndpointDown}}, done: renewed, target: target, waits: shortEndpointLimit, hasTask: true},
		"unknown":        {found: []Endpoint{{}, {State: EndpointUnknown}}, done: renewed, waits: shortEndpointLimit},
	} {
		v, waited := world("whole").observed(), time.Duration(0)
		v.done, v.Target = c.done, c.target
		e := endpointRecovery(&waited, func() Endpoint { return JudgeEndpoint(c.found) }).AwaitEndpoint(t.Context(), v)
		expect.Equal(t, name+": wait", waited, c.waits)
		if err := v.EndpointErr(e); (err != nil) != c.fails {
			t.Errorf("%s: got the error %v, want an error: %t", name, err, c.fails)
		}
		if tasks := v.EndpointTasks(e); (tasks != nil) != c.hasTask {
			t.Errorf("%s: got the tasks %v, want a task: %t", name, tasks, c.hasTask)
		}
	}
}

func TestEndpointThatSeveralHostsMissIsAnError(t *testing.T) {
	if world("whole, whole").observed().EndpointErr(Endpoint{State: EndpointDown}) == nil {
		t.Error("no error")
	}
}

func endpointRecovery(waited *time.Duration, check func() Endpoint) *Recovery {
	return &Recovery{
		Now:                func() time.Time { return installed.Add(*waited) },
		Sleep:              func(_ context.Context, d time.Duration) error { *waited += d; return nil },
		Endpoint:           func(context.Context) Endpoint { return check() },
		WaitingForEndpoint: func(time.Duration) {},
	}
}

// stepRecorder notes that a step has run.
type stepRecorder struct {
	Executor
	ran bool
}

func (*stepRecorder) Observe(context.Context) (*View, error) { return new(View), nil }

func (s *stepRecorder) Run(context.Context, *Step, *Host, time.Duration) (string, error) {
	s.ran = true
	return "", nil
}

func TestNoStepWritesToAnotherSite(t *testing.T) {
	for name, c := range map[string]struct {
		kind         Kind
		first, later EndpointState
		isNew, runs  bool
	}{
		"the old site":        {Rewire, EndpointElsewhere, EndpointElsewhere, true, false},
		"the second site":     {Rewire, EndpointElsewhere, EndpointElsewhere, false, false},
		"a dead address":      {Mark, EndpointDown, EndpointDown, true, false},
		"unknown":             {Mark, EndpointUnknown, EndpointUnknown, true, false},
		"moved while waiting": {Mark, EndpointElsewhere, EndpointServes, true, true},
		"no endpoint":         {Mark, NoEndpoint, NoEndpoint, true, true},
		"down on old hosts":   {Rewire, EndpointDown, EndpointDown, false, true},
		"a local step":        {Rotate, EndpointElsewhere, EndpointElsewhere, true, true},
	} {
		v, waited, hosts := world("whole").observed(), time.Duration(0), new(stepRecorder)
		if c.isNew {
			v.Target = []membership.TargetMember{{Name: "m1", PeerURLs: member(1).PeerURLs}}
		}
		r := endpointRecovery(&waited, func() Endpoint {
			if waited < 2*time.Minute {
				return Endpoint{State: c.first}
			}
			return Endpoint{State: c.later}
		})
		r.Executor, r.attempts, r.Did = hosts, make(map[attempt]int), func(*Step, time.Duration, string, error) {}
		if _, err := r.runStep(t.Context(), v, newStep(c.kind, v.Hosts, always())); hosts.ran != c.runs || (err == nil) != c.runs {
			t.Errorf("%s: ran: %t, %v", name, hosts.ran, err)
		}
	}
}

// New hosts may be those of a drill, whose operator must not move the endpoint of the original cluster.
func TestHintForAnEndpointOfNewHostsBeginsWithTheDrill(t *testing.T) {
	for _, state := range []EndpointState{EndpointDown, EndpointElsewhere, EndpointUnknown} {
		v := world("whole").observed()
		v.Target = []membership.TargetMember{{Name: "m1", PeerURLs: member(1).PeerURLs}}
		r := endpointRecovery(new(time.Duration), func() Endpoint { return Endpoint{State: state} })

		err := r.guardEndpoint(t.Context(), v, newStep(Mark, v.Hosts, always()))

		firstLine, _, _ := strings.Cut(fail.Hint(err).Text, "\n")
		expect.Contains(t, firstLine, drillPage)
	}
}

func TestAChangeOfAddressesIsNotADrill(t *testing.T) {
	for name, moves := range map[string]provision.Moves{"new hosts": nil, "a new address": {"10.0.1.1": "10.0.0.1"}} {
		v := world("whole").observed()
		v.Target = []membership.TargetMember{{Name: "m1", PeerURLs: member(1).PeerURLs}}
		v.Moves = moves
		down := Endpoint{State: EndpointDown}
		r := endpointRecovery(new(time.Duration), func() Endpoint { return down })

		hint := fail.Hint(r.guardEndpoint(t.Context(), v, newStep(Mark, v.Hosts, always())))

		expect.Equal(t, name+": drill in the hint", strings.Contains(hint.Text, "drill"), moves == nil)
		expect.Equal(t, name+": drill in the task", strings.Contains(v.EndpointTasks(down)[0].Why, "drill"), moves == nil)
	}
}

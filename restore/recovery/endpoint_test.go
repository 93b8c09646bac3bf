package recovery

import (
	"context"
	"testing"
	"time"

	"github.com/etcdha/etcdha/membership"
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
		"without a step": {found: []Endpoint{{State: EndpointDown}}, waits: shortEndpointLimit, fails: true},
		"two clusters":   {found: []Endpoint{{State: EndpointServes}, {State: EndpointElsewhere}}, waits: shortEndpointLimit, fails: true},
		"not moved":      {found: []Endpoint{{State: EndpointDown}}, done: renewed, target: target, waits: shortEndpointLimit, hasTask: true},
		"unknown":        {found: []Endpoint{{}, {State: EndpointUnknown}}, done: renewed, waits: shortEndpointLimit},
	} {
		v, waited := world("whole").observed(), time.Duration(0)
		v.done, v.Target = c.done, c.target
		r := Recovery{
			Now:   func() time.Time { return installed.Add(waited) },
			Sleep: func(_ context.Context, d time.Duration) error { waited += d; return nil },
		}
		e := r.AwaitEndpoint(t.Context(), v, func() Endpoint { return JudgeEndpoint(c.found) }, func(time.Duration) {})
		if err, tasks := v.EndpointErr(e), v.EndpointTasks(e); waited != c.waits || (err != nil) != c.fails || (tasks != nil) != c.hasTask {
			t.Errorf("%s: after %s: %v, %v", name, waited, err, tasks)
		}
	}
}

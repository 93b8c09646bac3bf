package recovery

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
)

// Endpoint is what a host finds at the controlPlaneEndpoint, where users and nodes connect.
type Endpoint struct {
	State   EndpointState `json:"state"`
	Address string        `json:"address,omitempty"`
	Reason  string        `json:"reason,omitempty"`
}

// EndpointState is the outcome of a check. If the hosts differ, the highest counts: some load balancers do not let a host reach itself.
type EndpointState int

// The outcomes.
const (
	NoEndpoint EndpointState = iota
	EndpointUnknown
	EndpointDown
	EndpointServes
	EndpointElsewhere // another cluster answers
)

const (
	// endpointLimit allows for a load balancer that needs five health checks, 30 seconds apart.
	endpointLimit = 3 * time.Minute
	// shortEndpointLimit allows for an election of kube-vip. It applies unless the recovery should have repaired the endpoint.
	shortEndpointLimit = 30 * time.Second
)

// JudgeEndpoint combines what the hosts have found.
func JudgeEndpoint(all []Endpoint) Endpoint {
	return slices.MaxFunc(append(all, Endpoint{}), func(a, b Endpoint) int { return cmp.Compare(a.State, b.State) })
}

// IsFine reports whether the endpoint leads to the cluster, or the cluster has none.
func (e Endpoint) IsFine() bool { return e.State == EndpointServes || e.State == NoEndpoint }

func (e Endpoint) fails() bool { return e.State == EndpointDown || e.State == EndpointElsewhere }

// String returns the sentence for a report, or "" if the cluster has no endpoint.
func (e Endpoint) String() string {
	switch name := "The controlPlaneEndpoint " + e.Address; e.State {
	case EndpointUnknown:
		return "Cannot check the controlPlaneEndpoint: " + e.Reason
	case EndpointDown:
		return name + " does not answer: " + e.Reason
	case EndpointServes:
		return name + " is reachable and points to this cluster."
	case EndpointElsewhere:
		return name + " does not point to this cluster: " + e.Reason
	default:
		return ""
	}
}

// AwaitEndpoint checks the endpoint until it is fine, or the time is over. v is the result of [Recovery.Run].
func (r *Recovery) AwaitEndpoint(ctx context.Context, v *View) Endpoint {
	isExpected := len(v.done) > 0 && len(v.Target) == 0 && len(v.LeftOut()) == 0
	return r.pollEndpoint(ctx, func(e Endpoint) time.Duration {
		switch {
		case e.IsFine():
			return 0
		case isExpected && e.fails():
			return endpointLimit
		}
		return shortEndpointLimit
	})
}

// pollEndpoint checks the endpoint until the limit for the result is over.
func (r *Recovery) pollEndpoint(ctx context.Context, limit func(Endpoint) time.Duration) Endpoint {
	if r.Endpoint == nil {
		return Endpoint{}
	}
	for began := r.Now(); ; {
		e := r.Endpoint(ctx)
		if r.Now().Sub(began) >= limit(e) {
			return e
		}
		if r.WaitingForEndpoint(limit(e)); r.Sleep(ctx, pause) != nil {
			return e
		}
	}
}

// guardEndpoint holds back a step that writes through the endpoint, because another site accepts the same certificates.
// On new hosts, the endpoint has to be seen to lead to them.
func (r *Recovery) guardEndpoint(ctx context.Context, v *View, step *Step) error {
	if step.Kind != Mark && step.Kind != Rewire {
		return nil
	}
	isNew := slices.ContainsFunc(step.On, func(h *Host) bool { return v.targetOf(h) != nil })
	blocks := func(e Endpoint) bool { return e.State == EndpointElsewhere || isNew && !e.IsFine() }
	e := r.pollEndpoint(ctx, func(e Endpoint) time.Duration {
		if blocks(e) {
			return endpointLimit
		}
		return 0
	})
	if ctx.Err() != nil || !blocks(e) {
		return ctx.Err()
	}
	return fail.WithHint(fmt.Errorf("the cluster is up, but the step %q needs a working controlPlaneEndpoint. %s", step.Kind, e),
		"point the controlPlaneEndpoint only at %s, and repeat the command", names(v.readyAPIServers()))
}

// EndpointTasks returns what to do about an endpoint whose failure is not an error. People often move it to the hosts of a target only
// after the recovery. A single host may be unable to reach itself through a healthy load balancer.
func (v *View) EndpointTasks(e Endpoint) []Task {
	switch ready := v.readyAPIServers(); {
	case e.fails() && len(v.Target) > 0:
		why := "Users and nodes cannot reach this cluster yet. Point " + e.Address + " at " + names(ready) + ". Then check the endpoint"
		return []Task{{Why: why, Command: v.checkAgain()}}
	case e.State == EndpointDown && len(ready) == 1 && len(v.done) == 0:
		why := "The controlPlaneEndpoint was tested only from " + names(ready) + ", and that test failed. " +
			"Some load balancers do not let a host reach itself, so check the endpoint from another machine"
		return []Task{{Why: why, Command: "kubectl get --raw=/readyz"}}
	}
	return nil
}

// EndpointErr returns an error if the endpoint fails, unless [View.EndpointTasks] covers that.
func (v *View) EndpointErr(e Endpoint) error {
	if !e.fails() || v.EndpointTasks(e) != nil {
		return nil
	}
	return fail.WithHint(fmt.Errorf("the cluster is up, but %s cannot reach the cluster's controlPlaneEndpoint %s",
		names(v.readyAPIServers()), e.Address),
		"the data needs no further recovery: point the load balancer or the DNS name only at %s\n"+
			"if kube-vip has an old certificate, run on each of these hosts: etcdha host restart clients\n"+
			"then check the endpoint: %s", names(v.readyAPIServers()), v.checkAgain())
}

func (v *View) readyAPIServers() []*Host {
	return v.where(func(h *Host) bool { return h.APIServer.Ready })
}

// checkAgain returns a line that checks the endpoint. The typed line would not do after a rollback.
func (v *View) checkAgain() string {
	return "etcdha recover --hosts " + text.Quote(cmp.Or(first(v.readyAPIServers()), v.Hosts[0]).Destination)
}

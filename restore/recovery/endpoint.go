package recovery

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
)

// Endpoint is the result of a host's check of the controlPlaneEndpoint, the address at which users and nodes connect.
type Endpoint struct {
	State   EndpointState `json:"state"`
	Address string        `json:"address,omitempty"`
	Reason  string        `json:"reason,omitempty"`
}

// EndpointState is the outcome of one host's check of the controlPlaneEndpoint. If the hosts get different outcomes, the
// highest value counts. A failure on one host alone proves little, because some load balancers do not let a host reach
// itself.
type EndpointState int

// The outcomes of an endpoint check.
const (
	NoEndpoint EndpointState = iota
	EndpointUnknown
	EndpointDown
	EndpointServes
	EndpointElsewhere // another cluster answers
)

const (
	// endpointLimit is how long to wait for the endpoint to work. It allows for a load balancer that needs five health
	// checks, 30 seconds apart.
	endpointLimit = 3 * time.Minute

	// shortEndpointLimit is how long to wait if the recovery is not expected to have repaired the endpoint. It allows
	// for a leader election of kube-vip.
	shortEndpointLimit = 30 * time.Second
)

// JudgeEndpoint combines the results of all hosts. It returns the result with the highest [EndpointState].
func JudgeEndpoint(all []Endpoint) Endpoint {
	return slices.MaxFunc(append(all, Endpoint{}), func(a, b Endpoint) int { return cmp.Compare(a.State, b.State) })
}

// IsFine reports whether the endpoint points to the cluster, or the cluster has no endpoint.
func (e Endpoint) IsFine() bool { return e.State == EndpointServes || e.State == NoEndpoint }

func (e Endpoint) fails() bool { return e.State == EndpointDown || e.State == EndpointElsewhere }

// String describes the result in one sentence. It returns "" if the cluster has no endpoint.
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

// AwaitEndpoint polls the endpoint until it works or the wait times out. v is the result of [Recovery.Run].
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

// pollEndpoint checks the endpoint repeatedly, and returns the last result. The callback returns the total time to keep trying,
// given the latest result.
func (r *Recovery) pollEndpoint(ctx context.Context, limit func(Endpoint) time.Duration) Endpoint {
	if r.Endpoint == nil {
		return Endpoint{}
	}

	for began := r.Now(); ; {
		e := r.Endpoint(ctx)
		if r.Now().Sub(began) >= limit(e) {
			return e
		}

		r.WaitingForEndpoint(limit(e))
		if r.Sleep(ctx, pollInterval) != nil {
			return e
		}
	}
}

// guardEndpoint protects a step that writes to Kubernetes through the controlPlaneEndpoint. It waits for as long as that
// endpoint leads to another cluster, and fails after a timeout. The other cluster would accept the step's writes, because
// it trusts the same certificates.
//
// If the step runs on a new host, guardEndpoint is stricter: it waits until the endpoint is confirmed to lead to this
// cluster.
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

	hint := "point the controlPlaneEndpoint only at " + names(v.readyAPIServers()) + ", and repeat the command"
	if isNew && v.mayBeDrill() {
		hint = "in a drill, never change production's controlPlaneEndpoint; redirect it only on the drill's hosts: " + drillPage + "\n" +
			"in a real recovery, " + hint
	}
	err := fmt.Errorf("the cluster is up, but the step %q needs a working controlPlaneEndpoint. %s", step.Kind, e)
	return fail.WithHint(err, "%s", hint)
}

// drillPage explains how to restore a copy of a cluster that still runs. A recovery cannot tell such a drill from a real one.
const drillPage = "docs/drill.md"

// mayBeDrill reports whether the recovery is on new hosts. Hosts that have only changed their addresses are not new.
func (v *View) mayBeDrill() bool { return len(v.Target) > 0 && len(v.Moves) == 0 }

// EndpointTasks returns follow-up tasks for the operator if the check of the controlPlaneEndpoint has failed for a
// possibly harmless reason. The recovery then still succeeds. There are two such reasons. After a recovery onto new hosts,
// the operator may not have pointed the endpoint at those hosts yet. And if only one host ran the check, a healthy load
// balancer may not let that host reach itself.
func (v *View) EndpointTasks(e Endpoint) []Task {
	switch ready := v.readyAPIServers(); {
	case e.fails() && len(v.Target) > 0:
		point := "Point "
		if v.mayBeDrill() {
			point = "In a drill, leave it so (" + drillPage + ").\nIn a real recovery, point "
		}
		why := "Users and nodes cannot reach this cluster yet. " + point + e.Address + " at " + names(ready) + ". Then check the endpoint"
		return []Task{{Why: why, Command: v.recheckCommand()}}
	case e.State == EndpointDown && len(ready) == 1 && len(v.done) == 0:
		why := "The controlPlaneEndpoint was tested only from " + names(ready) + ", and that test failed. " +
			"Some load balancers do not let a host reach itself, so check the endpoint from another machine"
		return []Task{{Why: why, Command: advice.Command("kubectl get --raw=/readyz")}}
	}
	return nil
}

// EndpointErr returns an error if the endpoint does not work, unless [View.EndpointTasks] reports the failure as a task.
func (v *View) EndpointErr(e Endpoint) error {
	if !e.fails() || v.EndpointTasks(e) != nil {
		return nil
	}
	return fail.WithHint(fmt.Errorf("the cluster is up, but %s cannot reach the cluster's controlPlaneEndpoint %s",
		names(v.readyAPIServers()), e.Address),
		"the data needs no further recovery: point the load balancer or the DNS name only at %s\n"+
			"if kube-vip has an old certificate, run on each of these hosts: %s\n"+
			"then check the endpoint: %s", names(v.readyAPIServers()), advice.Command("etcdha host restart clients"), v.recheckCommand())
}

func (v *View) readyAPIServers() []*Host {
	return v.where(func(h *Host) bool { return h.APIServer.Ready })
}

// recheckCommand returns a command with which the user can check the controlPlaneEndpoint again. It does not reuse the
// user's original command, because a command that requested a rollback cannot be repeated.
func (v *View) recheckCommand() advice.Command {
	return advice.Command("etcdha recover --hosts " + text.Quote(cmp.Or(first(v.readyAPIServers()), v.Hosts[0]).Destination))
}

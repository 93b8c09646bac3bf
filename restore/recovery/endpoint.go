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
	// shortEndpointLimit allows for an election of kube-vip. It applies if there is no reason to expect a change.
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
		return "It is not known whether the controlPlaneEndpoint answers: " + e.Reason
	case EndpointDown:
		return name + " does not answer: " + e.Reason
	case EndpointServes:
		return name + " answers, and leads to this cluster."
	case EndpointElsewhere:
		return name + " does not lead to this cluster: " + e.Reason
	default:
		return ""
	}
}

// AwaitEndpoint checks the endpoint until it is fine, or the time is over. v is the result of [Recovery.Run].
func (r *Recovery) AwaitEndpoint(ctx context.Context, v *View, check func() Endpoint, waiting func(limit time.Duration)) Endpoint {
	isExpected := len(v.done) > 0 && len(v.Target) == 0 && len(v.LeftOut()) == 0
	for began := r.Now(); ; {
		e, limit := check(), shortEndpointLimit
		if isExpected && e.fails() {
			limit = endpointLimit
		}
		if e.IsFine() || r.Now().Sub(began) >= limit {
			return e
		}
		if waiting(limit); r.Sleep(ctx, pause) != nil {
			return e
		}
	}
}

// EndpointTasks returns the task of moving the endpoint to the hosts of a target, which people often do only after the recovery.
func (v *View) EndpointTasks(e Endpoint) []Task {
	if !e.fails() || len(v.Target) == 0 {
		return nil
	}
	why := "Users and nodes do not reach this cluster yet. Point " + e.Address + " at " + names(v.readyAPIServers()) + ". Then check it"
	return []Task{{Why: why, Command: v.checkAgain()}}
}

// EndpointErr returns an error if users cannot reach a cluster on its old hosts.
func (v *View) EndpointErr(e Endpoint) error {
	if !e.fails() || len(v.Target) > 0 {
		return nil
	}
	return fail.WithHint(fmt.Errorf("the cluster serves, but users and nodes do not reach it at %s", e.Address),
		"the data need no further recovery: let the load balancer or the DNS name lead only to %s\n"+
			"if kube-vip has an old certificate, run on each of these hosts: etcdha host restart clients\n"+
			"then check it: %s", names(v.readyAPIServers()), v.checkAgain())
}

func (v *View) readyAPIServers() []*Host {
	return v.where(func(h *Host) bool { return h.APIServer.Ready })
}

// checkAgain returns a line that checks the endpoint. The typed line would not do after a rollback.
func (v *View) checkAgain() string {
	return "etcdha recover --hosts " + text.Quote(cmp.Or(first(v.readyAPIServers()), v.Hosts[0]).Destination)
}

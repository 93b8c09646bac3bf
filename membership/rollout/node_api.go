package rollout

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strconv"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/membership/provision"
)

// This file keeps the Kubernetes API available while nodes are added and removed. A node is drained, stopped and reset
// only while another node serves the API.

const (
	// probePause is the time between two rounds of probes of the apiservers.
	probePause = 2 * time.Second

	// planAPITimeout is how long planning waits for a ready apiserver. It is longer than an etcd leader election.
	planAPITimeout = 30 * time.Second
)

// stopsNode reports whether the change removes a node that still runs.
func (r *Rollout) stopsNode() bool {
	return slices.ContainsFunc(r.journal.Departures, func(d *departure) bool { return d.IsNode && d.host != nil })
}

// checkRemainingAPI refuses to remove a node unless another node serves the API or is being added.
func (r *Rollout) checkRemainingAPI(ctx context.Context, w *Work) error {
	if !r.stopsNode() {
		return nil
	}

	if !slices.ContainsFunc(r.journal.Arrivals, func(a *arrival) bool { return a.IsNode }) {
		_, _, err := r.awaitAPI(ctx, min(r.Wait, planAPITimeout))
		return err
	}

	isOld := func(h *machine) bool {
		a := r.arrivalAt(h)
		return a == nil || a.IsKept
	}
	if !slices.ContainsFunc(r.remainingNodes(), isOld) {
		w.warn("none of the old nodes stays: clients lose the API unless " + r.model.node.Endpoint + " leads to a new node")
	}
	return nil
}

// awaitNodes waits until the newly joined nodes serve the API. It also restores the nodes whose removal was canceled.
func (r *Rollout) awaitNodes(ctx context.Context) error {
	for _, a := range r.journal.Arrivals {
		if !a.IsNode || !r.hasArrived(a) || a.isNodeUp {
			continue
		}

		await := r.awaitNewNode
		if a.IsKept {
			await = r.reviveNode
		}
		if err := await(ctx, a); err != nil {
			return err
		}
		a.isNodeUp = true
	}
	return nil
}

func (r *Rollout) awaitNewNode(ctx context.Context, a *arrival) error {
	r.Progress.Doing(stageAwaitNode.of(a.Name))
	_, err := provision.AwaitNode.On(ctx, a.host, r.Wait)
	remedy := advice.Hintf("fix the error on %s", a.host)
	if err == nil && r.stopsNode() {
		err = r.connectToAPI(ctx, a, true)
		remedy = fail.Hint(err).Or(remedy)
	}
	if err == nil {
		return nil
	}

	inspectErr := a.host.inspect(ctx)
	if inspectErr == nil && a.host.JoinFailed {
		return withJoinHint(a, err)
	}

	removal := advice.Change{Verb: "remove"}
	// The suggested removal command must name every new node that is not ready. If the command omitted such a node, it
	// would wait for that node to become ready.
	for _, other := range r.journal.Arrivals {
		isNewNode := other.IsNode && !other.IsKept
		if isNewNode && !other.isNodeUp {
			removal.Names = append(removal.Names, other.Address())
		}
	}
	return fail.ReplaceHint(err, "%s, and repeat the command\nto give it up, run: %s", remedy, advice.Nodes.Line(removal))
}

// checkAPIPorts looks for a firewall in front of the apiserver of each new node. A load balancer may still get through, so this is
// only a warning unless a node leaves.
func (r *Rollout) checkAPIPorts(ctx context.Context, w *Work) error {
	for _, a := range r.journal.Arrivals {
		if !a.IsNode || !a.isPending {
			continue
		}

		err := r.connectToAPI(ctx, a, false)
		switch {
		case err == nil:
		case r.stopsNode():
			return err
		default:
			w.warn(fmt.Sprintf("%v. Clients of the API need that port", err))
		}
	}
	return nil
}

// connectToAPI has another node connect to the apiserver's port on a new node. A firewall may keep out all but the node itself.
// Until the apiserver listens, a refused connection counts as success.
func (r *Rollout) connectToAPI(ctx context.Context, a *arrival, listens bool) error {
	node, err := r.describeNode(ctx)
	if err != nil {
		return err
	}

	i := slices.IndexFunc(r.hosts, func(h *machine) bool { return h != a.host && h.IsNode })
	if i < 0 {
		return nil
	}

	urls := [][]string{{"https://" + net.JoinHostPort(a.Address(), strconv.Itoa(node.Port))}}
	ports := provision.Ports{New: urls}
	if listens {
		ports = provision.Ports{Open: urls}
	}
	_, err = provision.Connect.On(ctx, r.hosts[i], ports)
	return err
}

// remainingNodes returns the hosts that have a member and an apiserver after the change.
func (r *Rollout) remainingNodes() []*machine {
	nodes := slices.DeleteFunc(slices.Clone(r.staying), func(h *machine) bool { return h.Servers == nil })
	for _, a := range r.journal.Arrivals {
		if a.IsNode && !slices.Contains(nodes, a.host) {
			nodes = append(nodes, a.host)
		}
	}
	return nodes
}

// awaitAPI waits until the apiserver of a remaining node is ready. It returns the node and the apiserver's local address.
func (r *Rollout) awaitAPI(ctx context.Context, limit time.Duration) (*machine, string, error) {
	const problem = "no node that stays has a ready kube-apiserver"
	nodes := r.remainingNodes()
	if len(nodes) == 0 {
		return nil, "", fail.WithHint(fail.Unsafef("no control-plane node would be left"), "first add one: %s", advice.Nodes.Add(advice.NewHost))
	}

	for began := r.Now(); ; {
		var causes error
		for _, h := range nodes {
			address, err := provision.ProbeAPI.On(ctx, h, provision.None{})
			if err == nil {
				return h, address, nil
			}
			causes = errors.Join(causes, err)
		}

		waited := r.Now().Sub(began)
		if waited >= limit {
			err := fail.Unsafef("%s:\n%v", problem, causes)
			return nil, "", fail.WithHint(err, "repair one, and repeat the command; to start it, run there: %s",
				advice.Command("etcdha host start apiserver"))
		}
		r.Progress.Waiting(timer.Reason(problem, causes, waited))
		if err := r.Sleep(ctx, probePause); err != nil {
			return nil, "", err
		}
	}
}

// awaitOtherAPI waits until a node other than the leaving node serves the API.
func (r *Rollout) awaitOtherAPI(ctx context.Context, d *departure) error {
	if !d.IsNode {
		return nil
	}

	_, _, err := r.awaitAPI(ctx, r.Wait)
	if err != nil {
		return fmt.Errorf("%s is still needed: %w", d.Name, err)
	}
	return nil
}

// kubectl runs kubectl on a remaining node, against that node's apiserver. It bypasses the load balancer, which may not
// include a new node yet.
func (r *Rollout) kubectl(ctx context.Context, args ...string) error {
	h, address, err := r.awaitAPI(ctx, r.Wait)
	if err != nil {
		return err
	}

	// kubeadm's apiserver certificate is valid for the name "kubernetes", but not for a loopback address.
	command := []string{"kubectl", "--kubeconfig=" + provision.AdminConfig, "--server=https://" + address, "--tls-server-name=kubernetes"}
	_, err = h.commandWithRetry(ctx, append(command, args...)...)
	return err
}

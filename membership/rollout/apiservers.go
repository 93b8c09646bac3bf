package rollout

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/membership/apiserver"
)

// balancerPause is the pause between two apiserver restarts. It covers a few health checks, so that the load balancer
// uses the restarted apiserver again before the next restart.
const balancerPause = 10 * time.Second

func (r *Rollout) awaitBalancer(ctx context.Context) error {
	r.Progress.Waiting("the load balancer has to notice that the last apiserver is back")
	return r.Sleep(ctx, balancerPause)
}

// reachApiservers logs in to the hosts of the apiservers that remain after the change.
func (r *Rollout) reachApiservers(ctx context.Context, w *Work) error {
	r.apiservers = nil
	if r.Apiservers == nil {
		return nil
	}

	endpoints, err := r.Apiservers.Registry.Endpoints(ctx)
	if err != nil {
		return fail.WithHint(err, "to leave the apiservers alone, pass --apiservers none")
	}

	for _, address := range r.journal.Apiservers {
		if !slices.ContainsFunc(endpoints, func(e apiserver.Endpoint) bool { return e.Called(address) }) {
			endpoints = append(endpoints, apiserver.Endpoint{Address: address})
		}
	}

	r.journal.Apiservers = nil
	for _, e := range endpoints {
		if slices.ContainsFunc(slices.Concat(r.Apiservers.Excused, r.leavingHosts()), e.Called) {
			continue
		}
		if err := r.reachApiserver(ctx, e, w); err != nil {
			return err
		}
	}

	slices.SortFunc(r.apiservers, func(a, b *machine) int { return strings.Compare(a.Name, b.Name) })
	r.apiservers = slices.Compact(r.apiservers)
	return nil
}

func (r *Rollout) planRewiring(_ context.Context, w *Work) error {
	restarts := slices.DeleteFunc(slices.Clone(r.apiservers), (*machine).isStackedNode)
	for _, h := range restarts {
		w.add(h, "give kube-apiserver the new list of servers, which restarts it once")
	}

	if len(restarts) == 1 && len(r.apiservers) == 1 {
		w.warn("the API is down while its only apiserver restarts")
	}
	return nil
}

func (r *Rollout) reachApiserver(ctx context.Context, e apiserver.Endpoint, w *Work) error {
	address := e.Address
	name := e.Address
	if e.Report != nil {
		address = cmp.Or(address, append(e.Report.Addresses, e.Report.Host)[0])
		name = e.Report.Host
	}

	h, err := r.reach(ctx, remote.Target{Address: address, Name: name})
	isUnreachable := err != nil && !remote.IsLockedOut(err)
	if isUnreachable && slices.ContainsFunc(r.Gone, e.Called) {
		w.add(name, "give up its apiserver (%v)", err)
		r.Apiservers.Excused = append(r.Apiservers.Excused, name)
		return nil
	}

	if isUnreachable && e.Port != 0 && e.Report == nil { // only Kubernetes lists it
		if isDropped, err := r.awaitDropped(ctx, e); isDropped || err != nil {
			return err
		}
	}

	if err == nil && h.Servers == nil {
		err = fmt.Errorf("%s has no manifest or unit of kube-apiserver that etcdha can change", h)
	}
	if err != nil {
		hint := advice.Lines(fail.Hint(err), advice.Hintf("to leave that apiserver alone, add --unconfirmed %s", text.Quote(name)))
		return fail.ReplaceHint(fmt.Errorf("the apiserver on %s: %w", e.Label(), err), "%s", hint)
	}

	r.apiservers = append(r.apiservers, h)
	r.journal.Apiservers = append(r.journal.Apiservers, address)
	return nil
}

// listedTimeout is how long a command waits until Kubernetes no longer lists a lost apiserver. The apiserver's lease lasts 15
// seconds, and starts anew when etcd is restored. The other apiservers correct the list every 10 seconds.
const listedTimeout = 40 * time.Second

// awaitDropped waits until Kubernetes no longer lists the apiserver of an unreachable host, and reports whether that has happened.
func (r *Rollout) awaitDropped(ctx context.Context, e apiserver.Endpoint) (bool, error) {
	isSame := func(other apiserver.Endpoint) bool { return other.Called(e.Address) }

	for began := r.Now(); ; {
		endpoints, err := r.Apiservers.Registry.Endpoints(ctx)
		if err == nil && !slices.ContainsFunc(endpoints, isSame) {
			return true, nil
		}
		if r.Now().Sub(began) >= min(r.Wait, listedTimeout) {
			return false, nil
		}

		r.Progress.Waiting("Kubernetes still lists an apiserver on " + e.Address + ", which does not answer over ssh")
		if err := r.Sleep(ctx, probePause); err != nil {
			return false, err
		}
	}
}

// leavingHosts returns the names and addresses of the hosts whose apiservers are removed by this change or are already gone.
func (r *Rollout) leavingHosts() (hosts []string) {
	for _, d := range r.journal.Departures {
		if d.IsNode || d.host == nil {
			hosts = append(hosts, d.Name, d.Address())
		}
	}
	return hosts
}

func (r *Rollout) excuseLeavingHosts() {
	if r.Apiservers != nil {
		r.Apiservers.Excused = append(r.Apiservers.Excused, r.leavingHosts()...)
	}
}

// isStackedNode reports whether the host is a kubeadm node whose apiserver uses only the local member. Such an
// apiserver keeps its server list, because each kubeadm upgrade would reset the list.
func (h *machine) isStackedNode() bool { return h.IsStacked && h.IsNode }

// rewire runs "etcdha apiserver rewire" on one host at a time. The command leaves a correct server list unchanged.
func (r *Rollout) rewire(ctx context.Context, includeStacked bool) error {
	voters := r.voters()
	hasRestarted := false
	for _, h := range r.apiservers {
		command := []string{"etcdha", "apiserver", "rewire", "--from-members", "--yes", "--write-out=json"}
		switch {
		case !h.isStackedNode():
			command = append(command, "--topology=external", "--endpoints="+strings.Join(voters, ","))
		case !includeStacked:
			continue
		}
		if slices.Equal(h.rewiredTo, voters) && !includeStacked {
			continue
		}

		if h.isStackedNode() {
			r.Progress.Waiting("kube-apiserver on " + h.String() + " has to confirm its list of servers")
		} else {
			r.Progress.Doing(stageRewire.of(h))
		}
		if hasRestarted {
			_ = r.awaitBalancer(ctx) // the next command reports a canceled context
		}

		var result struct {
			Changed bool     `json:"changed"`
			Servers []string `json:"servers"`
		}
		out, err := h.commandWithRetry(ctx, command...)
		if err != nil {
			return err
		}
		if err := json.Unmarshal([]byte(out), &result); err != nil {
			return err
		}

		r.Progress.Done("it uses " + strings.Join(result.Servers, ","))
		h.rewiredTo = voters
		hasRestarted = result.Changed
		if !h.isStackedNode() && len(result.Servers) < len(voters) {
			r.leaveToUser("the apiserver on %s does not use every voter; to see why, run there: %s", h, advice.Command("etcdha apiserver show"))
		}
	}
	return nil
}

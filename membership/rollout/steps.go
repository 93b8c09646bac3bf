package rollout

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/quorum"
)

// A stage is a format string that describes a step on a host. The plan and the progress output use the same text.
type stage string

const (
	stagePrepare      stage = "prepare %s"
	stageAwaitNode    stage = "wait until %s serves the API"
	stageRevive       stage = "start the apiserver on %s, and uncordon it"
	stageRewire       stage = "rewire kube-apiserver on %s"
	stageSetUpService stage = "set up the etcdha service on %s"
	stageDrain        stage = "drain %s, and stop its apiserver"
	stageStopService  stage = "stop the etcdha service on %s"
	stageGuard        stage = "guard %s against an empty disk"
	stageRetire       stage = "stop etcd on %s for good"
	stageDeleteNode   stage = "delete the Node %s"
)

func (s stage) of(host any) string { return fmt.Sprintf(string(s), host) }

// Steps lists in advance the steps that a change will perform on the hosts. When the change runs, it reports the same
// steps to [Progress.Doing], in the same order and wording.
type Steps struct {
	Before map[int][]string // the host steps before each membership step, keyed by its index in the plan
	After  []string         // the steps of [Rollout.Finish]
}

// A forecast simulates a plan on a copy of a [Rollout]. It changes neither the hosts nor the journal.
type forecast struct {
	Rollout
	listed  map[string]bool // steps that are already listed and must not be repeated
	pending []string        // the host steps since the previous membership step
	served  []*arrival      // the new members whose hosts have received the service
}

// predictSteps returns the steps that a checked plan will perform on the hosts.
func (r *Rollout) predictSteps(plan []membership.Planned) Steps {
	f := &forecast{Rollout: *r, listed: make(map[string]bool)}
	f.userTasks = nil
	f.withdrawn = slices.Clone(r.withdrawn)

	for _, a := range f.journal.Arrivals {
		if a.isPending {
			f.add(stagePrepare.of(a.host))
		}
	}

	steps := Steps{Before: make(map[int][]string)}
	for i, p := range plan {
		f.listWithdrawal(plan[i:])
		steps.Before[i] = f.pending
		f.pending = nil
		f.simulate(p.Step)
	}

	f.listFinish()
	steps.After = f.pending
	return steps
}

func (f *forecast) add(step string) {
	if !f.listed[step] {
		f.listed[step] = true
		f.pending = append(f.pending, step)
	}
}

// simulate applies a planned step to the observed state of the cluster.
func (f *forecast) simulate(s membership.Step) {
	if m := f.seen.MemberAt(s.PeerURLs); m != nil && s.ID == 0 {
		s.ID = m.ID // an earlier step of the plan added this member
	}
	f.seen = f.seen.After(s)

	if s.Kind == quorum.Promote { // a new voter makes every apiserver's server list outdated
		for _, h := range f.apiservers {
			delete(f.listed, stageRewire.of(h))
		}
	}
}

// listWithdrawal lists the steps of [Rollout.Withdraw], if the rest of a plan begins with removals.
func (f *forecast) listWithdrawal(rest []membership.Planned) {
	var leaving []quorum.ID
	for _, p := range rest {
		if p.Destructive() && f.seen.NeedsWithdrawal(p.Step.ID, rest) {
			leaving = append(leaving, p.Step.ID)
		} else if p.Step.Kind != quorum.MoveLeader {
			break
		}
	}

	isLive := func(id quorum.ID) bool { return f.seen.Health(f.seen.Member(id)) != membership.Down }
	canWithdraw := f.Apiservers == nil || len(f.seen.Alarms) == 0
	if canWithdraw && slices.ContainsFunc(leaving, isLive) {
		f.withdrawn = append(f.withdrawn, leaving...)
		f.listHostUpdates()
	}
}

// listHostUpdates lists the steps of [Rollout.updateHosts].
func (f *forecast) listHostUpdates() {
	for _, a := range f.journal.Arrivals {
		switch {
		case !a.IsNode, !f.hasArrived(a), a.isNodeUp:
		case a.IsKept:
			f.add(stageRevive.of(a.Name))
		default:
			f.add(stageAwaitNode.of(a.Name))
		}
	}

	for _, h := range f.apiservers {
		if !h.isStackedNode() {
			f.add(stageRewire.of(h))
		}
	}

	hasNewService := f.listNewServices()

	for _, d := range f.journal.Departures {
		if f.needsDrain(d) {
			f.add(stageDrain.of(d.Name))
		}
	}

	for _, d := range f.serviceDepartures(hasNewService) {
		if f.isDue(d) && d.host.HasService {
			f.add(stageStopService.of(d.host))
		}
	}
}

// listNewServices lists the step of [Rollout.installService], and reports whether a new host has the service after it.
func (f *forecast) listNewServices() bool {
	var names []string
	for _, a := range f.serviceArrivals() {
		if f.hasArrived(a) && !slices.Contains(f.served, a) {
			f.served = append(f.served, a)
			names = append(names, a.host.String())
		}
	}

	if len(names) > 0 {
		f.add(stageSetUpService.of(strings.Join(names, ", ")))
	}
	return len(f.served) > 0
}

// listFinish lists the steps of [Rollout.Finish].
func (f *forecast) listFinish() {
	f.listHostUpdates()

	for _, a := range f.journal.Arrivals {
		isNewNode := a.IsNode && !a.IsKept
		// etcdha itself starts a pending member, and configures it to refuse to start without data. Only a member that is
		// already running may still need that configuration, called the guard.
		staysUnguarded := a.host.Etcd.NeedsGuard && !a.isPending
		if isNewNode || staysUnguarded {
			f.add(stageGuard.of(a.Name))
		}
	}

	for _, d := range slices.DeleteFunc(f.departuresLocalLast(), f.keepsHost) {
		if d.host != nil && f.ownsHostEtcd(d) {
			f.add(stageRetire.of(d.host))
		}

		successor, _ := f.seen.Named(d.Name) // a new member may use the same Node name
		if d.IsNode && !f.hasRejoined(d) && successor == nil {
			f.add(stageDeleteNode.of(d.Name))
		}
	}
}

package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/membership/provision"
)

// hasMemberService reports whether a host runs an etcdha service that should be added or removed together with the host's
// etcd member. If the host also runs an apiserver, the service belongs to the whole node and not to the member. For such a
// host, the result is true only if isNode is set, which means that the change adds or removes the whole node.
func (r *Rollout) hasMemberService(h *machine, isNode bool) bool {
	return h != nil && h.HasService && r.isOfMember(h, isNode)
}

func (r *Rollout) isOfMember(h *machine, isNode bool) bool {
	hasMember := slices.Contains(r.staying, h) || r.departureFrom(h) != nil
	return hasMember && (isNode || h.Servers == nil)
}

// serviceArrivals returns the new members whose hosts receive a copy of the local etcdha service.
func (r *Rollout) serviceArrivals() (all []*arrival) {
	for _, a := range r.journal.Arrivals {
		i := slices.IndexFunc(r.hosts, func(h *machine) bool { return r.hasMemberService(h, a.IsNode) })
		switch {
		case a.host.HasService, i < 0:
		case r.hasMemberService(r.local, a.IsNode):
			all = append(all, a)
		default: // the service can only be copied from a host that has it
			r.leaveToUser("on %s: %s", r.hosts[i], advice.Command("etcdha init --hosts "+a.Address()))
		}
	}
	return all
}

// remainingServiceHosts returns the hosts that stay in the cluster and run the etcdha service.
func (r *Rollout) remainingServiceHosts() []*machine {
	return slices.DeleteFunc(slices.Clone(r.hosts), func(h *machine) bool {
		isOfCluster := slices.Contains(r.staying, h) || slices.Contains(r.apiservers, h) || r.arrivalAt(h) != nil
		return !isOfCluster || !h.HasService
	})
}

// serviceDepartures returns the leaving members from whose hosts the etcdha service must be removed. If no other host of
// the cluster would run the service, the service is not removed, because its host may have the only copy of the service's
// key.
func (r *Rollout) serviceDepartures(hasOtherService bool) (all []*departure) {
	hasOtherService = hasOtherService || len(r.remainingServiceHosts()) > 0
	for _, d := range r.journal.Departures {
		switch h := d.host; {
		case h == nil, d.isUndone(), h.Clusters == 0, r.arrivalAt(h) != nil, !r.isOfMember(h, d.IsNode):
		case !r.ownsHostEtcd(d) && h.Etcd.File != "": // the host has been reinstalled
		case !r.ownsHostEtcd(d) && h.HasService && !r.isResponding(d):
			r.leaveToUser("%s still has the etcdha service and its secrets; if they are of this cluster, %s", h, advice.CleanUp)
		case h.Clusters > 1:
			r.leaveToUser("the service on %s has other clusters, too: remove this one from its configuration", h)
		case hasOtherService:
			all = append(all, d)
		default:
			r.leaveToUser("only %s has the etcdha service. Move it, or backups stop: docs/init.md", h)
		}
	}
	return all
}

// isResponding reports whether a leaving member still responds. Its host is then in use for this cluster, even without a unit for etcd.
func (r *Rollout) isResponding(d *departure) bool {
	m := r.seen.Member(d.ID)
	return m != nil && m.Status != nil
}

// checkServiceVersions returns an error if a new host has a different etcdha version installed, or no place for a copy. The service
// setup would otherwise fail only after the member is promoted.
func (r *Rollout) checkServiceVersions(ctx context.Context, _ *Work) error {
	wanted := r.Session.Program.Version
	for _, a := range r.serviceArrivals() {
		if !a.isPending {
			continue
		}

		own, err := provision.FindEtcdha.On(ctx, a.host, r.local.Program)
		if err != nil {
			return err
		}
		if own != "" && own != wanted {
			return fail.WithHint(fmt.Errorf("%s has %s, but its service needs %s", a.host, own, wanted),
				"install that version there, or remove etcdha from that host, so that it gets a copy")
		}
	}
	return nil
}

func (r *Rollout) planService(w *Work) {
	arrivals := r.serviceArrivals()
	for _, a := range arrivals {
		a.mayLackService = r.isLeftOver(a)
		r.reportMissingCAKey(a)
		if err := provision.CheckHostName(a.host.String(), a.host.Name, a.host.otherNames()); err != nil {
			w.advise(advice.Hintf("%v: %s", err, fail.Hint(err)))
		}

		w.add(a.host, "set up the etcdha service, with its own user")
		w.addPaths(a.host, "give that user the store %s", r.local.StoreDirs)
		for _, dir := range r.local.StoreDirs {
			w.warn("unless " + dir + " is on shared storage, each host will see only its own backups and change log")
		}
	}

	for _, h := range r.postponedAudits() {
		w.add(h, "schedule the daily audit of the etcdha service")
	}

	for _, d := range r.serviceDepartures(len(arrivals) > 0) {
		w.add(d.host, "stop the etcdha service, and delete its configuration and secrets")
		for _, dir := range d.host.StoreDirs {
			r.leaveToUser("unless %s is on shared storage, its backups stay on %s: see %s",
				dir, d.host, advice.Command("etcdha snapshot copy --help"))
		}
	}

	for _, line := range r.userTasks {
		w.advise(advice.Hintf("left to you: %s", line))
	}
}

// isLeftOver reports whether a failure to set up the etcdha service on a new member's host can be tolerated. This is so if
// an earlier command added that member, the current command adds or removes a different member, and another host keeps
// taking backups. Without this exception, one failed setup would block every later membership change.
func (r *Rollout) isLeftOver(a *arrival) bool {
	isComing := func(a *arrival) bool { return !r.hasArrived(a) }
	hasOtherWork := len(r.journal.Departures) > 0 || slices.ContainsFunc(r.journal.Arrivals, isComing)
	return r.hasArrived(a) && hasOtherWork && len(r.remainingServiceHosts()) > 0
}

func (r *Rollout) hasArrived(a *arrival) bool {
	m := r.seen.MemberAt(a.PeerURLs)
	return m != nil && !m.Learner
}

// reportMissingCAKey warns the user if the local host's backups include the key of etcd's CA, but a new host's backups will not.
func (r *Rollout) reportMissingCAKey(a *arrival) {
	key := r.local.KeptCAKey
	// A new control-plane node needs no warning, because kubeadm copies the CA's key to every such node.
	if key != "" && !a.IsNode && !slices.Contains(a.host.CAKeys, key) {
		r.leaveToUser("%s does not get the key of etcd's CA, so its backups will lack it: copy %s of %s there, or to a safe place",
			a.host, key, r.local)
	}
}

// stopServices stops the etcdha service on the leaving hosts. It runs before the members are removed, because the
// service would report the removal as a failure.
func (r *Rollout) stopServices(ctx context.Context) error {
	for _, d := range r.serviceDepartures(false) {
		if !r.isDue(d) {
			continue
		}

		if d.host.HasService {
			r.Progress.Doing(stageStopService.of(d.host))
		}
		if _, err := provision.StopService.On(ctx, d.host, provision.None{}); err != nil {
			return err
		}
		d.host.HasService = false
	}
	return nil
}

// deleteSecrets deletes the service's configuration and secrets from the leaving hosts. It must run last, because
// resuming the command needs the configuration.
func (r *Rollout) deleteSecrets(ctx context.Context) error {
	var elsewhere []string
	for _, h := range r.remainingServiceHosts() {
		elsewhere = append(elsewhere, h.Secrets...)
	}

	for _, d := range r.serviceDepartures(false) {
		kept, err := provision.DeleteSecrets.On(ctx, d.host, elsewhere)
		if err != nil {
			return err
		}
		if len(kept) > 0 {
			r.leaveToUser("only %s has these files of the service; save or delete them: %s", d.host, strings.Join(kept, " "))
		}
	}
	return nil
}

func (r *Rollout) setEndpoints(ctx context.Context) error {
	e := provision.Endpoints{Current: r.voters()}
	for _, d := range r.journal.Departures {
		e.Removed = append(e.Removed, d.ClientURLs...)
	}

	for _, h := range r.hosts {
		if h.Clusters == 0 || len(e.Current) == 0 {
			continue
		}

		hasChanged, err := provision.SetEndpoints.On(ctx, h, e)
		if err != nil {
			r.leaveToUser("set the endpoints of the etcdha service to %s (%v)", strings.Join(e.Current, ", "), err)
		} else if hasChanged {
			r.Progress.Done("the etcdha service on " + h.String() + " has the new endpoints")
		}
	}
	return ctx.Err()
}

// postponedAudits returns the hosts on which the change schedules the audit job. "etcdha init" postpones that job until the
// control plane is large enough. Only the change that makes it large enough schedules the job.
func (r *Rollout) postponedAudits() []*machine {
	// In a resumed change, the nodes that have already joined are both staying and arriving.
	nodes := slices.DeleteFunc(slices.Clone(r.staying), func(h *machine) bool { return h.Servers == nil || r.arrivalAt(h) != nil })
	before := len(nodes)

	for _, a := range r.journal.Arrivals {
		if a.IsNode {
			nodes = append(nodes, a.host)
		}
		if a.IsNode && a.IsKept {
			before++
		}
	}
	for _, d := range r.journal.Departures {
		if d.IsNode && !d.isUndone() {
			before++
		}
	}

	if before >= provision.AuditedNodes || len(nodes) < provision.AuditedNodes {
		return nil
	}
	return slices.DeleteFunc(nodes, func(h *machine) bool { return !h.HasPostponedAudit })
}

func (r *Rollout) scheduleAudits(ctx context.Context) error {
	for _, h := range r.postponedAudits() {
		if _, err := provision.ScheduleAudit.On(ctx, h, provision.None{}); err != nil {
			r.leaveToUser("schedule the audit job of the etcdha service on %s: docs/audit.md (%v)", h, err)
		}
		h.HasPostponedAudit = false
	}
	return ctx.Err()
}

// installService copies the local etcdha service to the hosts of the new voters. It sets up all hosts concurrently.
// This is safe because they have no service to disturb, and the configuration already works on the local host.
func (r *Rollout) installService(ctx context.Context) error {
	var due []*arrival
	var names []string
	for _, a := range r.serviceArrivals() {
		if r.hasArrived(a) && !a.hasFailedService {
			due = append(due, a)
			names = append(names, a.host.String())
		}
	}
	if len(due) == 0 {
		return nil
	}

	r.Progress.Doing(stageSetUpService.of(strings.Join(names, ", ")))
	installation, err := r.local.command(ctx, "etcdha", "init", "--step", provision.PackStep)
	if err != nil {
		return err
	}

	defer time.AfterFunc(10*time.Second, func() { r.Progress.Waiting("each new service proves that it works") }).Stop()

	printed := make([]string, len(due))
	errs := make([]error, len(due))
	var all fail.Group
	for i, a := range due {
		all.Go(func() { printed[i], errs[i] = a.host.Run(ctx, provision.JoinService([]byte(installation))) })
	}
	all.Wait()

	for i, a := range due {
		errs[i] = r.recordServiceResult(a, printed[i], errs[i])
	}
	return cmp.Or(errors.Join(errs...), ctx.Err())
}

// recordServiceResult records the result of setting up the service on a host. It returns an error only if the failure
// must end the command.
func (r *Rollout) recordServiceResult(a *arrival, printed string, err error) error {
	if err == nil {
		a.host.HasService = true
		return nil
	}

	for line := range strings.Lines(printed) {
		r.Progress.Done(a.host.String() + ": " + strings.TrimSuffix(line, "\n"))
	}
	if !a.mayLackService {
		return fmt.Errorf("set up the etcdha service on %w", err) // err begins with the host name
	}

	a.hasFailedService = true
	r.leaveToUser("%s takes no backups; on a host with the service, run: %s (%v)",
		a.host, advice.Command("etcdha init --hosts "+a.Address()), err)
	return nil
}

package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/etcdclient"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/provision"
	"github.com/etcdha/etcdha/membership/quorum"
)

// Prepare installs everything that the new hosts need, but starts nothing. Call it after the user has approved the
// result of [Rollout.Check].
func (r *Rollout) Prepare(ctx context.Context) error {
	if len(r.kept) > 0 && r.Apiservers != nil && len(r.seen.Alarms) == 0 {
		if err := r.Apiservers.Registry.Readmit(ctx, r.kept...); err != nil {
			return err
		}
	}

	if err := r.writeJournal(ctx); err != nil {
		return err
	}
	r.excuseLeavingHosts()

	for _, a := range r.journal.Arrivals {
		if !a.isPending {
			continue
		}

		r.Progress.Doing(stagePrepare.of(a.host))
		prepare := r.prepareMember
		if a.IsNode {
			prepare = r.prepareNode
		}
		if err := prepare(ctx, a); err != nil {
			return err
		}
	}
	return nil
}

func (r *Rollout) prepareMember(ctx context.Context, a *arrival) (err error) {
	if a.hasIdleEtcd || a.isClone {
		if _, err := a.host.command(ctx, "etcdha", "host", "set-aside"); err != nil {
			return err
		}
	}

	if a.needs.Program {
		if err := remote.Copy(ctx, a.host, provision.PendingProgram, r.model.host, r.model.Program); err != nil {
			return fmt.Errorf("copy etcd from %s to %s: %w", r.model.host, a.host, err)
		}
	}

	for i := range a.member.Certificates {
		c := &a.member.Certificates[i]
		signer := a.signers[c.CertFile]
		if signer == nil {
			continue
		}

		c.PublicKey, err = provision.MakeKey.On(ctx, a.host, *c)
		if err != nil {
			return err
		}
		c.Issued, err = provision.Sign.On(ctx, signer, *c)
		if err != nil {
			return err
		}
	}

	_, err = provision.Install.On(ctx, a.host, a.member)
	return err
}

// Start starts etcd on the host of the member that a [membership.EventStart] names.
func (r *Rollout) Start(ctx context.Context, event membership.Event) error {
	i := slices.IndexFunc(r.journal.Arrivals, func(a *arrival) bool { return slices.Contains(event.Member.PeerURLs, a.PeerURLs[0]) })
	if i < 0 || !r.journal.Arrivals[i].isPending {
		return nil // nothing to start: the member's etcd was already running a moment ago
	}
	a := r.journal.Arrivals[i]
	a.isPending = false

	if a.IsNode {
		join := r.joinOf(a)
		id, err := strconv.ParseUint(event.Member.ID, 16, 64)
		if err != nil {
			return err
		}

		join.Learner = r.owner(quorum.ID(id))
		_, err = provision.JoinNode.On(ctx, a.host, join)
		return withJoinHint(a, err)
	}

	if err := a.host.inspect(ctx); err != nil {
		return err
	}
	hasOwnData := quorum.ID(a.host.Etcd.Owner.Member).String() == event.Member.ID
	if isUsed := a.needs.HasOldData || r.departureFrom(a.host) != nil; isUsed && !hasOwnData {
		if _, err := a.host.command(ctx, "etcdha", "host", "set-aside"); err != nil {
			return err
		}
	}

	_, err := provision.Start.On(ctx, a.host, provision.Launch{Cluster: event.Start.InitialCluster, Wait: r.Wait})
	if _, isOfHost := errors.AsType[*remote.Failure](err); isOfHost {
		r.failed = a
	}
	return err
}

// Lost records which of the members to be removed are down. [membership.Executor] calls Lost. No client depends on a
// member that is down, so updating the hosts' lists of etcd servers can wait until the end of the change.
func (r *Rollout) Lost(members []quorum.ID) { r.lost = members }

// Withdraw implements [membership.Apiservers]: it makes the apiservers stop using the members that are about to be
// removed. It also gives the hosts the settings that they will have after the whole change. Those settings are already
// known at this point, because the removal of healthy members comes last in a plan.
func (r *Rollout) Withdraw(ctx context.Context, clusterID uint64, members []membership.Listed) error {
	withdraw := func() error {
		if r.Apiservers == nil {
			return nil
		}
		r.Apiservers.Lost(r.lost)
		return r.Apiservers.Withdraw(ctx, clusterID, members)
	}

	isLive := func(m membership.Listed) bool { return !slices.Contains(r.lost, m.ID) }
	if !slices.ContainsFunc(members, isLive) {
		return nil
	}

	err := withdraw()
	_, isUsed := errors.AsType[*membership.StillUsed](err)
	isNew := func(m membership.Listed) bool { return !slices.Contains(r.withdrawn, m.ID) }
	if err != nil && !isUsed || !slices.ContainsFunc(members, isNew) {
		return err
	}

	endpoints := r.voters()
	for _, m := range members {
		endpoints = append(endpoints, m.ClientURLs...)
	}
	seen, err := r.Observe(ctx, endpoints)
	if err != nil {
		return err
	}
	r.seen = seen

	for _, m := range members {
		r.withdrawn = append(r.withdrawn, m.ID)
	}
	if err := r.updateHosts(ctx, isUsed); err != nil {
		// Mark the error as ErrUnsafe, so that [membership.Executor] does not retry.
		return fail.As(fail.ErrUnsafe, err)
	}

	return withdraw()
}

// Readmit implements [membership.Apiservers].
func (r *Rollout) Readmit(ctx context.Context, ids []quorum.ID) error {
	if r.Apiservers == nil {
		return nil
	}
	return r.Apiservers.Readmit(ctx, ids)
}

// updateHosts points the apiservers and the etcdha service at the remaining voters. It also drains the leaving nodes and
// stops their etcdha services. A stacked apiserver uses only the etcd on its own host, and is normally skipped. If
// includeStacked is set, stacked apiservers also confirm their lists of etcd servers.
func (r *Rollout) updateHosts(ctx context.Context, includeStacked bool) error {
	if err := r.awaitNodes(ctx); err != nil {
		return err
	}
	if err := r.rewire(ctx, includeStacked); err != nil {
		return err
	}

	// The configuration is edited before installService copies it to the new hosts.
	for _, step := range []func(context.Context) error{r.setEndpoints, r.scheduleAudits, r.installService, r.drainNodes, r.stopServices} {
		if err := step(ctx); err != nil {
			return err
		}
	}
	return nil
}

// isDue reports whether a leaving member has been removed or is about to be removed.
func (r *Rollout) isDue(d *departure) bool {
	return slices.Contains(r.withdrawn, d.ID) || r.seen.Member(d.ID) == nil
}

// voters returns one client URL for each voter that stays in the cluster.
func (r *Rollout) voters() (urls []string) {
	for _, m := range r.seen.Listed() {
		i := slices.IndexFunc(m.ClientURLs, func(url string) bool { return !etcdclient.OnLoopback(url) })
		if !m.Learner && !r.leaves(m.ID) && i >= 0 {
			urls = append(urls, m.ClientURLs[i])
		}
	}

	slices.Sort(urls)
	return urls
}

// Finish completes the work on the hosts after the last membership step. It returns the tasks that are left for the user.
func (r *Rollout) Finish(ctx context.Context, seen *membership.Observation) (left []advice.Hint, _ error) {
	r.seen = seen
	// Record the members once more. The last membership step may have been taken by kubeadm or by an interrupted command,
	// and so may not be recorded yet.
	r.RecordMembers(ctx, seen)

	if err := r.updateHosts(ctx, false); err != nil {
		return nil, err
	}

	for _, a := range r.journal.Arrivals {
		if err := r.guardArrival(ctx, a); err != nil {
			return nil, err
		}
	}

	hasNewNode := slices.ContainsFunc(r.journal.Arrivals, func(a *arrival) bool { return a.IsNode && !a.IsKept })
	for _, h := range r.staying {
		// Suggest "etcdha member guard" for the existing members now. That command restarts etcd, and the new node lets
		// the cluster tolerate such a restart.
		if hasNewNode && h.Etcd.NeedsGuard && r.arrivalAt(h) == nil {
			r.leaveToUser("on %s: %s", h, memberGuard)
		}
	}

	r.revokeInvitation(ctx)
	for _, d := range r.departuresLocalLast() {
		if err := r.retire(ctx, d); err != nil {
			return nil, err
		}
	}
	if err := r.deleteSecrets(ctx); err != nil {
		return nil, err
	}

	isGone := func(d *departure) bool { return !d.isUndone() && r.seen.MemberAt(d.PeerURLs) == nil }
	if slices.ContainsFunc(r.journal.Departures, isGone) {
		r.leaveToUser("point other clients of etcd, such as cron jobs, at %s", strings.Join(r.voters(), ","))
	}

	r.journal = journal{}
	return r.userTasks, r.writeJournal(ctx)
}

// guardArrival runs "etcdha member guard" for a new member, which makes the member's etcd refuse to start without data. It
// skips an etcd that already refuses. On a new control-plane node it never skips the command, because the command must
// also add the setting to kubeadm's configuration.
func (r *Rollout) guardArrival(ctx context.Context, a *arrival) error {
	isNewNode := a.IsNode && !a.IsKept
	if isNewNode {
		r.leaveToUser("add %s (%s) to the load balancer", a.host, a.Address())
	}

	if err := a.host.inspect(ctx); err != nil || !a.host.Etcd.NeedsGuard && !isNewNode {
		return err
	}

	r.Progress.Doing(stageGuard.of(a.Name))
	// A failure only leaves a task for the user. "etcdha member guard" has to restart etcd, and may refuse to do so, for
	// example in a cluster of two voters.
	if _, err := a.host.command(ctx, "etcdha", "member", "guard", "--yes"); err != nil {
		r.Progress.Done(err.Error())
		r.leaveToUser("on %s: %s", a.host, memberGuard)
	}
	return ctx.Err()
}

// departuresLocalLast returns the leaving members, with the member of the local host last. Once its data is set aside,
// the local host can no longer find the cluster.
func (r *Rollout) departuresLocalLast() []*departure {
	var others, own []*departure
	for _, d := range r.journal.Departures {
		if d.host == r.local {
			own = append(own, d)
		} else {
			others = append(others, d)
		}
	}
	return append(others, own...)
}

// keepsHost reports whether the host of a leaving member still runs either that member or its replacement.
func (r *Rollout) keepsHost(d *departure) bool {
	return r.seen.Member(d.ID) != nil || d.host != nil && r.arrivalAt(d.host) != nil
}

// retire permanently stops etcd on the host of a removed member, and deletes its Node if the whole node is removed.
func (r *Rollout) retire(ctx context.Context, d *departure) error {
	switch h := d.host; {
	case r.keepsHost(d):
		return nil
	case h == nil:
		// Do not suggest a command. When the host returns, its name and address may belong to another member.
		r.leaveToUser("if the host of %s returns, %s; if it had the service, see docs/keys.md", d.Name, advice.CleanUp)
	case !r.ownsHostEtcd(d):
		r.leaveToUser("make sure that nothing starts %s on %s again", d.Name, h)
	default:
		if err := r.awaitOtherAPI(ctx, d); err != nil {
			return err
		}

		if !h.isRetiring { // print the step only once, even if two members leave this host
			r.Progress.Doing(stageRetire.of(h))
		}
		h.isRetiring = true

		out, err := h.command(ctx, "etcdha", "host", "set-aside")
		if err != nil {
			return err
		}
		r.Progress.Done(strings.TrimSpace(out))
		r.hasRetiredLocal = r.hasRetiredLocal || h == r.local

		if err := r.uninstall(ctx, d); err != nil {
			return err
		}
		if h.Etcd.Owner.Cluster != 0 {
			r.leaveToUser("the data that were set aside on %s hold every Secret: delete them when you no longer need them", h)
		}
	}

	if d.IsNode {
		return r.deleteNode(ctx, d)
	}
	return nil
}

// LeavesHere reports whether the change removes the member of the local host without adding a replacement on the same host.
func (r *Rollout) LeavesHere() bool {
	return r.local != nil && r.departureFrom(r.local) != nil && r.arrivalAt(r.local) == nil
}

// HasRetiredHere reports whether [Rollout.Finish] has permanently stopped etcd on the local host.
func (r *Rollout) HasRetiredHere() bool { return r.hasRetiredLocal }

// uninstall keeps the stopped etcd of a host from starting again.
func (r *Rollout) uninstall(ctx context.Context, d *departure) error {
	if d.IsNode {
		_, err := provision.ResetNode.On(ctx, d.host, provision.None{})
		return err
	}

	if d.isUndone() && !d.IsSetUp {
		r.reportKeptSetup(d.host)
		return nil
	}

	_, err := provision.Retire.On(ctx, d.host, d.isUndone())
	if errors.Is(err, fail.ErrUnsafe) { // etcd's settings are in a file that etcdha does not edit
		r.leaveToUser("remove the package of etcd from %s, or mask its unit: a start would make an empty cluster", d.host)
		return nil
	}
	return err
}

// reportKeptSetup tells the user that an etcd unit or manifest remains on a host after a canceled change. etcdha does not
// remove the file, because the file may have existed before the change.
func (r *Rollout) reportKeptSetup(h *machine) {
	if h.Etcd.File != "" {
		r.leaveToUser("%s keeps %s and its certificates: delete them unless you need them", h, h.Etcd.File)
	}
}

package rollout

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/remote"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/quorum"
	"github.com/etcdha/etcdha/membership/unfinished"
)

// Commands that several messages advise.
const (
	setAside    advice.Command = "etcdha host set-aside"
	memberGuard advice.Command = "etcdha member guard"
)

// Work describes what a change will do on the hosts.
type Work struct {
	Steps    Steps // set only for a membership change, not for a restart
	Lines    []Line
	Warnings []advice.Hint

	// NeedsBackup is set if a restart upgrades the cluster beyond the point of no return. It is not set if the restart has to
	// repair the cluster first, because nothing may delay that.
	NeedsBackup bool

	// Unreachable lists the hosts of dead members that the change would abandon. The user must still confirm this,
	// because the hosts are not in [Options.Gone].
	Unreachable []string
}

// A Line describes one action on one host.
type Line struct {
	Host string `json:"host"`
	What string `json:"what"`
}

func (w *Work) add(host any, format string, args ...any) {
	w.Lines = append(w.Lines, Line{fmt.Sprint(host), fmt.Sprintf(format, args...)})
}

// warn adds a warning that advises no command.
func (w *Work) warn(warning string) { w.advise(advice.Prose(warning)) }

// advise adds a warning that may advise a command.
func (w *Work) advise(warning advice.Hint) { w.Warnings = appendNew(w.Warnings, warning) }

// Check logs in to all hosts that a plan affects, and returns the work to be done on them. It returns an error if a
// host is unsuitable. It changes nothing.
func (r *Rollout) Check(ctx context.Context, seen *membership.Observation, plan []membership.Planned) (*Work, error) {
	r.seen = seen
	r.merge(plan)

	w := new(Work)
	for _, check := range []func(context.Context, *Work) error{
		r.reachMembers, r.checkPrepared, r.checkDepartures, r.checkArrivals, r.reachApiservers, r.checkPorts, r.planRewiring,
		r.checkCertificates, r.checkServiceVersions, r.checkServiceFiles, r.checkRemainingAPI, r.checkAPIPorts,
	} {
		if err := check(ctx, w); err != nil {
			return nil, err
		}
	}

	r.checkCAKey()
	r.planService(w)
	w.Steps = r.predictSteps(plan)
	if len(seen.Alarms) > 0 {
		w.advise(advice.Hintf("during an alarm, etcd cannot note the hosts: if the command is interrupted, run %s on removed ones", setAside))
	}
	return w, nil
}

// Unfinished returns findings for the unfinished work of earlier commands, as recorded in etcd and on the hosts. Call
// it after [Rollout.Check].
func (r *Rollout) Unfinished() []membership.Finding { return r.unfinishedFor(r.resumeCommand()) }

func (r *Rollout) unfinishedFor(running string) []membership.Finding {
	all := slices.Clone(r.earlier)
	for _, h := range r.hosts {
		all = append(all, h.Unfinished...)
	}
	return unfinished.FindingsFor(running, all...)
}

func (r *Rollout) reachLocal(ctx context.Context) (err error) {
	if r.IsRoot && r.local == nil {
		r.local, err = r.reach(ctx, remote.Target{Typed: remote.Destination{Host: "localhost"}})
	}
	return err
}

func (r *Rollout) reachMembers(ctx context.Context, w *Work) (err error) {
	if err := r.reachLocal(ctx); err != nil {
		return err
	}

	for _, a := range r.journal.Arrivals {
		a.host, err = r.reach(ctx, r.target(&a.place))
		if err != nil {
			return err
		}
	}

	r.staying = nil
	for _, m := range r.seen.Listed() {
		if m.Learner || m.Status == nil || r.leaves(m.ID) {
			continue
		}

		h, err := r.reachMember(ctx, m)
		if err != nil {
			return err
		}
		r.staying = append(r.staying, h)
	}

	if err := r.reachDepartures(ctx); err != nil {
		return err
	}

	for _, h := range r.hosts {
		d := r.departureFrom(h)
		hasMember := h.Etcd.Owner.Cluster == r.seen.ClusterID || d != nil && r.ownsHostEtcd(d) // a leaving member may have lost its data
		isConcerned := hasMember || r.arrivalAt(h) != nil || slices.Contains(r.staying, h)
		if !isConcerned {
			continue
		}

		refusal := h.Etcd.Refusal
		if r.arrivalAt(h) != nil || d != nil { // etcd is started or stopped only on these hosts
			refusal = h.Etcd.Unmanageable
		}
		if err := refusal.Err(); err != nil {
			return fail.As(fail.ErrUnsafe, fmt.Errorf("%s: %w", h, err))
		}
		w.advise(h.Etcd.WarningAdvice())
	}

	return ctx.Err()
}

// reachDepartures logs in to the hosts that leave the cluster.
//
// Each host reports its own addresses. If two hosts claim the same address, the first login wins. Hosts that still have
// a member therefore go first.
func (r *Rollout) reachDepartures(ctx context.Context) error {
	var members, others []*departure
	for _, d := range r.journal.Departures {
		if r.seen.Member(d.ID) != nil {
			members = append(members, d)
		} else {
			others = append(others, d)
		}
	}

	for _, d := range slices.Concat(members, others) {
		if r.isDeclaredGone(d) && r.hostAt(ctx, d.Address()) == nil {
			d.err = errors.New("you have declared it gone")
			continue
		}

		d.host, d.err = r.reach(ctx, r.target(&d.place))
		if remote.IsLockedOut(d.err) {
			return d.err
		}
	}
	return nil
}

// checkPrepared examines the hosts that an earlier command prepared for a new member that never joined. The journal (the
// record of the unfinished change) lists these hosts for cleanup. checkPrepared drops a host from the journal if the host
// needs no cleanup. It also drops unreachable hosts, so that they do not block the current change.
func (r *Rollout) checkPrepared(_ context.Context, _ *Work) error {
	r.journal.Departures = slices.DeleteFunc(r.journal.Departures, func(d *departure) bool {
		if d.ID == 0 && d.host == nil {
			r.leaveToUser("if %s returns, remove the unit or manifest of etcd that was written for it (%v)", d.Name, d.err)
		} else if d.ID == 0 && !d.IsSetUp && d.host.Etcd.Owner.Member == 0 {
			r.reportKeptSetup(d.host)
		}
		return d.ID == 0 && (d.host == nil || !r.ownsHostEtcd(d))
	})
	return nil
}

func (r *Rollout) checkDepartures(ctx context.Context, w *Work) error {
	for _, d := range r.journal.Departures {
		m := r.seen.Member(d.ID)
		switch h := d.host; {
		case h == nil && m != nil && m.Status != nil:
			return d.err // the member responds, so its host still exists
		case h == nil:
			if !r.isDeclaredGone(d) {
				w.Unreachable = append(w.Unreachable, d.Name)
			}
			d.IsGone = true

			isReused := slices.ContainsFunc(r.journal.Arrivals, func(a *arrival) bool { return a.Name == d.Name })
			w.add(d.Name, "give up the host (%v)", d.err)
			if d.IsNode {
				w.add(d.Name, "delete the Node")
			} else if r.seen.HasStackedPod(d.Name) && !isReused {
				r.leaveToUser("kubeadm upgrade refuses while the Node %s exists; to delete it: %s", d.Name, advice.Nodes.RemoveLost(d.Name))
			}
		case r.arrivalAt(h) != nil:
		case !r.ownsHostEtcd(d):
			w.add(h, "leave its etcd as it is: it has no unit or manifest of this member")
		case d.isUndone():
			w.add(h, "take back what was prepared for %s", d.Name)
		case d.IsNode:
			w.add(h, "drain the node, stop its apiserver and etcd, set the data aside, run kubeadm reset, and delete the Node")
		case h.isStackedNode():
			return fail.WithHint(fail.Unsafef("%s is a control-plane node, and its apiserver uses only its own member", h),
				"to remove the whole node, add --control-plane\nto keep the node, first move its apiserver: docs/external-etcd.md")
		default:
			w.add(h, "stop etcd for good, and set its data aside")
		}

		if isOwn := d.host != nil && d.host == r.local; isOwn && r.arrivalAt(d.host) == nil {
			w.warn("if the command is interrupted after it has removed this host, install etcdha on a host that stays, and repeat it there")
		}
		if d.IsNode {
			if err := r.checkLeavingNode(ctx, d); err != nil {
				return err
			}
		}
	}
	return nil
}

// checkCAKey reminds the user to save the CA's key if it exists only on hosts that leave the cluster.
func (r *Rollout) checkCAKey() {
	holders := slices.DeleteFunc(slices.Clone(r.hosts), func(h *machine) bool { return len(h.CAKeys) == 0 })
	stays := func(h *machine) bool { return r.departureFrom(h) == nil || r.arrivalAt(h) != nil }
	// No reminder is needed if the change adds or removes whole control-plane nodes, because kubeadm copies the CA's key
	// to every such node.
	if len(holders) > 0 && !r.WholeNodes && !slices.ContainsFunc(holders, stays) {
		r.leaveToUser("keep %s of %s: no other member has the key of the CA", holders[0].CAKeys[0], holders[0])
	}
}

// isDeclaredGone reports whether the user has declared the host of a member lost. It returns false if the member still responds.
func (r *Rollout) isDeclaredGone(d *departure) bool {
	if r.isResponding(d) {
		return false
	}
	return d.IsGone || slices.ContainsFunc(r.Gone, d.isCalled)
}

// ownsHostEtcd reports whether the etcd on d's host still belongs to the leaving member. The host may have been reinstalled.
func (r *Rollout) ownsHostEtcd(d *departure) bool {
	e := d.host.Etcd
	hasData := e.Owner != (datadir.Owner{})

	// An ID of 0 means that the host was prepared for a new member, which is not in the cluster. The host may still have
	// the data of that member, if the member was added as a learner and then removed because it did not start in time.
	if d.ID == 0 {
		isOfLearner := e.Owner.Cluster == r.seen.ClusterID && r.seen.Member(quorum.ID(e.Owner.Member)) == nil
		if !d.IsSetUp || hasData && !isOfLearner {
			return false
		}
	} else if hasData {
		return e.Owner == r.owner(d.ID)
	}

	return d.host.JoinFailed || e.File != "" && slices.Equal(d.host.peerURLs(), d.PeerURLs)
}

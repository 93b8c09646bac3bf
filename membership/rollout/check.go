package rollout

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/membership"
)

// Work is what a change does on the hosts.
type Work struct {
	Lines    []Line
	Warnings []string
	// Unreachable has the hosts of dead members that the change would give up. Unlike [Options.Gone], they still need consent.
	Unreachable []string
}

// A Line says what happens on one host.
type Line struct {
	Host string `json:"host"`
	What string `json:"what"`
}

func (w *Work) add(host any, format string, args ...any) {
	w.Lines = append(w.Lines, Line{fmt.Sprint(host), fmt.Sprintf(format, args...)})
}

func (w *Work) warn(warning string) {
	if warning != "" && !slices.Contains(w.Warnings, warning) {
		w.Warnings = append(w.Warnings, warning)
	}
}

// Check logs in to all hosts of a plan, and refuses it if one of them is not fit. It changes nothing.
func (r *Rollout) Check(ctx context.Context, seen *membership.Observation, plan []membership.Planned) (*Work, error) {
	r.seen = seen
	r.merge(plan)
	w := new(Work)
	for _, check := range []func(context.Context, *Work) error{
		r.reachMembers, r.checkDepartures, r.checkArrivals, r.reachApiservers, r.planRewiring, r.checkCertificates,
	} {
		if err := check(ctx, w); err != nil {
			return nil, err
		}
	}
	r.checkCAKey()
	r.planService(w)
	if len(seen.Alarms) > 0 {
		w.warn("during an alarm, etcd cannot note the hosts: if the command is interrupted, run etcdha host set-aside on removed ones")
	}
	return w, nil
}

func (r *Rollout) reachHere(ctx context.Context) (err error) {
	if os.Geteuid() == 0 && runtime.GOOS == "linux" {
		r.here, err = r.reach(ctx, "this host", "localhost")
	}
	return err
}

func (r *Rollout) reachMembers(ctx context.Context, w *Work) (err error) {
	if err := r.reachHere(ctx); err != nil {
		return err
	}
	for _, a := range r.journal.Arrivals {
		if a.host, err = r.reachAt(ctx, a.address(), a.Name, cmp.Or(r.typed[a.Name], a.Destination)); err != nil {
			return err
		}
		a.Destination = a.host.destination
	}
	for _, d := range r.journal.Departures {
		if r.isGivenUp(d) && r.hostAt(ctx, d.address()) == nil {
			d.err = errors.New("you have declared it gone")
			continue
		}
		if d.host, d.err = r.reachAt(ctx, d.address(), d.Name, d.Destination); errors.Is(d.err, errLocked) {
			return d.err
		}
	}
	r.staying = nil
	for _, m := range r.seen.Listed() {
		if m.Learner || m.Status == nil || r.leaves(m.ID) {
			continue
		}
		h, err := r.reachAt(ctx, (&place{PeerURLs: m.PeerURLs}).address(), m.Name, r.typed[m.Name])
		if err != nil {
			return err
		}
		r.staying = append(r.staying, h)
	}
	for _, h := range r.hosts {
		isConcerned := h.Etcd.Owner.Cluster == r.seen.ClusterID || r.arrivalAt(h) != nil || slices.Contains(r.staying, h)
		if err := h.Etcd.Refusal.Err(); isConcerned && err != nil {
			return fail.As(fail.ErrUnsafe, fmt.Errorf("%s: %w", h, err))
		} else if isConcerned {
			w.warn(h.Etcd.Warning)
		}
	}
	return ctx.Err()
}

func (r *Rollout) checkDepartures(ctx context.Context, w *Work) error {
	for _, d := range r.journal.Departures {
		m := r.seen.Member(d.ID)
		switch h := d.host; {
		case h == nil && m != nil && m.Status != nil:
			return d.err // its member answers, so the host is not gone
		case h == nil:
			if !r.isGivenUp(d) {
				w.Unreachable = append(w.Unreachable, d.Name)
			}
			d.IsGone = true
			w.add(d.Name, "give up the host (%v)", d.err)
		case r.arrivalAt(h) != nil:
		case !r.isStillOf(d):
			w.add(h, "leave it as it is: it has no unit or manifest of this member")
		case d.IsNode:
			w.add(h, "drain the node, stop its apiserver and etcd, set the data aside, run kubeadm reset, and delete the Node")
		case h.keepsOwnMember():
			return fail.WithHint(fail.Unsafef("%s is a control-plane node, and its apiserver uses only its own member", h),
				"to remove the whole node, add --control-plane\nto keep the node, first move its apiserver: docs/external-etcd.md")
		default:
			w.add(h, "stop etcd for good, and set its data aside")
		}
		if isOwn := d.host != nil && d.host == r.here; isOwn && r.arrivalAt(d.host) == nil {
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

// checkCAKey names the key of the CA, if only hosts that leave have it.
func (r *Rollout) checkCAKey() {
	holders := slices.DeleteFunc(slices.Clone(r.hosts), func(h *machine) bool { return len(h.CAKeys) == 0 })
	stays := func(h *machine) bool { return r.departureFrom(h) == nil || r.arrivalAt(h) != nil }
	if len(holders) > 0 && !r.WholeNodes && !slices.ContainsFunc(holders, stays) { // kubeadm copies it to each node
		r.leaveToUser("keep %s of %s: no other member has the key of the CA", holders[0].CAKeys[0], holders[0])
	}
}

// isGivenUp reports whether the user has declared the host of a member lost, and the member does not prove the opposite.
func (r *Rollout) isGivenUp(d *departure) bool {
	if m := r.seen.Member(d.ID); m != nil && m.Status != nil {
		return false
	}
	return d.IsGone || slices.ContainsFunc(d.names(), func(name string) bool { return slices.Contains(r.Gone, name) })
}

// isStillOf reports whether the etcd of a host is that of the member which leaves it. The host may have been set up anew.
func (r *Rollout) isStillOf(d *departure) bool {
	e := d.host.Etcd
	if e.Owner != (datadir.Owner{}) {
		return e.Owner == r.owner(d.ID)
	}
	return d.host.JoinFailed || e.File != "" && slices.Equal(etcdflags.Values(e.Flags, "initial-advertise-peer-urls"), d.PeerURLs)
}

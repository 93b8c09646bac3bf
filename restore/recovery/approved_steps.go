package recovery

import (
	"slices"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// This file decides whether the plan that the user approved permits the next step. A recovery computes each step from fresh
// reports, so a step can differ from the prediction.

// covers reports whether the approved plan includes the step and all current risks. p may be nil.
func (p *Plan) covers(v *View, step *Step) bool {
	if p == nil {
		return false
	}

	now := v.risks()
	losesMore := now.Loss != nil && (p.Loss == nil || now.Loss.Revision < p.Loss.Revision)
	abandonsMore := slices.ContainsFunc(now.Abandoned, func(u *Unreachable) bool {
		return !slices.Contains(p.Abandoned, p.view.unreachableAt(u.Addresses...))
	})

	// If the recovery now needs a restore, the approved plan must include a restore. Looking up only the current step in
	// the plan would miss this: the steps that precede a restore also occur in plans without a restore.
	hasRestore := slices.ContainsFunc(p.Steps, func(s *Step) bool { return s.Kind == Restore })
	addsRestore := !v.source().canUseOwnData() && step.Commands != nil && !hasRestore

	if losesMore || abandonsMore || addsRestore {
		return false
	}
	return !slices.ContainsFunc(step.On, func(h *Host) bool { return !p.allows(step, h) })
}

// allows reports whether the plan permits a step on a host. Waiting needs no approval. Neither does starting a program
// that kubelet or systemd would start anyway. Approving a join also permits stopping etcd if the join fails.
func (p *Plan) allows(step *Step, h *Host) bool {
	isHost := func(other *Host) bool { return other.Destination == h.Destination }

	switch {
	case step.Commands == nil, step.Kind == StartEtcd && h.Etcd.Enabled, step.Kind == StartAPIServer && h.APIServer.Enabled:
		return true
	case step.Kind == Resume:
		return h.Etcd.Enabled || p.hasStep(isHost, Resume, Rejoin)
	// A plan cannot always predict a Mark step, because only the restored data shows which Nodes are missing. So an
	// approved start of kube-apiserver also permits Mark.
	case step.Kind == Mark:
		return p.hasStep(isHost, Mark, StartAPIServer)
	// Nor can a plan predict that the agent of a kube-apiserver shortens its list while the members join.
	case step.Kind == Rewire:
		return p.hasStep(isHost, Rewire, StartAPIServer)
	case step.Kind == Remove:
		return len(filter(step.removes, p.removes)) == len(step.removes)
	case step.Kind == StopEtcd:
		return p.hasStep(isHost, StopEtcd, Join, Rejoin)
	}
	return !slices.ContainsFunc(step.parts(), func(k Kind) bool { return !p.hasStep(isHost, k) })
}

// hasStep reports whether the plan has a step of one of these kinds on a matching host.
func (p *Plan) hasStep(on func(*Host) bool, kinds ...Kind) bool {
	return slices.ContainsFunc(p.Steps, func(s *Step) bool { return intersect(kinds, s.parts()) && slices.ContainsFunc(s.On, on) })
}

// removes reports whether the plan removes a member, or replaces it.
func (p *Plan) removes(m dbfile.Member) bool {
	isReplaced := p.hasStep(func(h *Host) bool { return h.runs(m) }, Join, Rejoin)
	return isReplaced || slices.ContainsFunc(p.Steps, func(s *Step) bool { return lists(s.removes, m) })
}

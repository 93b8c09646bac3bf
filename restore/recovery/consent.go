package recovery

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// A Plan lists the steps of a recovery, assuming that all succeed, and the risks that the user must accept.
type Plan struct {
	Steps []*Step

	// Loss is the moment after which acknowledged writes may be lost, or nil if no writes are lost.
	Loss *Moment

	// Abandoned lists unreachable hosts that may have newer data. They must never start with that data again.
	Abandoned []*Unreachable

	// LeftOut has an error for each host that will not be recovered.
	LeftOut []error

	view *View
}

// Overwritten returns a warning for each host that has intact etcd data, but will join the cluster as a new member. The
// join sets that data aside. The host's data has diverged from the cluster's data, so comparing their revisions cannot
// show whether writes will be lost.
func (p *Plan) Overwritten() (all []string) {
	s := p.view.source()
	if !s.canUseOwnData() || p.view.GoesBack() { // p.Loss already covers a restore or rollback
		return nil
	}

	for _, h := range p.view.Hosts {
		d := h.Etcd.Data
		joins := p.hasStep(func(other *Host) bool { return other.Destination == h.Destination }, Join)
		isIntact := d != nil && d.isSound() && !d.Empty
		if joins && isIntact && !h.isLearner(s.state) {
			all = append(all, fmt.Sprintf("%s has data of its own (%s). Writes that only %[1]s has will be lost.", h.Name, d.describe()))
		}
	}
	return all
}

// unknownTime is the placeholder for a time that cannot be determined, as for data without Kubernetes leases. File
// times are no substitute, because they are later than the last write.
var unknownTime = time.Unix(0, 0)

// end returns the moment up to which a restore from s includes every write.
func (v *View) end(s *source) Moment {
	if s.mode != modeSalvage {
		return v.storeEnd()
	}

	end := Moment{v.Salvage.Revision, later(v.Salvage.Time, unknownTime)}
	if v.Backup != nil { // the salvaged data is at least as new as the store
		end.Time = later(end.Time, v.storeEnd().Time)
	}
	return end
}

// risks returns a Plan with only its risks filled in. Call it only if [View.Next] succeeds.
func (v *View) risks() *Plan {
	p := &Plan{view: v}
	s := v.source()
	if v.Rollback.isPending(&s) {
		p.Abandoned = v.missing(&s)
		p.Loss = new(v.storeEnd())
		return p
	}
	if s.mode != modeRestore && s.mode != modeSalvage {
		return p
	}

	p.Abandoned = v.missing(&s)
	if s.mode == modeRestore || !v.Salvage.isComplete() {
		p.Loss = new(v.end(&s))
	}
	return p
}

// Unanswered returns an error that lists the risks that the user has not accepted yet, or nil. The hint names the flags
// that accept them.
func (p *Plan) Unanswered() error {
	risks, flags := p.OpenRisks()
	if len(risks) == 0 {
		return nil
	}
	return fail.WithHint(fail.Unsafef("%s", strings.Join(risks, "; ")), "nothing was changed; to accept the risk, add:%s%s", flags,
		p.abandonedHint())
}

// abandonedHint returns a hint on how to bring back an unreachable host instead of abandoning it.
//
// Members that run on empty disks must be stopped first. They vote under their old IDs, but have forgotten the writes that they
// acknowledged. They would elect the returning host as leader even if it lacks some of those writes.
func (p *Plan) abandonedHint() string {
	s := p.view.source()
	empty := p.view.where(func(h *Host) bool {
		d := h.Etcd.Data
		return h.Etcd.Enabled && d != nil && d.Empty && d.sameIDs(s.state)
	})

	switch {
	case len(p.Abandoned) == 0:
		return ""
	case len(empty) == 0:
		return "\nif a missing host is just powered off, start it instead, and repeat the command"
	}
	return fmt.Sprintf("\nif a missing host returns with outdated data, a member without data could elect that host as leader. "+
		"Before you start a missing host, run on %s: etcdha host stop etcd", names(empty))
}

// OpenRisks returns the risks that the user has not accepted yet, and the command-line flags that accept them.
func (p *Plan) OpenRisks() (risks []string, flags string) {
	for _, u := range filter(p.Abandoned, func(u *Unreachable) bool { return !p.view.isDeclaredGone(u) }) {
		risks = append(risks, u.Label()+" is unreachable and may have newer data")
		flags += " --gone " + text.Quote(u.Label())
	}

	accepted := p.view.LoseAfter
	isUnanswered := accepted.IsZero() && !p.view.GoesBack() // requesting a rollback implies accepting its loss
	if p.Loss != nil && (isUnanswered || p.Loss.Time.Before(accepted)) {
		risks = append(risks, "writes after "+p.Loss.String()+" may be lost")
		flags += " --lose-after " + p.Loss.Time.UTC().Format(time.RFC3339)
	}

	return risks, flags
}

func (m Moment) String() string {
	if m.Time.Equal(unknownTime) {
		return fmt.Sprintf("revision %d (time unknown)", m.Revision)
	}
	return fmt.Sprintf("revision %d (which has all writes up to %s)", m.Revision, formatTime(m.Time))
}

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

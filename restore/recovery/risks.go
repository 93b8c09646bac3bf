package recovery

import "fmt"

// This file decides what a recovery may lose: acknowledged writes, and the data of hosts that it cannot reach.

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

// DescribeAbandoned returns one warning for all hosts in [Plan.Abandoned], or "" if the plan abandons no host.
func (p *Plan) DescribeAbandoned() string {
	const warning = " treated as permanently lost. Never start etcd there with the existing data, even though that data may be newer."
	switch len(p.Abandoned) {
	case 0:
		return ""
	case 1:
		return "Host " + labels(p.Abandoned) + " is" + warning
	}
	return "Hosts " + labels(p.Abandoned) + " are" + warning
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

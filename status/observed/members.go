package observed

import (
	"fmt"

	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/controlplane"
	"github.com/etcdha/etcdha/status"
)

// Members copies the state of the members from o to seen. localID is the ID of the member on this host, or 0.
func Members(o *membership.Observation, localID uint64, seen *status.Observation) {
	seen.ID = fmt.Sprintf("%x", o.ClusterID)
	seen.Revision = o.Revision()
	seen.Quorum = o.HasQuorum
	seen.Margin = o.Reported().Count().Tolerates()
	if !o.HasQuorum {
		seen.Margin = min(seen.Margin, -1)
	}

	// Members that are missing from etcd's member list are reported as findings instead.
	for _, listed := range o.Listed() {
		m := member(o, listed)
		m.Local = localID != 0 && uint64(listed.ID) == localID
		seen.Members = append(seen.Members, m)
	}

	for _, a := range o.Alarms {
		seen.Alarms = append(seen.Alarms, fmt.Sprintf("%s on %s", a.Type, o.Label(a.MemberID)))
	}
}

// Findings converts membership findings to status findings. A finding about a deliberate setup becomes a notice.
func Findings(found []membership.Finding) (all []status.Finding) {
	for _, f := range found {
		if f.ByChoice {
			f.Severity = membership.Notice
		}
		all = append(all, status.Finding{
			Severity: string(f.Severity), Code: f.Code, Member: f.Member, Involves: f.Involves,
			Text: f.Text, Remedy: f.Remedy, Planned: f.Planned,
		})
	}
	return all
}

var weights = map[membership.Severity]finding.Weight{
	membership.Notice:   finding.Notice,
	membership.Warning:  finding.Warning,
	membership.Critical: finding.Danger,
}

// Causes groups findings by their root cause, with the same rules as [status.Judge].
func Causes(found []membership.Finding) []finding.Cause {
	var facts []finding.Fact
	for _, f := range found {
		facts = append(facts, finding.Fact{
			Code: f.Code, Subjects: finding.Subjects(f.Member, f.Involves), Weight: weights[f.Severity], Text: f.Text, Remedy: f.Remedy,
		})
	}
	return finding.Group(facts)
}

func member(o *membership.Observation, m *membership.Member) status.Member {
	out := status.Member{
		ID: m.ID.String(), Name: m.Name, Zone: m.Zone, Learner: m.Learner,
		Leader: m.ID == o.Leader, Healthy: o.Health(m).IsUp(), Lag: o.Lag(m),
	}
	if !out.Healthy {
		out.Err = controlplane.Trouble(o, m)
	}
	if s := m.Status; s != nil {
		out.Version = s.Version
		out.DBSize = s.DBSize
		out.DBInUse = s.DBSizeInUse
		out.Quota = s.DBSizeQuota
	}
	return out
}

package membership

import (
	"errors"
	"fmt"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/internal/node/installer"
)

// mayCatchUp is the start of the remedy for a member that is behind or cut off. A member that is catching up can also
// look cut off.
const mayCatchUp = "if it has just come back, it catches up by itself: wait a minute, and check again\nif that lasts, "

// findMembers returns findings about the health of each member.
func findMembers(o *Observation) []Finding {
	var found []Finding
	for _, m := range o.Listed() {
		if hasForeignServer(m) { // findForeignServers reports this case
			continue
		}

		if f, ok := healthFinding(o, m); ok {
			f.Member = m.Label()
			found = append(found, f)
		}
		found = append(found, statusErrors(o, m)...)
	}
	return found
}

// statusErrors returns a finding for each error in m's status. It skips the "no leader" error, which is detected separately.
func statusErrors(o *Observation, m *Member) []Finding {
	if m.Status == nil {
		return nil
	}

	var found []Finding
	for _, text := range m.Status.Errors {
		if m.Status.Leader == 0 && strings.Contains(text, "no leader") {
			continue
		}
		found = append(found, Finding{Severity: Warning, Code: finding.MemberError, Member: m.Label(),
			Text: fmt.Sprintf("%s says: %s", m.Label(), text), Remedy: o.logAdvice()})
	}
	return found
}

func healthFinding(o *Observation, m *Member) (f Finding, ok bool) {
	switch o.Health(m) {
	case NeverStarted:
		return neverStartedFinding(o, m), true
	case WrongMember:
		other, _ := errors.AsType[*OtherMemberError](m.Err)
		return Finding{Severity: Warning, Code: finding.WrongMember,
			Text:   fmt.Sprintf("%s cannot be reached: its client URL %s points to %s", m.Label(), other.Endpoint, o.labelOf(other)),
			Remedy: advice.Hintf("pass the member's own address as an endpoint, or run %s", installer.AskElsewhere)}, true
	case LeaderUnreachable:
		return Finding{Severity: Warning, Code: finding.LeaderUnreachable,
			Text:   fmt.Sprintf("%s is the leader, but is unreachable from this host: %v", m.Label(), m.Err),
			Remedy: installer.AskElsewhere}, true
	case Down:
		return downFinding(o, m), true
	case CutOff:
		return Finding{Severity: Warning, Code: finding.MemberCutOff,
			Text:   fmt.Sprintf("%s is responding, but cannot reach the leader: it does not count toward quorum", m.Label()),
			Remedy: advice.Hintf("%s%s; %s", mayCatchUp, installer.CheckPeers, o.logAdvice())}, true
	case Behind:
		return Finding{Severity: Warning, Code: finding.MemberBehind,
			Text:   fmt.Sprintf("%s is behind by %d raft log entries", m.Label(), o.Lag(m)),
			Remedy: advice.Hintf("%scheck its disk and its load; %s", mayCatchUp, o.logAdvice())}, true
	case Healthy:
		if m.Learner && !o.hasConflictingData() {
			return learnerReadyFinding(o, m), true
		}
	}

	return Finding{}, false // the other states are covered by findings about the cluster or its alarms
}

// learnerReadyFinding returns the finding for a learner that has caught up.
func learnerReadyFinding(o *Observation, m *Member) Finding {
	promotion := proposePromote(m)
	f := Finding{Severity: Notice, Code: finding.LearnerReady,
		Text: fmt.Sprintf("%s has caught up, but is still a learner", m.Label()), Remedy: o.advise("to promote it", promotion)}

	if o.accepts(promotion) {
		f.Command = promotion.line
	}
	return f
}

// downFinding returns the finding for a member that is down.
//
// The remedy suggests a membership change only if the cluster has quorum and its servers have no conflicting data. A lost
// quorum and conflicting data must be fixed first, and each has its own finding.
func downFinding(o *Observation, m *Member) Finding {
	f := Finding{Severity: Warning, Code: finding.MemberDown,
		Text: fmt.Sprintf("%s does not answer: %v", m.Label(), m.Err), Remedy: advice.Prose("start its etcd")}

	switch {
	case o.hasConflictingData():
		f.Remedy = advice.Hint{}
	case o.HasQuorum:
		f.Remedy = o.downRemedy(m)
	}
	return f
}

// downRemedy returns the remedy for a member that is down while the cluster has quorum.
func (o *Observation) downRemedy(m *Member) advice.Hint {
	if o.commands.InPods() {
		return o.commands.MemberHint()
	}

	bringBack := advice.Hintf("never start etcd on an empty disk; to bring the member back, %s", o.commands.Recover())
	if m.isDownHere {
		return advice.Hintf("the host of %s is up; %s\n%s", m.Label(), o.logAdvice(), bringBack)
	}

	remedy := advice.Hintf("if the host of %s is off, start it: the member rejoins by itself\nif the host is up, %s", m.Label(), bringBack)
	if lost := o.lostHostRemedy(m); !lost.IsZero() {
		remedy = advice.Lines(remedy, advice.Hintf("if the host of %s is lost for good, %s", m.Label(), lost))
	}
	return remedy
}

// lostHostRemedy returns the advice for a member whose host is lost, or an empty hint if the planner would refuse it. A learner,
// or one of an even number of voters, needs no successor.
func (o *Observation) lostHostRemedy(m *Member) advice.Hint {
	if m.Learner || o.Reported().Count().Voters%2 == 0 {
		return o.removeRemedy(o.proposeRemoveLost(m))
	}
	return o.replaceOrRemove(o.proposeReplaceLost(m), o.proposeRemoveLost(m))
}

func neverStartedFinding(o *Observation, m *Member) Finding {
	f := Finding{Severity: Notice, Code: finding.NeverStarted,
		Text:   fmt.Sprintf("the %s %s was added with peer URL %s, but has never started", m.role(), m.ID, strings.Join(m.PeerURLs, ",")),
		Remedy: advice.Prose("start its etcd")}

	switch removal := o.proposeRemove(m); {
	case o.hasConflictingData():
		f.Remedy = advice.Hint{}
	case o.accepts(removal):
		f.Remedy = advice.Hintf("%s, or %s", f.Remedy, removal.line)
	}

	if !m.Learner {
		f.Severity = Warning
		f.Text += ", so it counts as a failed voter"
	}

	return f
}

func (o *Observation) labelOf(e *OtherMemberError) string {
	if m := o.Member(e.ID); m != nil {
		return m.Label()
	}
	return "member " + e.ID.String()
}

// findZones looks for zones whose failure would cost quorum.
func findZones(o *Observation) []Finding {
	state := o.State()
	if state.Count().Tolerates() < 0 {
		return nil
	}

	zones := state.Zones()
	var found []Finding
	for _, z := range zones {
		if z.Left.Tolerates() >= 0 {
			continue
		}

		f := Finding{Severity: Warning, Code: finding.ZoneQuorum, Involves: o.failedVoters(),
			Text:   fmt.Sprintf("if zone %s fails, quorum is lost: %s", z.Zone, z.Left),
			Remedy: o.spreadRemedy()}
		if len(zones) == 1 {
			f.Text = fmt.Sprintf("all voters with a known zone are in zone %s", z.Zone)
		}
		found = append(found, f)
	}

	return found
}

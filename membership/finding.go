package membership

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/membership/quorum"
)

// Severity is the severity of a finding.
type Severity string

const (
	Critical Severity = "critical" // quorum is lost, or data is at stake
	Warning  Severity = "warning"  // the next failure may cost quorum, or something will fail
	Notice   Severity = "notice"   // worth knowing
)

// rank returns the sort position of the severity. The most severe has rank 0.
func (s Severity) rank() int { return slices.Index([]Severity{Critical, Warning, Notice}, s) }

// A Finding is a problem or a notable fact about a cluster.
type Finding struct {
	Severity Severity    `json:"severity"`
	Code     string      `json:"code"`             // stable identifier for scripts, such as member-down
	Member   string      `json:"member,omitempty"` // the member concerned
	Text     string      `json:"text"`
	Remedy   advice.Hint `json:"remedy,omitzero"` // what to do, often a command

	// Command is set if the whole remedy is a single etcdha command that can be run as is, without choices or placeholders.
	Command advice.Command `json:"-"`

	// ByChoice means that the finding stems from the cluster's setup, such as having only one voter, and not from a failure.
	ByChoice bool `json:"-"`

	// Planned means that the finding is an expected effect of a running command that holds a lock, such as a member restart.
	Planned bool `json:"planned,omitempty"`

	// Involves lists the members that cause a cluster-wide finding, separated by commas.
	Involves string `json:"-"`
}

// Findings returns the findings of an observation, the most severe first.
func Findings(o *Observation) []Finding {
	checks := []func(*Observation) []Finding{
		findQuorum, findForeignServers, findLists, findAlarms, findMembers, findZones,
		findVersions, findSettings, findRejoinProblems, findURLs, findClocks, findSizes,
	}
	if o.hasConflictingData() {
		// Report the conflicting servers first, and omit the findings that mostly follow from the conflict.
		checks = []func(*Observation) []Finding{findForeignServers, findQuorum, findAlarms, findMembers}
	}

	var found []Finding
	for _, check := range checks {
		found = append(found, check(o)...)
	}

	o.markPlanned(found)
	for i := range found {
		o.leaveToInstaller(&found[i])
	}

	SortFindings(found)
	return found
}

// SortFindings sorts findings by severity, the most severe first.
func SortFindings(found []Finding) {
	slices.SortStableFunc(found, func(a, b Finding) int { return cmp.Compare(a.Severity.rank(), b.Severity.rank()) })
}

func findQuorum(o *Observation) []Finding {
	count := o.Reported().Count()
	switch {
	case o.IsBusy():
		return []Finding{{Severity: Critical, Code: finding.QuorumLost,
			Text: "a majority of the voters follows a leader, but the cluster does not answer in time",
			Remedy: advice.Hintf("etcd may be busy, as with a large deletion, or its disk may be slow. Restore nothing; "+
				"wait a minute, and look again: %s\n%s", advice.MemberStatus, o.logAdvice())}}
	case !o.HasQuorum:
		return append(noLeaderYet(o), quorumLost(o)...)
	case o.hasConflictingData():
		// The voters that seem to be missing are running in another cluster.
		return nil
	case count.Tolerates() < 0:
		return []Finding{{Severity: Warning, Code: finding.QuorumNotSeen,
			Text: fmt.Sprintf("the cluster has quorum, but only %d of %d voters look healthy from this host (quorum is %d)", count.Able,
				count.Voters, count.Quorum()),
			Remedy: advice.Hintf("wait until the other voters have caught up, or run %s", installer.AskElsewhere)}}
	case count.Voters == 1:
		return []Finding{{Severity: Warning, Code: finding.QuorumAtLimit, Text: "etcd has only one voter. If it fails, the cluster stops",
			Remedy: advice.Lines(auditFirst, o.toleranceRemedy(count)), ByChoice: true}}
	case count.Tolerates() == 0:
		return []Finding{{Severity: Warning, Code: finding.QuorumAtLimit, Involves: o.failedVoters(),
			Text: o.atLimitText(count), Remedy: o.toleranceRemedy(count)}}
	case count.EvenCost() != "":
		return []Finding{{Severity: Notice, Code: finding.EvenVoters, Text: count.EvenCost(),
			Remedy: o.EvenVotersRemedy()}}
	}
	return nil
}

// failedVoters returns the voters that do not count toward quorum, for [Finding.Involves].
func (o *Observation) failedVoters() string {
	return labels(o.filter(func(m *Member) bool { return !m.Learner && !o.Health(m).IsUp() }), ",")
}

// atLimitText says why the cluster cannot lose a voter.
func (o *Observation) atLimitText(count quorum.Count) string {
	var failed []string
	for _, m := range o.Listed() {
		switch health := o.Health(m); {
		case m.Learner || health.IsUp():
		case health == Down:
			failed = append(failed, m.Label()+" is down")
		default:
			failed = append(failed, m.Label()+" is not healthy")
		}
	}

	if len(failed) == 0 {
		return fmt.Sprintf("etcd has %d healthy voters. One failure will stop the cluster", count.Able)
	}
	return "etcd member " + strings.Join(failed, ", and ") + ". " + finding.AtLimit
}

// noLeaderYet returns a finding if a majority of the voters runs without a leader. The voters will elect a leader once
// they reach each other, unless a member has moved to another address.
func noLeaderYet(o *Observation) []Finding {
	if !o.isElecting() || o.hasConflictingData() || o.has(func(m *Member) bool { return m.movedTo != "" }) {
		return nil
	}
	return []Finding{{Severity: Critical, Code: finding.QuorumNoLeader, Text: "a majority of the voters answers, but has no leader yet",
		Remedy: advice.Hintf("%s\nafter a partition, wait a moment for the election, and look again: %s",
			installer.CheckPeers, advice.MemberStatus)}}
}

// auditFirst is a line of advice that is shown before the advice to add a member to a single-voter cluster. Other members
// may exist already, if the observed voter has split off from them into a separate cluster.
var auditFirst = advice.Hintf("if you expected more members, first look for them: %s", advice.Command("etcdha audit"))

// quorumLost returns the finding for a lost quorum. It lists the members that still answer, ordered by newest raft log.
func quorumLost(o *Observation) []Finding {
	var left []*Member
	voters := 0
	for _, m := range o.Listed() {
		if !m.Learner {
			voters++
		}
		if m.Status != nil {
			left = append(left, m)
		}
	}

	slices.SortStableFunc(left, func(a, b *Member) int {
		return cmp.Or(cmp.Compare(b.Status.RaftTerm, a.Status.RaftTerm), cmp.Compare(b.Status.RaftIndex, a.Status.RaftIndex))
	})

	f := Finding{Severity: Critical, Code: finding.QuorumLost}
	if len(left) == 0 {
		f.Text = "quorum is lost and no member is responding"
		f.Remedy = installer.QuorumHint(o.commands.Recover())
		return []Finding{f}
	}

	var words []string
	for _, m := range left {
		words = append(words, fmt.Sprintf("%s (term %d, index %d)", m.Label(), m.Status.RaftTerm, m.Status.RaftIndex))
	}
	f.Member = left[0].Label()
	f.Text = fmt.Sprintf("quorum is lost: too few of the %d voters can reach each other. You can recover from these members, newest first: "+
		"%s. They may lack writes that reached only the other members", voters, strings.Join(words, ", "))

	f.Remedy = advice.Lines(
		advice.Hintf("1. back up the surviving members, newest first: %s", advice.EmergencySave(left[0].Endpoint)),
		advice.Hintf("2. %s", installer.QuorumHint(o.commands.Recover())),
		advice.Prose("docs/restore.md explains how to restore without ssh"),
	)
	if !o.isElecting() && !o.hasConflictingData() {
		f.Remedy = advice.Hintf("%s. Otherwise:\n%s", advice.StartMajority, f.Remedy)
	}

	return []Finding{f}
}

// findLists returns a finding for each member whose own member list differs from the cluster's.
func findLists(o *Observation) []Finding {
	own := &List{Members: make([]Listed, 0, len(o.Members))}
	for _, m := range o.Listed() {
		own.Members = append(own.Members, m.Listed)
	}

	severity := Warning
	remedy := advice.Hintf("if a member is only lagging, it will receive the current list. Check again: %s", advice.MemberStatus)
	if !o.HasQuorum {
		severity = Critical
		remedy = advice.Hintf("do not add or remove members. First back up each surviving member: %s", advice.EmergencySave(advice.AnyURL))
	}

	var found []Finding
	for i := range o.Lists {
		l := &o.Lists[i]
		m := o.Member(l.MemberID)
		if m == nil || m.Ghost && o.HasQuorum {
			continue
		}

		if differs := difference(l, own); differs != "" {
			found = append(found, Finding{Severity: severity, Code: finding.ListsDiffer, Member: m.Label(),
				Text: fmt.Sprintf("%s has a different member list: %s", m.Label(), differs), Remedy: remedy})
		}
	}

	return found
}

// Same reports whether two lists agree on everything that matters to quorum: the members, their
// peer URLs, and who votes.
func (l *List) Same(other *List) bool {
	return l.ClusterID == other.ClusterID && difference(l, other) == ""
}

// difference describes how two lists differ in their members, roles and peer URLs. It returns "" if the lists agree.
func difference(l, other *List) string {
	var words []string
	for _, m := range l.Members {
		i := slices.IndexFunc(other.Members, func(o Listed) bool { return o.ID == m.ID })
		switch {
		case i < 0:
			words = append(words, m.Label()+" is only in that list")
		case other.Members[i].Learner != m.Learner:
			words = append(words, fmt.Sprintf("%s is a %s in that list", m.Label(), m.role()))
		case !slices.Equal(other.Members[i].PeerURLs, m.PeerURLs):
			words = append(words, fmt.Sprintf("%s has the peer URLs %s in that list", m.Label(), strings.Join(m.PeerURLs, ",")))
		}
	}

	for _, m := range other.Members {
		if !slices.ContainsFunc(l.Members, func(o Listed) bool { return o.ID == m.ID }) {
			words = append(words, m.Label()+" is not in that list")
		}
	}

	return strings.Join(words, "; ")
}

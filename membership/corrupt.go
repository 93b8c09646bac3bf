package membership

import (
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/membership/quorum"
)

// A CORRUPT alarm means that members have different data. The alarm may name the wrong member: with
// --corrupt-check-time, the leader always blames a follower. This file therefore compares the hashes of all voters, and
// treats the majority's data as correct.

// hashComparison is the result of comparing the hashes of the voters.
type hashComparison struct {
	asked map[quorum.ID]int64 // revision of each voter that was asked for its hash
	right []quorum.ID         // a majority of the voters with the same data; empty if there is no such majority
	wrong []quorum.ID         // voters whose data differs from the majority's
}

// classify records which voters have the majority's hash, and which have a different hash. A different hash counts only
// if the voter was compacted at the same revision as the majority.
func (v *hashComparison) classify(o *Observation, hashes map[Hash][]*Member) {
	majority := quorum.Majority(o.count(func(m *Member) bool { return !m.Learner }))

	for right, members := range hashes {
		if len(members) < majority {
			continue
		}

		for h, others := range hashes {
			for _, m := range others {
				switch {
				case h == right:
					v.right = append(v.right, m.ID)
				case h.CompactRevision == right.CompactRevision:
					v.wrong = append(v.wrong, m.ID)
				}
			}
		}
	}
}

// covers reports whether the comparison is still up to date: every voter that can be compared now was already asked for
// its hash at its current revision.
func (v *hashComparison) covers(o *Observation) bool {
	members, _ := toCompare(o)
	return v != nil && !slices.ContainsFunc(members, func(m *Member) bool {
		revision, asked := v.asked[m.ID]
		return !asked || revision != m.Status.Revision
	})
}

// isCorrupt reports whether m's data is known to be wrong.
//
// Learners compute no hash, so a learner is considered corrupt if a CORRUPT alarm names it. At worst, a false alarm
// means that the learner has to be added again.
func (o *Observation) isCorrupt(m *Member) bool {
	if m.Learner {
		return slices.Contains(m.Alarms, Corrupt)
	}
	return o.comparison != nil && slices.Contains(o.comparison.wrong, m.ID)
}

func (o *Observation) matchesMajority(m *Member) bool {
	return o.comparison != nil && slices.Contains(o.comparison.right, m.ID)
}

// isUncompared reports whether m is a voter that could not be compared with the majority.
func (o *Observation) isUncompared(m *Member) bool {
	return !m.Learner && !o.isCorrupt(m) && !o.matchesMajority(m)
}

// allAgree reports whether all voters were compared and have the same data, and no alarm names a learner.
func (o *Observation) allAgree() bool {
	return !o.has(func(m *Member) bool {
		if m.Learner {
			return o.isCorrupt(m)
		}
		return !o.matchesMajority(m)
	})
}

// corruptionHazard refuses a step that removes or copies data while it is unknown which members have the correct data.
// It returns nil if the step is allowed.
func (o *Observation) corruptionHazard(s Step) *Hazard {
	m := o.member(s.ID)
	isStartedVoter := m != nil && !m.Learner && m.Started()
	switch {
	case !o.Alarmed(Corrupt), !o.HasQuorum:
		return nil
	case o.comparison != nil && len(o.comparison.right) > 0:
		return o.uncomparedLeaderHazard(s)
	case s.Kind == quorum.AddLearner, s.Kind == quorum.Promote:
	case s.Kind == quorum.Remove && isStartedVoter:
	default:
		return nil
	}

	return &Hazard{Step: s, Member: s.ID,
		Text:   "cannot identify the correct data: a CORRUPT alarm is active, and etcdha found no majority of voters with the same data",
		Remedy: o.dataRemedy()}
}

// uncomparedLeaderHazard refuses to add a member if the leader's data could not be compared. The new member would copy that data.
func (o *Observation) uncomparedLeaderHazard(s Step) *Hazard {
	leader := o.member(o.Leader)
	if s.Kind != quorum.AddLearner || leader == nil {
		return nil
	}
	if o.matchesMajority(leader) || o.isCorrupt(leader) {
		return nil
	}

	h := &Hazard{Step: s, Member: leader.ID,
		Text: fmt.Sprintf("a CORRUPT alarm is active, and the data on leader %s could not be checked: a new member might copy corrupt data",
			leader.Label()),
		Remedy: o.dataRemedy()}
	if right := o.find(o.matchesMajority); right != nil {
		h.Remedy = advice.MoveLeader(right.Label()).Hint()
	}

	return h
}

// corruptFinding explains a CORRUPT alarm and how to end it.
func (o *Observation) corruptFinding(a Alarm) Finding {
	wrong := o.filter(o.isCorrupt)
	unknown := o.filter(o.isUncompared)
	const effect = "the cluster accepts no writes, but still serves reads"
	f := Finding{Severity: Critical, Code: finding.AlarmCorrupt, Remedy: o.dataRemedy(), Command: o.dataCommand()}

	switch {
	case o.allAgree():
		f.Text = "all voters have the same data, but the CORRUPT alarm still blocks writes"
	case o.comparison == nil:
		f.Text = "members have different data, and must be compared to find the corrupt ones: " + effect + ", which may return wrong data"
	case len(o.comparison.right) == 0:
		f.Text = "members have different data, and etcdha found no majority that agrees: " + effect + ", which may return wrong data"
	case len(wrong) == 0:
		f.Text = fmt.Sprintf("etcd reported corruption. The voters that were compared agree, but %s could not be compared: %s",
			labels(unknown, ", "), effect)
	default:
		f.Member = labels(wrong, ",")
		differ := "differs"
		if len(wrong) > 1 {
			differ = "differ"
		}
		f.Text = fmt.Sprintf("%s %s from the majority: %s, which may return wrong data", labels(wrong, " and "), differ, effect)
		if named := o.member(a.MemberID); named != nil && o.matchesMajority(named) {
			f.Text += fmt.Sprintf(". The alarm names %s, but that member's data is correct", named.Label())
		}
	}

	return f
}

// dataCommand returns the next command to run when members may have different data. It returns "" if the data was compared
// and the voters did not all agree, because members then have to be repaired first.
func (o *Observation) dataCommand() advice.Command {
	switch {
	case o.allAgree():
		return disarmAlarms
	case o.comparison == nil, !o.HasQuorum: // the members that bring quorum back have not been compared
		return compareAgain
	}
	return ""
}

// dataRemedy returns the remedy for members with different data. It lists the commands in the order in which they must run.
func (o *Observation) dataRemedy() advice.Hint {
	if command := o.dataCommand(); command != "" {
		return command.Hint()
	}

	// Remove corrupt learners first, because etcd allows only one learner.
	steps := removeCommands(o.filter(func(m *Member) bool { return m.Learner && o.isCorrupt(m) }))
	if len(o.comparison.right) == 0 {
		return advice.Join("; ", append(steps, o.remedyWithoutMajority())...)
	}

	wrong := o.filter(func(m *Member) bool { return !m.Learner && o.isCorrupt(m) })
	unknown := o.filter(o.isUncompared)
	if len(unknown) > 0 {
		steps = append(steps, o.unknownRemedy(wrong, unknown))
	} else {
		steps = append(steps, o.replaceCommands(wrong)...)
	}

	if o.Alarmed(Corrupt) {
		steps = append(steps, advice.Hintf("then %s", disarmAlarms))
	}

	return advice.Join("; ", steps...)
}

// removeCommands returns the commands that remove the members.
//
// Both removeCommands and replaceCommands suggest commands that change only the etcd membership, and leave the Kubernetes
// nodes alone. During a CORRUPT alarm, etcdha cannot find out whether the members run on control-plane nodes. The alarm
// also blocks the Kubernetes API, which is needed to add or remove a node.
func removeCommands(members []*Member) []advice.Hint {
	var steps []advice.Hint
	for _, m := range members {
		steps = append(steps, advice.ByHand.Remove(m.Label()).Hint())
	}
	return steps
}

// replaceCommands returns the commands that remove the given voters and add one new member. All voters but the last are
// removed first, because no member can be added while one of them remains. The last voter is then replaced.
//
// If the cluster has a learner that is not corrupt, that learner stays and prevents adding any member. The commands then
// only remove the voters.
func (o *Observation) replaceCommands(voters []*Member) []advice.Hint {
	if len(voters) == 0 || o.has(func(m *Member) bool { return m.Learner && !o.isCorrupt(m) }) {
		return removeCommands(voters)
	}

	last := voters[len(voters)-1]
	step := advice.ByHand.Replace(last.Label()).Hint()
	// If the corrupt voter is running, the user must stop it first. Once no alarm is active, it could become the leader
	// and send its corrupt data to the new member.
	if last.Status != nil {
		step = advice.Hintf("stop %s, then: %s", last.Label(), step)
	}

	return append(removeCommands(voters[:len(voters)-1]), step)
}

const compareAgain advice.Command = "etcdha member status --hash"

// unknownRemedy returns the remedy for voters whose data could not be compared with the majority's data. The user must
// deal with these uncompared voters before removing or replacing the corrupt voters, because the cluster depends on them
// during that change.
func (o *Observation) unknownRemedy(wrong, unknown []*Member) advice.Hint {
	renewed := advice.Join("; ", slices.Concat(removeCommands(wrong), o.replaceCommands(unknown))...)
	if stopped := unresponsive(unknown); len(stopped) > 0 {
		return advice.Hintf("start %s, and check again. If you know that its data is corrupt: %s", labels(stopped, " and "), renewed)
	}
	return advice.Hintf("check again: %s; if %s still cannot be compared: %s", compareAgain, labels(unknown, " and "), renewed)
}

// remedyWithoutMajority returns advice on how to find the corrupt voter when no majority is known to have the same data.
func (o *Observation) remedyWithoutMajority() advice.Hint {
	missing := o.filter(func(m *Member) bool { return !m.Learner && o.comparison.asked[m.ID] == 0 })
	if len(missing) == 0 {
		return compareWithBackup
	}

	first := "wait until %s has caught up"
	if stopped := unresponsive(missing); len(stopped) > 0 {
		first = "start %s"
		missing = stopped
	}

	return advice.Hintf(first+" (its data may break the tie), then compare again: %s; or %s",
		labels(missing, " and "), compareAgain, compareWithBackup)
}

// unresponsive returns the members that do not answer.
func unresponsive(members []*Member) []*Member {
	return slices.DeleteFunc(slices.Clone(members), func(m *Member) bool { return m.Status != nil })
}

// filter returns the listed members that satisfy the predicate.
func (o *Observation) filter(matches func(*Member) bool) []*Member {
	return slices.DeleteFunc(o.Listed(), func(m *Member) bool { return !matches(m) })
}

var compareWithBackup = advice.Hintf("compare the members with an older backup: %s; "+
	"then remove the members that differ from the backup (with --force-unsafe REASON) before you add new members",
	advice.Command("etcdha snapshot verify latest --live=all --store=URL"))

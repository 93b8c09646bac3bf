package membership

import (
	"fmt"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/membership/quorum"
)

// A CORRUPT alarm means that members have different data, and may name the wrong member: with
// --corrupt-check-time the leader always blames a follower. So the hashes of all voters are compared, and the data of a
// majority count as right.

// verdict is the result of a comparison of hashes.
type verdict struct {
	asked map[quorum.ID]int64 // revision of each voter that was asked for its hash
	right []quorum.ID         // a majority of the voters with the same data; empty if there is no such majority
	wrong []quorum.ID         // voters with other data
}

func (v *verdict) judge(o *Observation, hashes map[Hash][]*Member) {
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

// covers reports whether another comparison would have the same result, because every voter that can be compared
// now was asked at its current revision.
func (v *verdict) covers(o *Observation) bool {
	members, _ := toCompare(o)
	return v != nil && !slices.ContainsFunc(members, func(m *Member) bool {
		revision, asked := v.asked[m.ID]
		return !asked || revision != m.Status.Revision
	})
}

// corrupt reports whether the data of a member are known to be wrong. Learners compute no hash, so for them the alarm
// decides. If it is wrong, a learner has to be added again.
func (o *Observation) corrupt(m *Member) bool {
	if m.Learner {
		return slices.Contains(m.Alarms, Corrupt)
	}
	return o.verdict != nil && slices.Contains(o.verdict.wrong, m.ID)
}

func (o *Observation) sound(m *Member) bool {
	return o.verdict != nil && slices.Contains(o.verdict.right, m.ID)
}

// unjudged reports whether a voter could not be compared with the majority.
func (o *Observation) unjudged(m *Member) bool { return !m.Learner && !o.corrupt(m) && !o.sound(m) }

// agree reports whether all voters were compared and have the same data, and no alarm names a learner.
func (o *Observation) agree() bool {
	return !o.has(func(m *Member) bool { return m.Learner && o.corrupt(m) || !m.Learner && !o.sound(m) })
}

// doubt refuses a step that removes or copies data while it is unknown which data are right.
func (o *Observation) doubt(s Step) *Hazard {
	m := o.member(s.ID)
	switch {
	case !o.Alarmed(Corrupt), !o.HasQuorum:
		return nil
	case o.verdict != nil && len(o.verdict.right) > 0:
		return o.doubtLeader(s)
	case s.Kind == quorum.AddLearner, s.Kind == quorum.Promote:
	case s.Kind == quorum.Remove && m != nil && !m.Learner && m.Started():
	default:
		return nil
	}
	return &Hazard{Step: s, Member: s.ID,
		Text:   "cannot identify the correct data: a CORRUPT alarm is active, and etcdha found no majority of voters with the same data",
		Remedy: o.dataRemedy()}
}

// doubtLeader refuses a new member if the leader, which sends it the data, could not be compared.
func (o *Observation) doubtLeader(s Step) *Hazard {
	leader := o.member(o.Leader)
	if s.Kind != quorum.AddLearner || leader == nil || o.sound(leader) || o.corrupt(leader) {
		return nil
	}
	h := &Hazard{Step: s, Member: leader.ID,
		Text: fmt.Sprintf("a CORRUPT alarm is active, and the data on leader %s could not be checked: a new member might copy corrupt "+
			"data", leader.Label()),
		Remedy: o.dataRemedy()}
	if right := o.find(o.sound); right != nil {
		h.Remedy = advice.MoveLeader(right.Label())
	}
	return h
}

// corruptFinding explains a CORRUPT alarm and how to end it.
func (o *Observation) corruptFinding(a Alarm) Finding {
	wrong := o.which(o.corrupt)
	unknown := o.which(o.unjudged)
	const effect = "the cluster accepts no writes, but still serves reads"
	f := Finding{Severity: Critical, Code: finding.AlarmCorrupt, Remedy: o.dataRemedy(), Command: o.dataCommand()}
	switch {
	case o.agree():
		f.Text = "all voters have the same data, but the CORRUPT alarm still blocks writes"
	case o.verdict == nil:
		f.Text = "members have different data, and must be compared to find the corrupt ones: " + effect + ", which may return wrong data"
	case len(o.verdict.right) == 0:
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
		if named := o.member(a.MemberID); named != nil && o.sound(named) {
			f.Text += fmt.Sprintf(". The alarm names %s, but that member's data is correct", named.Label())
		}
	}
	return f
}

// dataCommand returns the next command after a sign of different data. It returns "" if members have to be repaired.
func (o *Observation) dataCommand() string {
	switch {
	case o.agree():
		return disarmAlarms
	case o.verdict == nil:
		return compareAgain
	}
	return ""
}

// dataRemedy returns what to do where members have different data, as commands that work in this order.
func (o *Observation) dataRemedy() string {
	if command := o.dataCommand(); command != "" {
		return command
	}
	steps := remove(o.which(func(m *Member) bool { return m.Learner && o.corrupt(m) })) // first: etcd allows one learner
	if len(o.verdict.right) == 0 {
		return strings.Join(append(steps, o.remedyWithoutMajority()), "; ")
	}
	wrong := o.which(func(m *Member) bool { return !m.Learner && o.corrupt(m) })
	unknown := o.which(o.unjudged)
	if len(unknown) > 0 {
		steps = append(steps, o.unknownRemedy(wrong, unknown))
	} else {
		steps = append(steps, o.renew(wrong)...)
	}
	if o.Alarmed(Corrupt) {
		steps = append(steps, "then "+disarmAlarms)
	}
	return strings.Join(steps, "; ")
}

// remove and renew change only members: the alarm hides the layout, and blocks the API that the change of a node needs.
func remove(members []*Member) []string {
	var steps []string
	for _, m := range members {
		steps = append(steps, advice.ByHand.Remove(m.Label()))
	}
	return steps
}

// renew returns the commands that replace the last of these voters and remove the others before. Nobody
// can be added while one of them is left, or a learner.
func (o *Observation) renew(voters []*Member) []string {
	if len(voters) == 0 || o.has(func(m *Member) bool { return m.Learner && !o.corrupt(m) }) {
		return remove(voters)
	}
	last := voters[len(voters)-1]
	step := advice.ByHand.Replace(last.Label())
	if last.Status != nil { // without an alarm it could lead, and fill the new member
		step = fmt.Sprintf("stop %s, then: %s", last.Label(), step)
	}
	return append(remove(voters[:len(voters)-1]), step)
}

const compareAgain = "etcdha member status --hash"

// unknownRemedy returns what to do about voters that could not be compared with the majority. They come first: the
// cluster needs them while the wrong ones are removed or replaced.
func (o *Observation) unknownRemedy(wrong, unknown []*Member) string {
	renewed := strings.Join(append(remove(wrong), o.renew(unknown)...), "; ")
	if stopped := silentOf(unknown); len(stopped) > 0 {
		return fmt.Sprintf("start %s, and check again. If you know that its data is corrupt: %s", labels(stopped, " and "), renewed)
	}
	return fmt.Sprintf("check again: %s; if %s still cannot be compared: %s", compareAgain, labels(unknown, " and "), renewed)
}

// remedyWithoutMajority returns how to find the wrong voter if no majority is known to agree.
func (o *Observation) remedyWithoutMajority() string {
	missing := o.which(func(m *Member) bool { return !m.Learner && o.verdict.asked[m.ID] == 0 })
	if len(missing) == 0 {
		return byBackup
	}
	first := "wait until %s has caught up"
	if stopped := silentOf(missing); len(stopped) > 0 {
		first, missing = "start %s", stopped
	}
	return fmt.Sprintf(first+" (its data may break the tie), then compare again: %s; or %s",
		labels(missing, " and "), compareAgain, byBackup)
}

// silentOf returns the members that do not answer.
func silentOf(members []*Member) []*Member {
	return slices.DeleteFunc(slices.Clone(members), func(m *Member) bool { return m.Status != nil })
}

// which returns the listed members of which something holds.
func (o *Observation) which(holds func(*Member) bool) []*Member {
	return slices.DeleteFunc(o.Listed(), func(m *Member) bool { return !holds(m) })
}

const byBackup = "compare the members with an older backup: etcdha snapshot verify latest --live=all --store=URL; " +
	"then remove the members that differ from the backup (with --force-unsafe REASON) before you add new members"

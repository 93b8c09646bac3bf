package status

import (
	"cmp"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/internal/node/installer"
)

// This file judges whether the members of etcd are healthy and have a quorum.

// checkMembers adds reasons for problems of the members, of the quorum, and for alarms.
func (j *judgement) checkMembers() {
	switch {
	case j.Offline && j.Err == "":
		return
	case j.IsDown && j.EmptyDataDir != "":
		j.addEmptyDataDir()
	case j.IsDown:
		j.addWithError(Danger, j.Hint, j.Err, "etcd does not answer")
		j.setTopic(finding.EtcdDown)
	case j.Err != "":
		j.addWithError(Danger, advice.Lines(j.rejoinHint(), j.testConnectionHint(), j.Hint), j.Err, "the members cannot be checked")
		j.setTopic(finding.EtcdUnchecked)
	case j.Observed.IsZero() && j.isStarting(j.now):
		j.add(Warning, advice.Hint{}, "the members have not been checked yet")
		j.setNotYet()
		return
	case j.Observed.IsZero():
		j.add(Danger, daemonLogHint, "the members have not been checked since the daemon started")
		return
	case !j.InSight(j.now):
		// The last observation is outdated. Do not report the problems that it found, because they may have ended since.
		j.add(Danger, daemonLogHint, "the members were last checked %s", Relative(j.Observed, j.now))
		return
	}

	if j.Err == "" {
		j.checkQuorum()
	}
	j.checkAlarms()
	j.checkFindings()
	j.checkUnhealthy()
}

// addEmptyDataDir reports that etcd is down and that its data directory on this host is empty. The message says nothing
// about the data on other hosts, because only etcdha recover inspects their disks.
func (j *judgement) addEmptyDataDir() {
	hint := installer.EmptiedHint(j.Remedies.Recover.Or(installer.Recover))

	j.addWithError(Danger, hint, j.Err, "etcd does not answer, and its data is gone from %s on %s", j.EmptyDataDir, j.host())
	j.setBrief("etcd's data is gone from " + j.host())
	j.setTopic(finding.EtcdDown)
}

// checkQuorum reports quorum problems, except for those that j.Findings already describes.
func (j *judgement) checkQuorum() {
	isAtLimit := j.Margin == 0 && j.voterCount() > 1

	switch {
	case !j.Quorum && !j.hasFinding(finding.QuorumLost):
		j.add(Danger, j.Remedies.Quorum(), "quorum is lost: the cluster accepts no writes")
		j.setBrief(briefFindings[finding.QuorumLost])
		j.setTopic(finding.QuorumLost)
	case j.hasDiverged():
		// The members have different data. That problem is already reported, so add nothing about quorum.
	case j.Quorum && j.Margin < 0 && !j.hasFinding(finding.QuorumPrefix):
		j.add(Warning, installer.AskElsewhere, "the cluster has quorum, but too few members appear healthy")
		j.setBrief(tooFewSeen)
		j.setTopic(finding.QuorumNotSeen)
	case j.Quorum && isAtLimit && !j.hasFinding(finding.QuorumPrefix):
		j.add(Warning, memberStatusHint, "one more failure will stop the cluster")
	}
}

// checkAlarms reports the alarms of etcd, unless j.Findings already has an alarm.
func (j *judgement) checkAlarms() {
	for _, a := range j.Alarms {
		if !j.hasFinding(finding.AlarmPrefix) {
			j.add(Danger, memberStatusHint, "there is an alarm: %s", a)
			j.setBrief("etcd has raised an alarm")
		}
	}
}

// checkFindings reports the critical findings and the warnings in j.Findings.
func (j *judgement) checkFindings() {
	for _, f := range j.Findings {
		switch {
		case j.Notice(f):
		case f.Code == finding.DBNearQuota && j.isAlmostFull(f.Member):
			// Skip this finding, because checkQuotas reports the same member's database as a danger.
		case f.Severity == "critical":
			j.addFinding(Danger, f)
		case f.Severity == "warning":
			j.addFinding(Warning, f)
		}
	}
}

func (j *judgement) addFinding(l Level, f Finding) {
	j.add(l, f.Remedy, "%s", f.Text)
	j.setBrief(j.briefOf(f))
	j.setKind(f.Code)
	j.setTopic(f.Code, f.Member, f.Involves)
}

// checkUnhealthy reports each unhealthy member that j.Findings does not mention.
func (j *judgement) checkUnhealthy() {
	for _, m := range j.Members {
		if !m.Healthy && !j.hasFindingAbout(m) {
			j.addWithError(Warning, memberStatusHint, m.Err, "%s is not healthy", m.label())
			j.setTopic(finding.MemberUnhealthy, m.label())
		}
	}
}

// checkLeaderless reports a problem if the member on this host has no leader. [Judge] skips this check if the whole
// cluster is known to have lost quorum.
func (j *judgement) checkLeaderless() {
	e := j.Emergency
	if e == nil {
		return
	}

	hint := j.Remedies.Quorum()
	if j.Err == "" && j.Quorum && j.Observed.After(e.Since) {
		hint = advice.Hintf("the other members have a quorum, so this member is cut off from them: %s\n%s",
			installer.CheckPeers, memberStatusHint)
	}

	since := Age(j.now.Sub(e.Since))
	if e.Backup == "" {
		j.add(Danger, hint, "%s has had no leader for %s, and its data has not been backed up yet", e.Member, since)
	} else {
		j.add(Danger, hint, "%s has had no leader for %s; its data was saved as backup %s", e.Member, since, e.Backup)
	}
	j.setBrief(e.Member + " has no leader")
	j.setTopic(finding.MemberLeaderless, e.Member)
}

// checkEmergencyBackup adds a reason that says whether an emergency backup of the local member exists. It is called while quorum is lost.
func (j *judgement) checkEmergencyBackup() {
	switch e := j.Emergency; {
	case e == nil:
	case e.Backup == "":
		j.add(Danger, daemonLogHint, "no emergency backup from %s has been saved yet", e.Member)
	default:
		j.add(Warning, quorumFirstHint, "saved an emergency backup from %s: %s", e.Member, e.Backup)
		j.setBrief("an emergency backup was saved")
		j.setTopic(finding.EmergencySaved)
	}
}

// hasDiverged reports whether a finding says that members have different data.
func (j *judgement) hasDiverged() bool {
	return j.hasFinding(finding.TwoClusters) || j.hasFinding(finding.OtherCluster) || j.hasFinding(finding.HistoriesDiffer)
}

// hasFinding reports whether there is a finding whose code starts with prefix.
func (j *judgement) hasFinding(prefix string) bool {
	return slices.ContainsFunc(j.Findings, func(f Finding) bool { return strings.HasPrefix(f.Code, prefix) })
}

// hasFindingAbout reports whether a finding other than a notice is about member m.
func (j *judgement) hasFindingAbout(m Member) bool {
	return slices.ContainsFunc(j.Findings, func(f Finding) bool {
		return f.Severity != "notice" && (f.Member == m.Name || f.Member == m.ID)
	})
}

func (m Member) label() string { return cmp.Or(m.Name, m.ID) }

package status

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/internal/node/installer"
	"github.com/etcdha/etcdha/status/jobname"
)

// Level is the severity of a state.
type Level int

// Levels.
const (
	Safe    Level = iota // everything is as configured
	Warning              // nothing is lost yet, but redundancy or a verification is missing
	Danger               // a failure now would lose data, or the cluster does not serve requests
)

// String returns the level as one word.
func (l Level) String() string { return [...]string{"safe", "warning", "danger"}[l] }

// Verdict is the judgement of a cluster's state.
type Verdict struct {
	Level Level

	// Headline summarizes the worst cause, or the cluster's state if Level is Safe. The headline is not capitalized,
	// because its first word may be a name.
	Headline string

	// Reasons lists all problems, worst first. It is empty if Level is Safe.
	Reasons []Reason

	// Causes groups the problems by their root cause, for display.
	Causes []Cause

	// Keeper is set if another host has the newest backups in its own directory, and this host reads no other store. It is the name of
	// that host, on whose report the verdict relies.
	Keeper string
}

// Reason is one problem of a cluster.
type Reason struct {
	Level Level
	Text  string
	Hint  string // how to solve the problem; may be empty

	Summary string // Text without the underlying error message
	Brief   string // one short sentence that omits numbers and consequences
	Kind    string // identifies the problem even when the numbers in Text change
}

// These values of [Reason.Kind] get special treatment in alerts.
const (
	ReasonInactive = "inactive" // no daemon is running the cluster's jobs
	ReasonTampered = "tampered" // objects under an object lock were deleted or overwritten in a store

	ReasonOtherWriter = "other-writer" // another writer saves backups that are not encrypted and signed as configured
	ReasonOneDisk     = "one-disk"     // one disk holds the only member and all backups
	ReasonUnguarded   = "unguarded"    // a member would bootstrap a new cluster on an empty disk
)

// Judge judges the state of a cluster, and lists its problems. Missing information never counts as safe.
func Judge(c Cluster, now time.Time) Verdict { return JudgeOn("", c, now) }

// JudgeOn is like [Judge], for a verdict that is read elsewhere, such as in an alert. The verdict calls the host that has
// observed the cluster by the given name, instead of "this host".
func JudgeOn(host string, c Cluster, now time.Time) Verdict {
	j := &judgement{Cluster: &c, now: now, hostName: host, keeper: c.findKeeper(now)}

	if !j.QuorumLost(now) {
		j.checkLeaderless()
	}
	j.checkDataLoss()
	j.checkMembers()
	// When quorum is lost, the daemon takes an emergency backup of its local member. Report that backup after the
	// members' problems, because it is only a consequence of them.
	if j.QuorumLost(now) {
		j.checkEmergencyBackup()
	}

	j.checkProtection()
	j.checkDisks()
	j.checkDaemonConfigs()
	j.checkDaemonKeys()

	first := len(j.reasons)
	if j.keeper != nil {
		j.leaveStoresToKeeper()
	}
	j.checkContents()
	j.checkQuotas()
	j.checkCertificates()
	j.checkActiveDaemon()
	j.checkJobs()
	j.checkKeeper(j.reasons[first:])
	j.checkDaemons()
	j.checkOneDisk()
	j.checkGuards()
	j.checkReach()

	causes := j.causes()

	// Use a stable sort to keep the order within each level. The checks above added the problems in the order in which
	// the user should solve them.
	slices.SortStableFunc(j.reasons, func(a, b Reason) int { return cmp.Compare(b.Level, a.Level) })

	v := Verdict{Reasons: j.reasons, Causes: causes}
	if j.reliesOnKeeper() {
		v.Keeper = j.keeper.place()
	}

	if len(v.Reasons) == 0 {
		v.Headline = j.safeHeadline()
		if lacks := j.missingHostKeys(); lacks != "" {
			v.Headline += "; the newest backup lacks " + lacks
		}
		return v
	}

	v.Level = causes[0].Level
	v.Headline = v.MainCause().Summary
	return v
}

// Thresholds of the verdict. The alerts use the same thresholds for quotas and certificates.
const (
	quotaWarning = 0.80
	quotaDanger  = 0.95

	certificateWarning = 30 * day
	certificateDanger  = 7 * day

	// unprovenWarning is how long a manual verification or rehearsal counts as recent. It applies only to clusters that
	// schedule neither a verify job nor a rehearse job.
	unprovenWarning = 30 * day

	// Stale is how long the daemon relies on its last reading of the members or of a store. The daemon takes these
	// readings once a minute, so a reading older than Stale means that it has missed several. Stale is also the time that
	// a newly started daemon gets for its first reading before it counts as hung.
	Stale = 5 * time.Minute

	// handoverTimeout is how long a cluster's jobs may be left without a daemon before the verdict becomes Danger. It
	// leaves time for etcd to elect a leader, for the daemons to elect which of them runs the jobs, and for this daemon
	// to observe the result.
	handoverTimeout = 2 * time.Minute
)

// judgement collects the problems of one cluster.
type judgement struct {
	*Cluster
	now      time.Time
	hostName string  // empty if the reader is on the host that has observed the cluster
	keeper   *Daemon // see [Cluster.findKeeper]
	reasons  []Reason
	topics   []topic // topics[i] belongs to reasons[i]
}

// host returns the words for the host that has observed the cluster.
func (j *judgement) host() string { return cmp.Or(j.hostName, "this host") }

func (j *judgement) add(l Level, hint, format string, args ...any) {
	j.addWithError(l, hint, "", format, args...)
}

// addWithError records a problem. errorText is optional, and is appended to the problem's text.
func (j *judgement) addWithError(l Level, hint, errorText, format string, args ...any) {
	summary := fmt.Sprintf(format, args...)
	j.reasons = append(j.reasons, Reason{
		Level: l, Text: summary + withPrefix(": ", errorText), Hint: hint, Summary: summary, Brief: summary, Kind: format,
	})
	j.topics = append(j.topics, topic{})
}

// setKind sets the kind of the most recently added reason.
func (j *judgement) setKind(kind string) { j.reasons[len(j.reasons)-1].Kind = kind }

// checkContents adds reasons for problems of the backups and the captured changes in the stores.
func (j *judgement) checkContents() {
	j.checkBackups()
	j.checkMismatches()
	j.checkRestore()
	j.checkEncryption()
	j.checkStores()
	j.checkForeignStore()
	j.checkNamesakes()
	j.checkCaptures()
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
		hint = lines("the other members have a quorum, so this member is cut off from them: "+installer.CheckPeers, memberStatusHint)
	}

	since := Age(j.now.Sub(e.Since))
	if e.Backup == "" {
		j.add(Danger, hint, "%s has had no leader for %s, and its data has not been backed up yet", e.Member, since)
		j.setBrief(e.Member + " has no leader")
		j.setTopic(finding.MemberLeaderless, e.Member)
		return
	}

	j.add(Danger, hint, "%s has had no leader for %s; its data was saved as backup %s", e.Member, since, e.Backup)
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
		j.addWithError(Danger, lines(j.rejoinHint(), lines(j.testConnectionHint(), j.Hint)), j.Err, "the members cannot be checked")
		j.setTopic(finding.EtcdUnchecked)
	case j.Observed.IsZero() && j.isStarting(j.now):
		j.add(Warning, "", "the members have not been checked yet")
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

	for _, a := range j.Alarms {
		if !j.hasFinding(finding.AlarmPrefix) {
			j.add(Danger, memberStatusHint, "there is an alarm: %s", a)
			j.setBrief("etcd has raised an alarm")
		}
	}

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

	for _, m := range j.Members {
		if !m.Healthy && !j.hasFindingAbout(m) {
			j.addWithError(Warning, memberStatusHint, m.Err, "%s is not healthy", m.label())
			j.setTopic(finding.MemberUnhealthy, m.label())
		}
	}
}

func (j *judgement) addFinding(l Level, f Finding) {
	j.add(l, f.Remedy, "%s", f.Text)
	j.setBrief(j.briefOf(f))
	j.setKind(f.Code)
	j.setTopic(f.Code, f.Member, f.Involves)
}

// addEmptyDataDir reports that etcd is down and that its data directory on this host is empty. The message says nothing
// about the data on other hosts, because only etcdha recover inspects their disks.
func (j *judgement) addEmptyDataDir() {
	hint := installer.EmptiedHint(cmp.Or(j.Remedies.Recover, installer.Recover))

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

// checkQuotas reports each database that is near its quota. If j.Findings already contains a quota warning, checkQuotas
// reports only the databases that are full enough for the level Danger.
func (j *judgement) checkQuotas() {
	if !j.InSight(j.now) {
		return
	}

	for _, m := range j.Members {
		hint := cmp.Or(j.Remedies.NearQuota, installer.Commands{}.NearQuota())
		if j.QuorumLost(j.now) {
			hint = quorumFirstHint
		}

		switch level := m.Fullness(); {
		case level == Danger:
			j.add(level, hint, "the db on %s uses %.0f %% of its quota: at 100 %% the cluster will reject writes",
				m.label(), 100*m.quotaUsage())
			j.setBrief("the db on " + m.label() + " is almost full")
			j.setTopic(finding.DBNearQuota, m.label())
		case level == Warning && !j.hasFinding(finding.DBNearQuota):
			j.add(level, hint, "the db on %s uses %.0f %% of its quota", m.label(), 100*m.quotaUsage())
			j.setTopic(finding.DBNearQuota, m.label())
		}
	}
}

func (j *judgement) checkCertificates() {
	for _, c := range j.Certificates {
		level := c.Level(j.now)
		verb := "expires"
		renew := installer.Renew
		if !c.Expires.After(j.now) {
			verb = "has expired"
			renew = installer.RenewExpired
		}

		if level > Safe {
			hint := cmp.Or(j.Remedies.Renew, renew) + "\nfor a CA, and the other certificates of the control plane, run: etcdha audit"
			j.add(level, hint, "the certificate %q %s %s", c.Name, verb, Relative(c.Expires, j.now))
			j.setTopic(c.code(j.now))
		}
	}
}

// checkActiveDaemon adds a reason for a cluster without an active instance.
func (j *judgement) checkActiveDaemon() {
	if j.Active == "" && !j.Inactive.IsZero() && j.now.Sub(j.Inactive) > handoverTimeout {
		hint := "no instance holds the election lock; " + daemonLogHint
		if j.QuorumLost(j.now) {
			hint = quorumFirstHint
		}
		j.add(Danger, hint, "no daemon is running this cluster's jobs")
		j.setKind(ReasonInactive)
		j.setTopic(finding.DaemonInactive)
	}
}

// checkReach adds a warning for a failed quick check, unless a problem is already known. The observation that names the cause can take
// two minutes if a store hangs.
func (j *judgement) checkReach() {
	if j.Unreached != "" && len(j.reasons) == 0 {
		j.addWithError(Warning, j.testConnectionHint(), j.Unreached, "a store or etcd has just failed to answer")
	}
}

// checkJobs adds reasons for failed and overdue jobs.
func (j *judgement) checkJobs() {
	for i := range j.Jobs {
		job := &j.Jobs[i]

		// checkProofs reports a rehearsal that found a damaged backup.
		isReported := job.Name == jobname.Rehearse && j.rehearsalFoundDamage()
		if j.Fails(job) && !isReported {
			j.addFailedJob(job)
		}

		// Do not repeat what checkBackups reports. It covers an overdue snapshot job. It also covers a verify or rehearse
		// job for which isProofOverdue is true.
		if job.Name != jobname.Snapshot && j.Overdue(job) && !j.isProofOverdue(job) {
			j.add(Warning, j.manualRunHint(job.Name), "%s is overdue: two scheduled runs were missed", job.Name)
			j.setBrief(string(job.Name) + " is overdue")
			j.setTopic(finding.JobOverdue)
		}
	}

	for _, f := range j.Failures {
		if j.IsUnrecorded(f, j.now) {
			j.addFailedJob(f.AsJob())
		}
	}
}

// KeyHint says what to do about [Observation.KeyErr].
const KeyHint = "give the private key of one of the recipients; age-keygen -y FILE prints the recipient of a key"

// quorumFirstHint is the hint for a problem that follows from the loss of quorum.
const quorumFirstHint = "bring quorum back first"

// manualRunHint returns a hint with the command that runs a job manually; see [ByHand]. While quorum is lost, that
// command would block, so manualRunHint instead advises restoring quorum first.
func (j *judgement) manualRunHint(job jobname.Name) string {
	if j.QuorumLost(j.now) {
		return quorumFirstHint
	}
	return ByHand(job)
}

// ByHand returns a hint that names the command for running a job manually while the daemon is running. The hint is a
// sentence fragment.
func ByHand(job jobname.Name) string {
	return cmp.Or(job.Traits().ByHand, fmt.Sprintf("etcdha daemon --once %s, with the daemon's --config, runs the job now", job))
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

// isAlmostFull reports whether the member's database is so close to its quota that the level is Danger.
func (j *judgement) isAlmostFull(member string) bool {
	return slices.ContainsFunc(j.Members, func(m Member) bool { return m.label() == member && m.Fullness() == Danger })
}

// Fullness returns Safe, Warning or Danger, depending on how much of its quota the member's database uses.
func (m Member) Fullness() Level {
	switch share := m.quotaUsage(); {
	case share >= quotaDanger:
		return Danger
	case share >= quotaWarning:
		return Warning
	}
	return Safe
}

// Level returns the severity for the time that remains until the certificate expires.
func (c Certificate) Level(now time.Time) Level {
	switch left := c.Expires.Sub(now); {
	case left < certificateDanger:
		return Danger
	case left < certificateWarning:
		return Warning
	}
	return Safe
}

// quotaUsage returns the fraction of the quota that the database uses, or 0 if the quota is unknown.
func (m Member) quotaUsage() float64 {
	if m.Quota <= 0 {
		return 0
	}
	return float64(m.DBSize) / float64(m.Quota)
}

func (m Member) label() string { return cmp.Or(m.Name, m.ID) }

// withPrefix returns separator + text. It returns "" if text is empty.
func withPrefix(separator, text string) string {
	if text == "" {
		return ""
	}
	return separator + text
}

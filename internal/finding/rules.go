package finding

import "slices"

// Codes of problems that are not findings, but that affect the overall health verdict. These codes are used only for
// grouping, and never appear in output.
const (
	EtcdDown            = "etcd-down"      // no endpoint accepts a connection
	EtcdUnchecked       = "etcd-unchecked" // etcd could not be checked for any other reason
	MemberUnhealthy     = "member-unhealthy"
	MemberLeaderless    = "member-leaderless"
	EmergencySaved      = "emergency-saved"
	CertificateExpiring = "certificate-expiring"
	CertificateExpired  = "certificate-expired"

	StoreDown       = "store-down"
	StoreBehind     = "store-behind"
	BackupsUnknown  = "backups-unknown"
	BackupOverdue   = "backup-overdue"
	CaptureStarting = "capture-starting" // the change log is empty, or only a little behind
	CaptureBehind   = "capture-behind"
	CaptureFailing  = "capture-failing"

	DaemonStarting   = "daemon-starting"
	DaemonInactive   = "daemon-inactive"
	NotYet           = "not-yet" // the first observation or the first backup is still to come
	JobOverdue       = "job-overdue"
	JobFailedAtEtcd  = "job-failed-at-etcd"
	JobFailedAtStore = "job-failed-at-store"
)

type codes = []string

var (
	unfinishedWork = codes{RecoveryUnfinished, ChangeUnfinished, RestartUnfinished, RewiringUnfinished}

	// memberIsOut lists the states in which a member does not count toward quorum.
	memberIsOut = codes{MemberDown, MemberCutOff, MemberBehind, NeverStarted, WrongMember, LeaderUnreachable}

	// betweenSteps lists the findings that are expected in the middle of adding or removing members.
	betweenSteps = codes{QuorumAtLimit, ZoneQuorum, EvenVoters, ListsDiffer}

	// sharedByMembers lists the findings that usually affect several members at once. Findings with the same code and
	// remedy are merged into one warning.
	sharedByMembers = codes{
		AlarmNoSpace, DBNearQuota, DBFragmented, ListsDiffer, MemberMoved,
		PeerCertificateInvalid, CertificateExpiring, CertificateExpired,
	}
)

// A rule links causes to their effects. The user sees the remedy for the cause instead of the remedies for the effects.
type rule struct {
	causes      codes
	shows       codes // effects that are shown as detail lines under the cause
	hides       codes // effects that are omitted
	sameSubject bool  // the cause and the effect must concern the same member or store
}

// rules is in the order of precedence: the first rule that finds a cause for a fact decides.
var rules = []rule{
	// The cluster does not serve.
	{causes: codes{RecoveryUnfinished}, shows: codes{QuorumLost, QuorumNoLeader, DataLost}},
	{causes: codes{QuorumNoLeader}, shows: codes{QuorumLost}},
	{causes: codes{TwoClusters, OtherCluster, HistoriesDiffer}, shows: codes{MemberDown, NeverStarted}},
	{causes: codes{HistoriesDiffer}, shows: codes{HashDiffers}},
	{causes: codes{CertificateExpired}, shows: codes{EtcdUnchecked, PeerCertificateInvalid}},
	{causes: codes{QuorumLost, QuorumNotSeen}, shows: memberIsOut, hides: codes{MemberUnhealthy}},
	// The failure to check etcd may be limited to this host, so these effects are still shown.
	{causes: codes{EtcdUnchecked}, shows: codes{JobOverdue, CaptureBehind, CaptureFailing}},
	{
		causes: codes{QuorumLost, EtcdDown, EtcdUnchecked},
		shows:  codes{MemberLeaderless, EmergencySaved, BackupOverdue, JobFailedAtEtcd},
		hides:  codes{DaemonInactive, JobOverdue, CaptureStarting, CaptureBehind, CaptureFailing},
	},

	// A command has not finished.
	{causes: codes{RecoveryUnfinished}, shows: memberIsOut, hides: codes{MemberUnhealthy, LearnerReady}},
	{
		causes:      codes{ChangeUnfinished, RestartUnfinished},
		shows:       memberIsOut,
		hides:       codes{MemberUnhealthy, LearnerReady, Ghost, PeerURLClosed, HostLeft},
		sameSubject: true,
	},
	{causes: codes{RestartUnfinished}, shows: codes{SettingsDiffer}},

	// One member has failed.
	{causes: codes{MemberMoved, PeerCertificateInvalid, MemberLeaderless}, shows: codes{MemberCutOff, MemberBehind}, sameSubject: true},
	{causes: memberIsOut, shows: codes{MemberError, ListsDiffer, ZoneQuorum}, hides: codes{QuorumAtLimit}, sameSubject: true},

	// An unfinished recovery or membership change explains findings about the voters. If a failed member explains the
	// same findings, the earlier rules take precedence.
	{causes: codes{RecoveryUnfinished, ChangeUnfinished}, shows: codes{ApiserversUseFew}, hides: betweenSteps},

	// The cluster accepts no writes, or has lost writes.
	{causes: codes{AlarmCorrupt}, shows: codes{HashDiffers, MemberUnhealthy}, hides: codes{QuorumAtLimit}},
	{causes: codes{AlarmNoSpace}, hides: codes{DBNearQuota, DBFragmented}},
	{causes: codes{AlarmNoSpace, AlarmCorrupt, DataLost}, hides: codes{CaptureStarting, CaptureBehind}},

	// A store has failed.
	{causes: codes{StoreDown}, shows: codes{StoreBehind, BackupOverdue, CaptureStarting, CaptureBehind, CaptureFailing}, sameSubject: true},
	{causes: codes{StoreDown}, shows: codes{JobFailedAtStore, BackupsUnknown}},

	{causes: codes{DaemonStarting}, shows: codes{NotYet, CaptureStarting}},
}

// links reports whether the rule treats the first fact as the cause of the second. A fact with the weight Notice cannot
// be the cause of a fact with a higher weight.
func (r rule) links(cause, effect Fact) bool {
	isEffect := slices.Contains(r.shows, effect.Code) || slices.Contains(r.hides, effect.Code)
	if !isEffect || !slices.Contains(r.causes, cause.Code) {
		return false
	}
	if cause.Weight == Notice && effect.Weight > Notice {
		return false
	}

	return !r.sameSubject || slices.ContainsFunc(cause.Subjects, func(s string) bool { return slices.Contains(effect.Subjects, s) })
}

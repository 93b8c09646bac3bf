// Package finding defines the codes of the findings about a cluster, and groups findings by their cause. It performs no I/O.
//
// Scripts and metrics use the codes in this file, so the codes must never change.
package finding

// Quorum and the number of voters.
const (
	QuorumLost     = "quorum-lost"
	QuorumNoLeader = "quorum-no-leader"
	QuorumNotSeen  = "quorum-not-seen"
	QuorumAtLimit  = "quorum-at-limit"
	EvenVoters     = "even-voters"
	ZoneQuorum     = "zone-quorum"
)

// The state of one member.
const (
	MemberDown        = "member-down"
	MemberCutOff      = "member-cut-off"
	MemberBehind      = "member-behind"
	MemberError       = "member-error"
	MemberMoved       = "member-moved"
	NeverStarted      = "never-started"
	LearnerReady      = "learner-ready"
	LeaderUnreachable = "leader-unreachable"
	WrongMember       = "wrong-member"
	ListsDiffer       = "lists-differ"
	Ghost             = "ghost"
)

// The data of the members.
const (
	TwoClusters       = "two-clusters"
	OtherCluster      = "other-cluster"
	HistoriesDiffer   = "histories-differ"
	HashDiffers       = "hash-differs"
	HashMissing       = "hash-missing"
	HashNotComparable = "hash-not-comparable"
	DataLost          = "data-lost"
	AlarmCorrupt      = "alarm-corrupt"
	AlarmNoSpace      = "alarm-nospace"
	DBNearQuota       = "db-near-quota"
	DBFragmented      = "db-fragmented"
)

// Settings and versions.
const (
	SettingsDiffer         = "settings-differ"
	ForceNewCluster        = "force-new-cluster"
	PeerCertificateInvalid = "peer-certificate-invalid"
	PeerURLClosed          = "peer-url-closed"
	ClientURLLoopback      = "client-url-loopback"
	ClientURLUnresolved    = "client-url-unresolved"
	ClientURLUnspecified   = "client-url-unspecified"
	ClockSkew              = "clock-skew"
	VersionOld             = "version-old"
	VersionSkew            = "version-skew"
	BugPromotion           = "bug-promotion"
	BugUpdate              = "bug-update"
	BugUpgrade             = "bug-upgrade"
	BugZombies             = "bug-zombies"
)

// Hosts and clients.
const (
	HostLeft         = "host-left"
	EndpointStale    = "endpoint-stale"
	ApiserversUseFew = "apiservers-use-few"
	Withdrawn        = "withdrawn"
)

// Work that a command has not finished.
const (
	ChangeUnfinished   = "change-unfinished"
	RestartUnfinished  = "restart-unfinished"
	RecoveryUnfinished = "recovery-unfinished"
	RewiringUnfinished = "rewiring-unfinished"
)

// Prefixes that the codes of one family share.
const (
	AlarmPrefix   = "alarm-"
	BugPrefix     = "bug-"
	DBPrefix      = "db-"
	HashPrefix    = "hash-"
	QuorumPrefix  = "quorum-"
	VersionPrefix = "version-"
)

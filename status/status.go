// Package status describes and judges the state of the clusters, for the status page and the metrics. The package holds
// no secrets, has no side effects, and never reads the clock.
package status

import (
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/duration"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/status/jobname"
)

// Fleet is the state of all clusters as seen by one daemon instance.
type Fleet struct {
	Instance string
	Version  string
	Now      time.Time // when this state was collected
	Config   Config
	Clusters []Cluster // in the order of the configuration file
}

// Config is the state of the configuration.
type Config struct {
	File    string
	IsNamed bool      // the user has named File on the command line
	Loaded  time.Time // when the configuration in use was read

	// Err explains why a newer configuration was rejected. It is empty if no configuration was rejected.
	Err string
}

// Cluster is the state of one cluster.
type Cluster struct {
	Name string

	// Since is when this process loaded the cluster's current configuration.
	Since time.Time

	// Active is the name of the instance that runs the cluster's jobs, or "" if that is unknown.
	Active string

	// Inactive is when this instance first saw that no instance is active. It is zero while an instance is active.
	Inactive time.Time

	Here     bool // this instance is the active instance
	Offline  bool // no etcd endpoints are configured, so the members are unknown
	Jobs     []Job
	Captures []Capture // one entry for each store that receives the change log
	Troubles []Trouble // one for each activity that has failed, newest first, at most [MaxTroubles]

	Emergency *Emergency

	// Unreached is the error of this daemon's last quick check of the members and the stores, if that has failed.
	Unreached string

	Observation
}

// Observation is the part of a [Cluster] that the daemon reads from etcd and from the stores.
//
// If a read fails, the affected fields keep their last known values or are empty. The timestamps show how old the values are.
type Observation struct {
	Observed time.Time // when the members were last observed; zero if never
	Err      string    // error of the last observation of the members, if any
	Hint     advice.Hint
	IsDown   bool // the observation failed because no endpoint accepts connections

	// EmptyDataDir is the path of etcd's data directory on this host. It is set only if etcd is down and the directory
	// is known to hold no data.
	EmptyDataDir string

	ID      string // etcd's cluster id in hex
	Members []Member
	Quorum  bool // the cluster has a quorum

	// Margin is the number of voters that can fail without a loss of quorum. It is negative if quorum is already lost.
	Margin int

	// Revision is the leader's revision. It is 0 if the revision is unknown or the members have different data.
	Revision int64

	Lost     *Lost    // nil unless a loss of data was detected
	Alarms   []string // such as "NOSPACE on m1"
	Findings []Finding
	Remedies Remedies
	Daemons  Daemons // see [Cluster.KnownDaemons]

	// Failures lists the jobs and captures of the active daemon whose latest attempt has failed.
	Failures []Failure

	// Unguarded lists the IDs of the members that would bootstrap a new cluster on an empty disk, if "etcdha member guard" can
	// prevent that. It covers this host, the hosts of the daemons, and kubeadm's stacked members.
	Unguarded []string

	HasPlannedWork bool // an etcdha command is working on the members

	// LacksKubeSystem is true if the kube-system namespace is known to be missing. That is normal if Kubernetes does
	// not use this etcd.
	LacksKubeSystem bool

	Stores       []Store // all configured stores, in the order of the configuration
	EtcdDisks    []Disk  // disks that hold the data of this host's member
	ForeignStore ForeignStore
	Certificates []Certificate

	// KeyErr explains why the private keys of this instance cannot decrypt the backups that it writes. KeyErr is empty
	// if the keys work, or if the instance has no private keys.
	KeyErr string

	Keys    Keys
	Restore Restore
}

// MaxTroubles limits the number of errors that are kept.
const MaxTroubles = 20

// MaxSkew is the largest tolerated difference between the clocks of two hosts. The value is large enough that
// synchronized clocks never exceed it. It is usually shorter than the interval between two scheduled runs of a job.
//
// A timestamp that is more than MaxSkew in the future is assumed to come from a wrong clock. It is ignored until that
// time arrives.
const MaxSkew = duration.MaxSkew

// Member is a member of etcd.
type Member struct {
	ID      string // in hex
	Name    string
	Zone    string
	Version string
	Learner bool
	Leader  bool
	Healthy bool
	Local   bool   // the member runs on the same host as this instance
	Err     string // why the member is not healthy
	Lag     uint64 // raft entries behind the leader's commit index

	DBSize, DBInUse, Quota int64 // in bytes; Quota is 0 if unknown
}

// Answers reports whether the member is known to run: it is healthy, or has at least reported its status.
func (m Member) Answers() bool { return m.Healthy || m.Version != "" }

// Finding is a problem or a notice that concerns the etcd members.
type Finding struct {
	// Severity is "critical", "warning" or "notice". A deliberate setup, such as a cluster with one voter, is only a notice.
	Severity string

	Code   string // stable identifier, such as member-down
	Member string

	// Involves is set for a finding about the whole cluster. It lists the members that cause the problem, separated by
	// commas.
	Involves string

	Text   string
	Remedy advice.Hint

	// Planned is true if a running etcdha command is expected to cause this finding, for example by restarting a member.
	// Only a command that holds a lock counts.
	Planned bool
}

// Departure returns the finding which says that this host was removed from the cluster. It returns nil if there is no
// such finding.
func (o *Observation) Departure() *Finding {
	if i := slices.IndexFunc(o.Findings, func(f Finding) bool { return f.Code == finding.HostLeft }); i >= 0 {
		return &o.Findings[i]
	}
	return nil
}

// Store is the observed state of one store.
type Store struct {
	Name string // name of the store in the configuration
	URL  string // without secrets
	Read time.Time

	// Err explains why the store could not be read. In that case, Backups holds the last known backups.
	Err string

	Hint    advice.Hint
	Backups []Backup // oldest first; includes backups from before the cluster was restored
	History []Period // periods that allow a point-in-time restore, oldest first
	Log     Log

	// Earlier summarizes the backups from the cluster's earlier histories, such as the one before a restore. It is the
	// result of [Store.EarlierLineages], with the size of each change log filled in.
	Earlier []Lineage

	Unread int // number of backups that cannot be read

	// Withheld is set if the store lists its newest backup, but did not deliver it at the time Read.
	Withheld Withheld

	// Refused lists the backups among the unread ones whose signature is missing or invalid. Their fields may be forged.
	Refused []Backup

	// SharesDiskWith lists the directories of etcd, as in [Observation.EtcdDisks], that are on the disk of a directory store.
	SharesDiskWith []string

	// Namesakes lists other clusters that use this cluster's name in the store, newest first. Backups omits their backups.
	Namesakes []Namesake

	Disk      Disk // set only if the store is a directory
	Tampering Tampering
	Expires   time.Time // when the store's credentials expire; zero if unknown
}

// Tampering describes the backups that someone has deleted or overwritten in a store. It includes a backup only if an
// object lock still protects the original versions of the backup's objects.
type Tampering struct {
	Searched bool // the last search for tampering succeeded
	Backups  int
	Changes  int         // number of affected change log objects
	What     string      // describes what was done to the objects, and when
	Err      string      // why the search for tampering failed; set only if the store has object locks
	Hint     advice.Hint // what to do about Err
}

// Period is the time between two moments.
type Period struct{ Since, Until time.Time }

// Length returns the length of the period. It returns 0 if Until is before Since, which happens when two clocks disagree.
func (p Period) Length() time.Duration { return max(p.Until.Sub(p.Since), 0) }

// Rung is a backup's level of verification. Each level includes the checks of the lower levels.
type Rung int

// The levels of verification, from lowest to highest.
const (
	Failed    Rung = iota // the most recent check of the backup found damage
	Listed                // the backup was verified while it was saved, like every backup
	Sampled               // after the save, the stored bytes were compared with their checksums again
	Verified              // the whole backup was verified again later
	Rehearsed             // the backup was restored in a rehearsal
)

// Backup is one backup in a store.
type Backup struct {
	ID, Lineage       string
	Emergency         bool
	Suspicious        string // why the backup may lack data; empty for a trusted backup
	Started, Finished time.Time
	Revision          int64
	DBSize            int64 // before compression and encryption
	StoredSize        int64
	Member            string // name of the member that the snapshot came from
	Members           []string
	Voters            []string `json:"-"` // sorted member IDs in hex; nil if the manifest lists no members
	Rung              Rung

	// Verified is when the backup was last verified after it was saved, or zero if never.
	Verified time.Time

	// Rehearsed is when the backup last passed a rehearsal, or zero if never.
	Rehearsed time.Time

	// Rehearsal holds the stages of the newest rehearsal.
	Rehearsal []Stage

	// RehearsalTime is when the newest rehearsal ran, even if it failed. It is zero if there was no rehearsal or the time is
	// unknown.
	RehearsalTime time.Time

	// Encryption is the encryption stage of the newest rehearsal. It is zero if the rehearsal found no Kubernetes
	// object that is encrypted at rest.
	Encryption Stage

	Held       bool
	Kubernetes bool   // the backup contains Kubernetes objects
	KubeSystem bool   // the backup is known to contain the kube-system namespace
	HostKeys   string // names of the control plane keys saved with the backup; empty if unknown
	Encrypted  bool
	Recipients []string // fingerprints of the keys that can decrypt the backup
	Mismatch   Mismatch
	Writer     string // such as "on cp1 by etcdha v1.2.0"
}

// Stage is one stage of a rehearsal.
type Stage struct {
	Name    string
	Verdict string // match, mismatch, not-comparable, not-asked
	Detail  string
	Seconds float64

	LacksKeys   bool // the keys saved with the backup cannot decrypt all Kubernetes objects
	FilesUnread bool // the files saved with the backup could not be read
}

// Certificate is a certificate in use, with its expiry.
type Certificate struct {
	Name    string // such as "client" or "server of m1"
	Expires time.Time
}

// Slots are the times at which a job is scheduled to run.
type Slots interface {
	// Between counts the scheduled times that are after a and before b. It stops counting at limit.
	Between(a, b time.Time, limit int) int
}

// Job is a job of a cluster.
type Job struct {
	Name     jobname.Name
	Schedule string        // as written in the configuration file
	Zone     string        // time zone of the schedule; empty for an @every schedule
	Slots    Slots         // the scheduled times; nil if unknown
	Jitter   time.Duration // how long after a scheduled time the job starts
	Next     time.Time

	// Expected is the deadline that decides whether the job is overdue. It is the job's second most recent scheduled
	// time, or zero until two scheduled times have passed.
	//
	// The job is overdue if its last run was scheduled before Expected. The snapshot job is instead judged for each
	// store: it is overdue if the store's newest backup started before Expected.
	Expected time.Time

	Running time.Time // start of the current run; zero if the job is not running
	Attempt int
	Last    *Record

	// ResultSince is when the job began to pass or to fail, as Last does. It is zero if that is unknown.
	ResultSince time.Time

	// Rescheduled is true if the schedule has changed and the job is waiting for its first run on the new schedule.
	Rescheduled bool

	// HasNewSchedule is true if the schedule has changed since the last run, so its past times were never due.
	HasNewSchedule bool
}

// Kinds of failure in a [Record].
const (
	KindUsage        = "usage"        // a mistake in the configuration, such as a missing key
	KindVerification = "verification" // a backup is damaged
	KindChanges      = "changes"      // the log of etcd changes in a store is damaged
	KindUnsafe       = "unsafe"       // etcdha refused an operation because it was unsafe
	KindStore        = "store"
	KindDeadline     = "deadline" // the run exceeded its deadline
	KindPutOff       = "put-off"  // the host could not spare the disk space or the memory
	KindOther        = "other"
)

// Kinds lists all kinds of failure. Readers of a [Record] treat an unknown kind as [KindOther].
var Kinds = []string{KindUsage, KindVerification, KindChanges, KindUnsafe, KindStore, KindDeadline, KindPutOff, KindOther}

// Trouble is the latest error of an activity, which the status page shows.
type Trouble struct {
	Time time.Time

	// What names the activity that failed, such as "prune", "history of prune", "capture into s3" or "election".
	What string

	// Earlier counts the earlier errors of the activity. First is the time of the oldest, or zero if Earlier is 0.
	Earlier int
	First   time.Time

	Err  string
	Hint advice.Hint
}

// Emergency describes an outage in which the member on this host has no leader.
type Emergency struct {
	Member string
	Since  time.Time
	Backup string // ID of the latest emergency backup; empty if none was saved yet
}

// RecoveryTried is the job name in a [Record] that describes a successful run of "etcdha recover", real or dry.
const RecoveryTried jobname.Name = "recovery"

// Record describes one run of a job. Records are stored next to the backups.
type Record struct {
	Format   int          `json:"format"` // format version, currently 1
	Cluster  string       `json:"cluster"`
	Job      jobname.Name `json:"job"`
	Slot     time.Time    `json:"slot"` // the scheduled time
	Started  time.Time    `json:"started"`
	Finished time.Time    `json:"finished"`
	Attempts int          `json:"attempts"`
	Missed   int          `json:"missed"` // number of scheduled runs that were missed before this run
	Passed   bool         `json:"passed"`
	Summary  string       `json:"summary,omitempty"`
	Error    string       `json:"error,omitempty"`
	Hint     string       `json:"hint,omitempty"`
	Kind     string       `json:"kind,omitempty"` // kind of failure; one of [Kinds]
	Instance string       `json:"instance"`
	Unlocked bool         `json:"unlocked,omitempty"` // the job ran without a lock because of an etcd alarm
	Etcdha   string       `json:"etcdha"`

	// Commands lists the commands in Hint. Older versions of etcdha did not record it.
	Commands []advice.Command `json:"commands,omitempty"`

	// Schedule is the job's schedule and time zone at the time of the run. Older versions of etcdha did not record it.
	Schedule string `json:"schedule,omitempty"`

	// Audit is the result of an audit job. It is nil for other jobs, and if the audit could not run.
	Audit *Audit `json:"audit,omitempty"`

	// Backup is the ID of the backup that a snapshot job saved. It is not stored, so only the process that ran the job knows it.
	Backup string `json:"-"`

	// LastSuccess is when the last successful run ended, or zero if that is unknown. It is set only for a failed run.
	LastSuccess time.Time `json:"lastSuccess,omitzero"`

	// Undelivered is true if the job failed under "etcdha daemon --once", and at least one webhook did not receive the
	// failure notification. If the next run also fails, that run sends a notification again.
	Undelivered bool `json:"undelivered,omitempty"`
}

// Advice returns the hint with its commands.
func (r *Record) Advice() advice.Hint { return advice.Hint{Text: r.Hint, Commands: r.Commands} }

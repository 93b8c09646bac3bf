// Package status describes the state of the clusters, for the page and the metrics, and judges it. It is
// pure: it contains no secrets, has no side effects, and reads no clock.
package status

import (
	"slices"
	"time"

	"github.com/etcdha/etcdha/cronjobs/jobname"
	"github.com/etcdha/etcdha/internal/duration"
	"github.com/etcdha/etcdha/internal/finding"
)

// Fleet is the state of all clusters, as one instance knows it.
type Fleet struct {
	Instance string
	Version  string
	Now      time.Time // time of this state
	Config   Config
	Clusters []Cluster // in the order of the file
}

// Config is the state of the configuration.
type Config struct {
	File   string
	Loaded time.Time // when the configuration in use was read
	Err    string    // why a newer one was rejected, "" if none was
}

// Cluster is the state of one cluster.
type Cluster struct {
	Name     string
	Since    time.Time // since when this process has the cluster with its current configuration
	Active   string    // the instance that runs its jobs, "" if not known
	Inactive time.Time // since when this instance sees no active one; zero: there is one
	Here     bool      // this instance is active
	Offline  bool      // it has no endpoints: nothing is known of its members
	Jobs     []Job
	Captures []Capture // one for each store that gets every change
	Troubles []Trouble // newest first, at most [MaxTroubles]

	Emergency *Emergency

	Observation
}

// Observation is the observed state of a cluster. The rest of a [Cluster] comes from the daemon itself. What cannot
// be observed any more has its last known state or is omitted; the times show its age.
type Observation struct {
	Observed time.Time // when the members were last observed, zero: never
	Err      string    // why the last observation of the members failed, "" if it did not
	Hint     string
	IsDown   bool // Err means that no endpoint accepts a connection
	// EmptyDataDir is the data directory of this host, if etcd is down and the directory is known to hold no data.
	EmptyDataDir string

	ID       string // etcd's cluster id in hex
	Members  []Member
	Quorum   bool     // the cluster has a quorum
	Margin   int      // voters that can be lost without losing quorum; negative without quorum
	Revision int64    // of the leader; 0 if it is not known, or if members have different data
	Lost     *Lost    // nil: as far as is known, no data were lost
	Alarms   []string // such as "NOSPACE on m1"
	Findings []Finding
	Remedies Remedies
	Daemons  Daemons // see [Cluster.KnownDaemons]

	HasPlannedWork  bool // a command of etcdha is working on the members
	LacksKubeSystem bool // that namespace is known to be missing, as in every etcd without Kubernetes

	Stores       []Store // all stores of the configuration, in its order
	EtcdDisks    []Disk  // with the data of the member on this host
	ForeignStore ForeignStore
	Certificates []Certificate
	KeyErr       string // why the identities of this instance do not open its backups; "" if they do, or if it has none
	Keys         Keys
	Restore      Restore
}

// MaxTroubles limits the number of errors that are kept.
const MaxTroubles = 20

// MaxSkew is how far the clocks of two hosts may differ. It is more than the difference of well-kept clocks, and mostly
// less than the time between two slots. A date further in the future comes from a wrong clock, and is ignored until
// that time has come.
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
	Local   bool   // on the host of this instance
	Err     string // why it is not healthy
	Lag     uint64 // raft entries behind the leader's commit index

	DBSize, DBInUse, Quota int64 // bytes; Quota is 0 if not known
}

// Answers reports whether the member is known to run: it is healthy, or has at least reported its status.
func (m Member) Answers() bool { return m.Healthy || m.Version != "" }

// Finding is a problem of the members, or a notice about them.
type Finding struct {
	Severity string // critical, warning, notice; a deliberate setup, such as a cluster of one voter, is a notice
	Code     string // stable, such as member-down
	Member   string
	Involves string // the members behind a finding about the whole cluster, separated by commas
	Text     string
	Remedy   string
	Planned  bool // a command that holds a lock causes it
}

// Departure returns the finding that the host of this instance has left the cluster, or nil.
func (o *Observation) Departure() *Finding {
	if i := slices.IndexFunc(o.Findings, func(f Finding) bool { return f.Code == finding.HostLeft }); i >= 0 {
		return &o.Findings[i]
	}
	return nil
}

// Store is the observed state of one store.
type Store struct {
	Name    string // in the configuration
	URL     string // without secrets
	Read    time.Time
	Err     string // why it could not be read; Backups are then the last known ones
	Hint    string
	Backups []Backup // oldest first, of all lineages of the cluster
	History []Period // of which every moment can be restored, oldest first
	Log     Log
	Earlier []Lineage // [Store.EarlierLineages], with their changes
	Unread  int       // number of backups that cannot be read

	Namesakes []Namesake // the newest first; their backups are not in Backups

	Disk      Disk // of a directory
	Tampering Tampering
	Expires   time.Time // of its credentials; zero: they do not say
}

// Tampering describes the backups of a store that were deleted or overwritten, and are still locked.
type Tampering struct {
	Searched  bool // the last search has succeeded
	Backups   int
	Changes   int    // objects of the change logs
	What      string // was done to them, and when
	Err, Hint string // why a store with locks cannot be searched
}

// Period is the time between two moments.
type Period struct{ Since, Until time.Time }

// Length returns the length of the period. It is 0 if its times are from clocks that disagree.
func (p Period) Length() time.Duration { return max(p.Until.Sub(p.Since), 0) }

// Rung is how well a backup is proven. Each rung includes the ones before it.
type Rung int

// Rungs, from the bottom.
const (
	Failed    Rung = iota // the newest report found it damaged
	Listed                // verified by its save, like every backup
	Sampled               // its stored bytes were verified again since
	Verified              // all of it was verified again since
	Rehearsed             // restored in a rehearsal since
)

// Backup is one backup in a store.
type Backup struct {
	ID, Lineage       string
	Emergency         bool
	Suspicious        string // why it may lack data of the cluster; "" if it is trusted
	Started, Finished time.Time
	Revision          int64
	DBSize            int64 // before compression and encryption
	StoredSize        int64
	Member            string // name of the member that the snapshot came from
	Members           []string
	Voters            []string `json:"-"` // sorted ids in hex; nil if the manifest has no members
	Rung              Rung
	Verified          time.Time // again, after its save; zero: never
	Rehearsed         time.Time // zero: never
	Rehearsal         []Stage   // of the newest rehearsal
	RehearsalTime     time.Time // time of that rehearsal, whether it passed or not; zero: never, or not known
	Encryption        Stage     // of that rehearsal; zero: no object was found to be encrypted at rest
	Held              bool
	Kubernetes        bool   // it has the objects of a cluster
	KubeSystem        bool   // it is known to have that namespace
	HostKeys          string // the keys of a control plane among its files; "": not known
	Encrypted         bool
	Recipients        []string // fingerprints of the keys that open it
}

// Stage is one stage of a rehearsal.
type Stage struct {
	Name    string
	Verdict string // match, mismatch, not-comparable, not-asked
	Detail  string
	Seconds float64

	LacksKeys   bool // the kept files do not decrypt every object
	FilesUnread bool // the kept files could not be read
}

// Certificate is a certificate in use, with its expiry.
type Certificate struct {
	Name    string // such as "client" or "server of m1"
	Expires time.Time
}

// Slots are the times of a schedule.
type Slots interface {
	// Between counts the slots after a and before b, up to most.
	Between(a, b time.Time, most int) int
}

// Job is a job of a cluster.
type Job struct {
	Name     jobname.Name
	Schedule string // as in the file
	Zone     string // name of the time zone of the schedule; "" for @every, which has none
	Slots    Slots  // of the schedule; nil: not known
	Next     time.Time
	// Expected is the second to last of the past slots. A job or store without a run or backup for it, or for a
	// later slot, is overdue. Zero: there were no two slots yet.
	Expected time.Time
	Running  time.Time // start of the current run; zero: none
	Attempt  int
	Last     *Record
	// Rescheduled is set if the job waits for the next slot of a new schedule.
	Rescheduled bool
}

// Kinds of failure in a [Record].
const (
	KindUsage        = "usage"        // a mistake in the configuration, such as a missing key
	KindVerification = "verification" // a backup is damaged
	KindChanges      = "changes"      // captured changes are damaged
	KindUnsafe       = "unsafe"       // refused as unsafe
	KindStore        = "store"
	KindDeadline     = "deadline" // the run exceeded its deadline
	KindPutOff       = "put-off"  // the host could not spare the disk space or the memory
	KindOther        = "other"
)

// Kinds has all kinds of failure. Readers treat any other kind in a [Record] as the last one.
var Kinds = []string{KindUsage, KindVerification, KindChanges, KindUnsafe, KindStore, KindDeadline, KindPutOff, KindOther}

// Trouble is a recent error, for the page.
type Trouble struct {
	Time time.Time
	What string // a job, or "capture", "election", "emergency", "configuration", "cluster", "observation"
	Err  string
	Hint string
}

// Emergency is an outage: the member on this host has no leader.
type Emergency struct {
	Member string
	Since  time.Time
	Backup string // id of the latest emergency backup, "" if there is none yet
}

// RecoveryTried is the name under which etcdha recover --dry-run is recorded, beside the jobs of the daemon.
const RecoveryTried jobname.Name = "recovery"

// Record is the record of a run. It is stored beside the backups.
type Record struct {
	Format   int          `json:"format"` // 1
	Cluster  string       `json:"cluster"`
	Job      jobname.Name `json:"job"`
	Slot     time.Time    `json:"slot"` // the scheduled time
	Started  time.Time    `json:"started"`
	Finished time.Time    `json:"finished"`
	Attempts int          `json:"attempts"`
	Missed   int          `json:"missed"` // earlier slots without a run
	Passed   bool         `json:"passed"`
	Summary  string       `json:"summary,omitempty"`
	Error    string       `json:"error,omitempty"`
	Hint     string       `json:"hint,omitempty"`
	Kind     string       `json:"kind,omitempty"` // of failure, one of [Kinds]
	Instance string       `json:"instance"`
	Unlocked bool         `json:"unlocked,omitempty"` // run without a lock, because of an alarm
	Etcdha   string       `json:"etcdha"`
	// Schedule is that of the job when it ran, with its time zone. Records of earlier versions do not have it.
	Schedule string `json:"schedule,omitempty"`
	// Audit is the result of the job audit; nil for other jobs, and if it could not be made.
	Audit *Audit `json:"audit,omitempty"`
	// Backup is the id of the backup of the job snapshot. Only the process that ran the job knows it.
	Backup string `json:"-"`
	// LastSuccess is set in the record of a failed run: the end of the last run that passed. Zero: not known.
	LastSuccess time.Time `json:"lastSuccess,omitzero"`
	// Undelivered is set in the stored record of a failed single run whose event has not reached all webhooks. The next
	// failed run then sends another event.
	Undelivered bool `json:"undelivered,omitempty"`
}

// Package jobname defines the names and traits of the daemon's jobs. The names appear in the configuration, in run
// records and in metrics. The package imports only the standard library.
package jobname

import "time"

// Name is the name of a job.
type Name string

// Job names.
const (
	Snapshot     Name = "snapshot"
	VerifySample Name = "verify-sample"
	Verify       Name = "verify"
	Rehearse     Name = "rehearse"
	Prune        Name = "prune"
	Defrag       Name = "defrag"
	Health       Name = "health"
	Audit        Name = "audit"

	VerifyForeign Name = "verify-foreign"
)

// table lists every job with its traits, in display order.
var table = []struct {
	name   Name
	traits Traits
}{
	{Snapshot, Traits{Deadline: time.Hour, Urgent: true, Exclusive: true, CronJob: true}},
	{VerifySample, Traits{Deadline: 6 * time.Hour, CronJob: true}},
	{Verify, Traits{Deadline: 24 * time.Hour, CronJob: true}},
	{Rehearse, Traits{Deadline: 12 * time.Hour, CronJob: true}},
	{Prune, Traits{Deadline: time.Hour, NeedsLock: true, CronJob: true}},
	{Defrag, Traits{Deadline: 2 * time.Hour, NeedsLock: true, Exclusive: true, CronJob: true}},
	{Health, Traits{Deadline: time.Minute, Urgent: true, Watch: true}},
	{Audit, Traits{Deadline: 10 * time.Minute, CronJob: true}},
	{VerifyForeign, Traits{Deadline: 2 * time.Hour}},
}

// Traits describe how a job may be run.
type Traits struct {
	// Deadline is the default time limit of a run. It exists to stop runs that hang, and is far longer than the largest
	// database needs.
	Deadline time.Duration

	// NeedsLock is true if the job must hold the cluster's lock, because it changes state that another etcdha instance
	// may also change.
	NeedsLock bool

	// Urgent is true if the job runs even when an etcd alarm prevents locking, or when the records of earlier runs are
	// unreadable. It must be harmless for two instances to run such a job at the same time.
	Urgent bool

	// Exclusive is true if the job reads or rewrites a member's database. Only one exclusive job runs at a time per cluster.
	Exclusive bool

	// Watch is true for a read-only job that runs about once a minute. Such a job is exempt from the concurrency limit,
	// and is recorded only when its outcome changes.
	Watch bool

	// CronJob is true if the job can run as a Kubernetes CronJob. It is false for Watch jobs, and for verify-foreign.
	CronJob bool
}

// All lists the names of all jobs, in display order.
var All = func() (all []Name) {
	for _, job := range table {
		all = append(all, job.name)
	}
	return all
}()

// Traits returns the traits of the job, or the zero value if n is not in [All].
func (n Name) Traits() Traits {
	for _, job := range table {
		if job.name == n {
			return job.traits
		}
	}
	return Traits{}
}

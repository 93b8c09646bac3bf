// Package jobname has the table of the daemon's jobs: their names, as they are in the configuration,
// in records and in metrics, and the rules by which they differ. It imports only the standard library.
package jobname

import "time"

// Name is the name of a job.
type Name string

// Names.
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

// table has one row for each job, in the order in which people read them.
var table = []struct {
	name   Name
	traits Traits
}{
	{Snapshot, Traits{Deadline: time.Hour, Urgent: true, Exclusive: true, CronJob: true}},
	{VerifySample, Traits{Deadline: 6 * time.Hour, CronJob: true}},
	{Verify, Traits{Deadline: 24 * time.Hour, CronJob: true}},
	{Rehearse, Traits{Deadline: 12 * time.Hour, CronJob: true}},
	{Prune, Traits{Deadline: time.Hour, NeedsLock: true, CronJob: true,
		ByHand: "run etcdha snapshot prune to prune now (add your store flags)"}},
	{Defrag, Traits{Deadline: 2 * time.Hour, NeedsLock: true, Exclusive: true,
		ByHand: "run etcdha member defrag to defragment now (add your connection flags)"}},
	{Health, Traits{Deadline: time.Minute, Urgent: true, Watch: true,
		ByHand: "run etcdha member status to check the members now (add your connection flags)"}},
	{Audit, Traits{Deadline: 10 * time.Minute, CronJob: true}},
	{VerifyForeign, Traits{Deadline: 2 * time.Hour}},
}

// Traits are the rules for a job.
type Traits struct {
	// Deadline ends a run that hangs, unless the configuration has another one. It is far above
	// what a db of the largest size takes.
	Deadline time.Duration
	// NeedsLock is for a job that changes what another instance may change as well. It never runs
	// beside another instance.
	NeedsLock bool
	// Urgent is for a job that two instances may run at the same time without harm. It also runs while
	// an alarm allows no lock, and while the records of earlier runs cannot be read.
	Urgent bool
	// Exclusive is for a job that reads or rewrites the db of a member. Of these jobs, a cluster runs
	// one at a time.
	Exclusive bool
	// Watch is for a job that only looks, every minute or so. It does not count against the limit of
	// concurrent runs, and leaves a record only when its outcome changes.
	Watch bool
	// CronJob is for a job that a Kubernetes CronJob can run: not for a watch, and not for a job
	// that needs a person when a member does not come back.
	CronJob bool
	// ByHand says which command does the same work beside a daemon. It is empty where
	// etcdha daemon --once does.
	ByHand string
}

// All has the names of all jobs, in the order in which people read them.
var All = func() (all []Name) {
	for _, job := range table {
		all = append(all, job.name)
	}
	return all
}()

// Traits returns the rules for a job. They are zero for a name that is not in [All].
func (n Name) Traits() Traits {
	for _, job := range table {
		if job.name == n {
			return job.traits
		}
	}
	return Traits{}
}

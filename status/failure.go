package status

import (
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/duration"
	"github.com/etcdha/etcdha/status/jobname"
)

// AlertAfter is how long attempts must keep failing before the webhooks are told. The verdict changes at the first failure.
const AlertAfter = time.Minute

// Failure describes the failed attempts of a job or a capture since it last worked.
//
// A [Record] exists only after the last attempt of a run, and only if a store accepts it. The active daemon therefore publishes
// its failures in etcd, as JSON.
type Failure struct {
	Job   jobname.Name `json:"job,omitempty"`   // empty for a capture
	Store string       `json:"store,omitempty"` // the store of a capture; empty for a job

	First time.Time `json:"first"` // when the first attempt failed
	Last  time.Time `json:"last"`  // when the latest attempt failed

	// These fields describe the latest attempt. Kind is one of [Kinds].
	Kind string `json:"kind"`
	Err  string `json:"error"`
	Hint string `json:"hint,omitempty"`

	// Commands lists the commands in Hint. Older versions of etcdha did not publish it.
	Commands []advice.Command `json:"commands,omitempty"`
}

// Advice returns the hint with its commands.
func (f *Failure) Advice() advice.Hint { return advice.Hint{Text: f.Hint, Commands: f.Commands} }

// IsLasting reports whether the attempts have kept failing for [AlertAfter].
func (f *Failure) IsLasting() bool { return f.Last.Sub(f.First) >= AlertAfter }

// AsJob returns the job as it would be if its run had ended with the latest attempt.
func (f *Failure) AsJob() *Job {
	return &Job{Name: f.Job, Last: &Record{
		Job: f.Job, Started: f.Last, Finished: f.Last, Kind: f.Kind, Error: f.Err, Hint: f.Hint, Commands: f.Commands,
	}}
}

// IsUnrecorded reports whether f is the failure of a job whose last known run does not show it. That run is older than the
// failure, and did not fail itself.
func (c *Cluster) IsUnrecorded(f Failure, now time.Time) bool {
	job := c.Job(f.Job)
	if job == nil || job.Last == nil {
		return f.Job != ""
	}

	isOlder := job.Last.Finished.Before(f.Last) || duration.IsFuture(job.Last.Finished, now)
	return isOlder && !c.Fails(job)
}

// CaptureFailure returns the failure of the capture into a store, or nil.
func (c *Cluster) CaptureFailure(store string) *Failure {
	if i := slices.IndexFunc(c.Failures, func(f Failure) bool { return f.Job == "" && f.Store == store }); i >= 0 {
		return &c.Failures[i]
	}
	return nil
}

// addFailedJob adds the reason for a job whose last run has failed. It skips the health job, because checkMembers reports the cause.
func (j *judgement) addFailedJob(job *Job) {
	if job.Name == jobname.Health {
		return
	}

	r := job.Last
	level := Warning
	hint := r.Advice().Or(j.manualRunHint(job.Name))
	if j.Disproves(job) {
		level = Danger
		hint = advice.Lines(r.Advice(), j.manualRunHint(job.Name))
	}

	format := "%s failed %s"
	if r.Kind == KindPutOff {
		format = "%s was put off %s"
	}
	j.addWithError(level, hint, r.Error, format, job.Name, Relative(r.Finished, j.now))
	j.setTopic(failureCode(job))
}

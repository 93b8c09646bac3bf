package status

import (
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/status/jobname"
)

// This file judges whether a daemon runs the jobs of a cluster, and whether they succeed on time.

// handoverTimeout is how long a cluster's jobs may be left without a daemon before the verdict becomes Danger. It
// leaves time for etcd to elect a leader, for the daemons to elect which of them runs the jobs, and for this daemon
// to observe the result.
const handoverTimeout = 2 * time.Minute

// checkActiveDaemon adds a reason for a cluster without an active instance.
func (j *judgement) checkActiveDaemon() {
	if j.Active == "" && !j.Inactive.IsZero() && j.now.Sub(j.Inactive) > handoverTimeout {
		hint := advice.Hintf("no instance holds the election lock; %s", daemonLogHint)
		if j.QuorumLost(j.now) {
			hint = quorumFirstHint
		}
		j.add(Danger, hint, "no daemon is running this cluster's jobs")
		j.setKind(ReasonInactive)
		j.setTopic(finding.DaemonInactive)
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

package status

import (
	"cmp"

	"github.com/etcdha/etcdha/status/jobname"
)

// ForeignStore is the observed state of another backup tool's store. The zero value means that no problem is known.
type ForeignStore struct {
	Err, Hint string // why the other tool's snapshots are now outdated or unavailable, and what to do
	Missing   bool   // the store was read, and holds no recent snapshot
}

// checkForeignStore adds a reason if another tool's snapshots have become outdated or unavailable since their last verification.
func (j *judgement) checkForeignStore() {
	job := j.Job(jobname.VerifyForeign)
	s := j.ForeignStore
	switch {
	case job == nil || s.Err == "":
	case j.Disproves(job):
		// The job found a damaged snapshot. checkJobs reports that failure, so add nothing here.
	case s.Missing:
		j.addWithError(Danger, lines(s.Hint, "once the other backup tool has taken a snapshot, run: etcdha daemon --once verify-foreign"),
			s.Err, "the other backup tool has no recent snapshot")
	default:
		hint := cmp.Or(s.Hint, "check whether the other backup tool's store is reachable from this host")
		j.addWithError(Warning, hint, s.Err, "cannot find a verified snapshot from the other backup tool")
	}
}

package status

import (
	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/status/jobname"
)

// ForeignStore is the observed state of another backup tool's store. The zero value means that no problem is known.
type ForeignStore struct {
	Err     string      // why the other tool's snapshots are now outdated or unavailable
	Hint    advice.Hint // what to do about Err
	Missing bool        // the store was read, and holds no recent snapshot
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
		verify := advice.Hintf("once the other backup tool has taken a snapshot, run: %s",
			advice.Command("etcdha daemon --once verify-foreign"))
		j.addWithError(Danger, advice.Lines(s.Hint, verify), s.Err, "the other backup tool has no recent snapshot")
	default:
		hint := s.Hint.Or(advice.Prose("check whether the other backup tool's store is reachable from this host"))
		j.addWithError(Warning, hint, s.Err, "cannot find a verified snapshot from the other backup tool")
	}
}

package cronjobs

import (
	"slices"
	"time"

	"github.com/etcdha/etcdha/cronjobs/jobname"
	"github.com/etcdha/etcdha/cronjobs/status"
)

// voterChange is a set of voters that the newest backup in a store lacks. A recovery from that backup would rebuild the wrong members.
type voterChange struct {
	voters  []string
	noticed time.Time
}

// noteVoters compares the voters of the last observation with the backups.
func (c *cluster) noteVoters() {
	c.mu.Lock()
	defer c.mu.Unlock()

	voters := c.seen().SettledVoters()
	switch {
	case voters == nil:
	case len(c.seen().StoresWithOtherVoters(voters)) == 0:
		c.change = voterChange{}
	case !slices.Equal(voters, c.change.voters):
		c.change = voterChange{voters: voters, noticed: plain(c.o.Now())}
		signal(c.look) // the command that made the change may have taken a backup since the stores were read
	}
}

// isChangeDue reports whether a job has to run before its next slot, to back up a change of the voters. c.mu is held.
//
// Each change gets one run, whatever its result. A run that fails is repeated like any other; see [recheck].
func (c *cluster) isChangeDue(j *job, now time.Time) bool {
	if j.Name != jobname.Snapshot || !j.known || j.last == nil {
		return false
	}

	voters, noticed := c.seen().SettledVoters(), c.change.noticed
	isCurrent := voters != nil && slices.Equal(voters, c.change.voters)
	awaitsRun := j.last.Started.Before(noticed) && !noticed.After(now) // the clock may have been set back
	if !isCurrent || !awaitsRun || !j.plan.at.After(now) {
		return false
	}

	return slices.ContainsFunc(c.seen().StoresWithOtherVoters(voters), func(s status.Store) bool {
		return s.Err == "" && !s.Read.Before(noticed) && !s.Read.Before(j.last.Finished)
	})
}

package cronjobs

import (
	"slices"
	"time"

	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
)

// voterChange records that the cluster's voters differ from the voters in a store's newest backup. A recovery from that
// backup would rebuild the wrong members.
type voterChange struct {
	voters  []string
	noticed time.Time
}

// noteVoters records in c.change whether the observed voters differ from the voters in the newest backups.
func (c *cluster) noteVoters() {
	c.mu.Lock()
	defer c.mu.Unlock()

	voters := c.lastSeen().SettledVoters()
	switch {
	case voters == nil:
	case len(c.lastSeen().StoresWithOtherVoters(voters)) == 0:
		c.change = voterChange{}
	case !slices.Equal(voters, c.change.voters):
		c.change = voterChange{voters: voters, noticed: wallTime(c.o.Now())}
		// Read the stores again. The command that changed the voters may already have taken a backup.
		signal(c.observeNow)
	}
}

// isChangeDue reports whether the snapshot job must run ahead of its schedule because the voters have changed. c.mu must be
// held.
//
// Each change of the voters triggers only one run. If that run fails, it is repeated like any other failed run; see [recheck].
func (c *cluster) isChangeDue(j *job, now time.Time) bool {
	if j.Name != jobname.Snapshot || !j.isLoaded || j.last == nil {
		return false
	}

	voters := c.lastSeen().SettledVoters()
	noticed := c.change.noticed
	isCurrent := voters != nil && slices.Equal(voters, c.change.voters)
	// The change needs a run if the last run started before the change was noticed. If noticed is later than now, the clock has
	// been set back since then, and the change is ignored.
	awaitsRun := j.last.Started.Before(noticed) && !noticed.After(now)
	if !isCurrent || !awaitsRun || !j.plan.at.After(now) {
		return false
	}

	return slices.ContainsFunc(c.lastSeen().StoresWithOtherVoters(voters), func(s status.Store) bool {
		return s.Err == "" && !s.Read.Before(noticed) && !s.Read.Before(j.last.Finished)
	})
}

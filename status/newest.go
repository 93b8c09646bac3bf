package status

import (
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/status/jobname"
)

// Withheld describes a newest backup that its store lists, but does not deliver. The zero value means that it was delivered.
type Withheld struct {
	ID    string
	Err   string
	Hint  advice.Hint
	Since time.Time // when the first of the consecutive reads failed
}

// CanRestore reports whether the last read of the store is recent and has worked, also for the newest backup.
func (s *Store) CanRestore(now time.Time) bool {
	return s.InSight(now) && s.Err == "" && s.Withheld.Err == ""
}

// checkWithheld adds a reason if a store does not deliver its newest backup.
func (j *judgement) checkWithheld(s *Store) {
	w := s.Withheld
	if w.Err == "" {
		return
	}

	level := Warning
	if s.Read.Sub(w.Since) >= AlertAfter {
		level = Danger
	}

	hint := advice.Lines(w.Hint, advice.Hintf("to try again: %s", verifyBackup(w.ID)))
	j.addWithError(level, hint, w.Err, "the newest backup in %s cannot be read", s.Name)
	j.setTopic(finding.StoreDown, s.Name)
}

// JudgeNewest lists the problems of a store's newest backup, for a user who has no configuration. s needs only the newest trusted
// backup, and the newest backup if that is suspicious. lastRun is the last run of the snapshot job, or nil.
func JudgeNewest(s Store, lastRun *Record, maxAge time.Duration, now time.Time) []Reason {
	j := &judgement{Cluster: &Cluster{Observation: Observation{Stores: []Store{s}}}, now: now}
	// The hints print no line that saves, because only the usual line has the right keys and connection.
	findWriter := advice.Prose("run the cron line or the CronJob that takes the backups, and read its output")

	b := s.Latest(Failed)
	switch {
	case b == nil && (s.Withheld.Err != "" || s.Suspicious() != nil):
		// The checks below report why no backup counts.
	case len(s.Backups) == 0:
		j.add(Danger, findWriter, "there is no backup")
	case b == nil:
		hint := advice.Prose("check the clocks of this host and of the host that takes the backups")
		j.add(Warning, hint, "the newest backup is dated in the future")
	case b.Rung == Failed:
		j.add(Danger, advice.Hintf("to see what is wrong: %s\nthen take a new backup", verifyBackup(b.ID)), "the newest backup is damaged")
	case now.Sub(b.Started) > maxAge:
		hint := advice.Hintf("%s\nif that age is normal, raise --max-age", findWriter)
		j.add(Danger, hint, "the newest backup is too old: %s", Age(now.Sub(b.Started)))
	}

	j.checkWithheld(&s)
	j.checkDataLoss()

	hasFailed := lastRun != nil && !lastRun.Passed
	if hasFailed && (b == nil || lastRun.Finished.After(b.Started)) {
		j.addWithError(Warning, lastRun.Advice(), lastRun.Error, "the last scheduled backup failed %s", Relative(lastRun.Finished, now))
	}
	return j.reasons
}

// startAllowance is how long after its scheduled time a backup may start. A pod must be pulled, or other clusters go first.
const startAllowance = 15 * time.Minute

// checkLastSlot adds a warning if the last scheduled backup has not arrived, although no failure is known. A run leaves no trace if
// it never starts, or can write to no store.
func (j *judgement) checkLastSlot() {
	job := j.Job(jobname.Snapshot)
	newest := j.Newest()
	if job == nil || job.Slots == nil || newest == nil {
		return
	}

	isFailing := j.Fails(job) || slices.ContainsFunc(j.Failures, func(f Failure) bool { return f.Job == job.Name })
	isExplained := isFailing || j.isOverdueInAllStores() || j.anyStoreFails()
	if isExplained || job.HasNewSchedule || !job.Running.IsZero() {
		return
	}

	usual := Period{newest.Started, newest.Finished}.Length()
	due := j.now.Add(-job.Jitter - startAllowance - 2*usual)
	if job.Slots.Between(later(newest.Started, j.Since), due, 1) > 0 {
		hint := advice.Lines(advice.Prose("read the log of the daemon or of the CronJob"), j.manualRunHint(job.Name), j.otherHostHint())
		j.add(Warning, hint, "the last scheduled backup has not arrived: the newest one is %s old",
			Age(j.now.Sub(newest.Started)))
		j.setBrief("the last scheduled backup has not arrived")
		j.setTopic(finding.BackupOverdue)
	}
}

package status

import (
	"iter"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/duration"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/status/jobname"
)

// unprovenWarning is how long a manual verification or rehearsal counts as recent. It applies only to clusters that
// schedule neither a verify job nor a rehearse job.
const unprovenWarning = 30 * day

// Latest returns the newest backup whose level of verification is at least minRung, or nil. It ignores suspicious backups
// and emergency backups. If several stores have the backup, Latest returns the most thoroughly verified copy.
func (c *Cluster) Latest(minRung Rung) *Backup {
	var latest *Backup
	for i := range c.Stores {
		b := c.Stores[i].Latest(minRung)
		if b == nil {
			continue
		}

		isNewer := latest == nil || b.Started.After(latest.Started)
		if isNewer || b.Started.Equal(latest.Started) && b.Rung > latest.Rung {
			latest = b
		}
	}
	return latest
}

// Latest returns the store's newest backup whose level of verification is at least minRung, or nil. It ignores suspicious
// backups and emergency backups.
//
// Latest also ignores backups that are dated after the store was read. Such a date comes from a wrong clock, and would
// make the backup look recent for too long.
func (s *Store) Latest(minRung Rung) *Backup {
	return s.newestMatching(func(b *Backup) bool { return b.Suspicious == "" && b.Rung >= minRung })
}

// newestMatching returns the newest backup that satisfies the predicate, or nil. It ignores emergency backups and backups that
// are dated in the future.
func (s *Store) newestMatching(matches func(*Backup) bool) *Backup {
	for i := len(s.Backups) - 1; i >= 0; i-- {
		if b := &s.Backups[i]; !b.Emergency && !duration.IsFuture(b.Started, s.Read) && matches(b) {
			return b
		}
	}
	return nil
}

// Newest returns the newest restorable backup, or nil. The result may be a suspicious backup, but never an emergency backup.
func (c *Cluster) Newest() *Backup {
	var newest *Backup
	for i := range c.Stores {
		b := c.Stores[i].newestMatching(func(b *Backup) bool { return b.Rung > Failed })
		if b != nil && (newest == nil || b.Started.After(newest.Started)) {
			newest = b
		}
	}
	return newest
}

// Job returns the named job, or nil if that job is not scheduled.
func (c *Cluster) Job(name jobname.Name) *Job {
	for i := range c.Jobs {
		if c.Jobs[i].Name == name {
			return &c.Jobs[i]
		}
	}
	return nil
}

// Foreign returns the verify-foreign job if another tool takes all backups of the cluster. Otherwise it returns nil.
func (c *Cluster) Foreign() *Job {
	if c.Job(jobname.Snapshot) != nil {
		return nil
	}
	return c.Job(jobname.VerifyForeign)
}

// Proven returns when the backup was last verified or rehearsed, or zero if the backup is damaged. Saving a backup
// reads it back from the store, so the end of the save counts as the first verification.
func (b *Backup) Proven() time.Time {
	switch b.Rung {
	case Failed:
		return time.Time{}
	case Rehearsed:
		return b.Rehearsed
	case Verified:
		return b.Verified
	}
	return b.Finished
}

// checkBackups adds reasons if backups are missing, too old, unverified or damaged.
func (j *judgement) checkBackups() {
	// If another tool takes the backups, warn only if none of them has been verified yet. checkJobs reports failed runs
	// of the job that verifies them.
	if job := j.Foreign(); job != nil {
		if job.Last == nil {
			j.add(Warning, ByHand(job.Name), "no snapshot from the other backup tool has been verified yet")
		}
		return
	}

	if !j.anyStoreWasRead() {
		if len(j.Stores) > 0 && !j.allStoresFail() {
			j.add(j.neverReadLevel(), daemonLogHint, "the stores have not been read yet")
			j.setNotYet()
		}
		return
	}

	j.checkBackupAge()
	j.checkLastSlot()
	latest := j.Latest(Listed)
	if j.Job(jobname.Snapshot) == nil {
		j.add(Warning, advice.Prose("set a schedule for the snapshot job"), "no backups are scheduled")
	}
	if latest != nil {
		j.checkProofs()
	}
	if ids := j.damagedBackupIDs(); len(ids) > 0 && latest != nil {
		j.add(Danger, damageHint(slices.Max(ids)), "%s found damaged", english.Plural(len(ids), "backup was", "backups were"))
	}
}

// checkProofs adds reasons if the last rehearsal found damage, or if backups are not verified and rehearsed often enough.
func (j *judgement) checkProofs() {
	verify := j.Job(jobname.Verify)
	rehearse := j.Job(jobname.Rehearse)
	verified, _ := j.lastProofs()

	if j.rehearsalFoundDamage() {
		hint := advice.Lines(rehearse.Last.Advice(), j.manualRunHint(rehearse.Name))
		j.addWithError(Danger, hint, rehearse.Last.Error, "the last rehearsal failed")
	}
	if rehearse != nil {
		j.checkProofAge(rehearse)
	}
	if verify != nil {
		j.checkProofAge(verify)
	}

	schedule := advice.Prose("set a schedule for the verify and rehearse jobs")
	switch {
	case verify != nil || rehearse != nil:
	case verified.IsZero():
		j.add(Warning, schedule, "no backup has been re-verified since it was stored")
	case j.now.Sub(verified) > unprovenWarning:
		j.add(Warning, schedule, "no backup has been re-verified in the last %s", Age(j.now.Sub(verified)))
	}
}

// rehearsalFoundDamage reports whether the last rehearsal found a damaged backup.
func (j *judgement) rehearsalFoundDamage() bool {
	job := j.Job(jobname.Rehearse)
	return job != nil && j.Disproves(job) && j.Latest(Listed) != nil
}

// checkProofAge adds a warning if the verify or rehearse job has not checked any backup during its last two scheduled runs.
func (j *judgement) checkProofAge(job *Job) {
	verified, rehearsed := j.lastProofs()
	done := "re-verified"
	last := verified
	if job.Name == jobname.Rehearse {
		done = "rehearsed"
		last = rehearsed
	}

	switch {
	case !j.isProofOverdue(job):
	case last.IsZero():
		j.add(Warning, j.manualRunHint(job.Name), "no backup was ever %s", done)
	default:
		j.add(Warning, j.manualRunHint(job.Name), "no backup has been %s in the last %s", done, Age(j.now.Sub(last)))
	}
}

// isProofOverdue reports whether a verify or rehearse job is overdue. That is the case if a backup exists, but no backup
// has passed the job's check since the job's second most recent scheduled time. It returns false for all other jobs.
func (j *judgement) isProofOverdue(job *Job) bool {
	verified, rehearsed := j.lastProofs()

	var lastProof time.Time
	switch job.Name {
	case jobname.Verify:
		lastProof = verified
	case jobname.Rehearse:
		lastProof = rehearsed
	default:
		return false
	}

	hasOldBackup := j.oldestBackupTime().Before(job.Expected)
	hasMissedRuns := job.Last != nil && job.Last.Slot.Before(job.Expected)
	isExpected := hasOldBackup || hasMissedRuns
	return isExpected && j.Latest(Listed) != nil && lastProof.Before(job.Expected)
}

// lastProofs returns the times of the last successful verification and the last successful rehearsal of any backup. The
// verification during a save does not count.
func (c *Cluster) lastProofs() (verified, rehearsed time.Time) {
	for b := range c.restorableBackups() {
		rehearsed = later(rehearsed, b.Rehearsed)
		verified = later(later(verified, b.Verified), b.Rehearsed)
	}
	return verified, rehearsed
}

// oldestBackupTime returns when the oldest backup was taken.
func (j *judgement) oldestBackupTime() time.Time {
	oldest := j.now
	for b := range j.restorableBackups() {
		if b.Started.Before(oldest) {
			oldest = b.Started
		}
	}
	return oldest
}

// restorableBackups returns the restorable backups of all stores, without emergency backups.
func (c *Cluster) restorableBackups() iter.Seq[*Backup] {
	return func(yield func(*Backup) bool) {
		for i := range c.Stores {
			for k := range c.Stores[i].Backups {
				b := &c.Stores[i].Backups[k]
				if b.Emergency || b.Rung <= Failed {
					continue
				}
				if !yield(b) {
					return
				}
			}
		}
	}
}

func later(a, b time.Time) time.Time {
	if b.After(a) {
		return b
	}
	return a
}

// checkStores adds reasons for stores that cannot be read, or that lack the newest backups.
func (j *judgement) checkStores() {
	if len(j.Stores) > 0 && j.allStoresFail() {
		s := j.Stores[0]
		level := Danger
		if slices.ContainsFunc(j.Stores, func(s Store) bool { return s.InSight(j.now) }) {
			// A store was still readable a short time ago, so the next attempt to read it may succeed.
			level = Warning
		}
		hint := advice.Lines(s.Hint, j.testStoreHint())
		j.addWithError(level, hint, s.Err, "no store can be read (%s)", strings.Join(j.storeNames(), ", "))
		j.setBrief("no store can be read")
		j.setTopic(finding.StoreDown, j.storeNames()...)
		return
	}

	latest := j.Latest(Listed)
	for i := range j.Stores {
		s := &j.Stores[i]
		switch {
		case s.Err != "":
			j.addUnreadable(s)
			if s.Read.IsZero() {
				continue // the store's backups are unknown
			}
		case s.Read.IsZero() && j.anyStoreWasRead():
			j.add(j.neverReadLevel(), daemonLogHint, "store %s has not been read yet", s.Name)
			j.setNotYet()
			continue // the store's backups are unknown
		case !s.Read.IsZero() && !s.InSight(j.now) && j.InSight(j.now):
			// The last read of this store is outdated. This case requires a recent check of the members. If that check is
			// outdated too, checkMembers already reports that the daemon's information is old.
			j.add(Warning, daemonLogHint, "the store %s was last read %s", s.Name, Relative(s.Read, j.now))
		}

		j.checkWithheld(s)
		if n := j.countUnexplained(s); n > 0 {
			j.add(Warning, advice.Hintf("to list the entries: %s", advice.Command("etcdha snapshot list --store URL")),
				"%s in the store %s cannot be read", english.Plural(n, "entry", "entries"), s.Name)
		}

		othersAreCurrent := latest != nil && !j.isOverdueInAllStores() && !j.Unsaved()
		if othersAreCurrent && j.BackupOverdue(s, j.now) {
			j.add(Danger, j.manualRunHint(jobname.Snapshot), "the newest backups are not in the store %s", s.Name)
			j.setTopic(finding.StoreBehind, s.Name)
		}
	}
}

// addUnreadable reports a store whose last read has failed.
func (j *judgement) addUnreadable(s *Store) {
	level := Warning
	switch {
	case s.Read.IsZero():
		level = j.neverReadLevel()
	case !s.InSight(j.now):
		level = Danger
	}

	j.addWithError(level, advice.Lines(s.Hint, j.testStoreHint()), s.Err, "the store %s cannot be read", s.Name)
	j.setTopic(finding.StoreDown, s.Name)
}

func (j *judgement) storeNames() (names []string) {
	for _, s := range j.Stores {
		names = append(names, s.Name)
	}
	return names
}

// neverReadLevel returns the level for a store that has never been read. The level is Warning while the daemon starts, and Danger later.
func (j *judgement) neverReadLevel() Level {
	if j.isStarting(j.now) {
		return Warning
	}
	return Danger
}

// anyStoreWasRead reports whether any store was ever read.
func (j *judgement) anyStoreWasRead() bool {
	for _, s := range j.Stores {
		if !s.Read.IsZero() {
			return true
		}
	}
	return false
}

// anyStoreFails reports whether the last read of at least one store failed.
func (j *judgement) anyStoreFails() bool {
	return slices.ContainsFunc(j.Stores, func(s Store) bool { return s.Err != "" })
}

// allStoresFail reports whether the last read of every store failed.
func (j *judgement) allStoresFail() bool {
	for _, s := range j.Stores {
		if s.Err == "" {
			return false
		}
	}
	return true
}

// damagedBackupIDs returns the ids of the backups with a damaged copy.
func (j *judgement) damagedBackupIDs() []string {
	ids := map[string]bool{}
	for _, s := range j.Stores {
		for _, b := range s.Backups {
			if b.Rung == Failed {
				ids[b.ID] = true
			}
		}
	}
	return slices.Collect(maps.Keys(ids))
}

// safeHeadline returns the headline for a cluster that has no problems.
func (j *judgement) safeHeadline() string {
	if j.reliesOnKeeper() {
		return j.keeper.place() + " has the newest backups in its own directory and reports no problem, " + j.tolerance()
	}
	if job := j.Foreign(); job != nil {
		return "the other tool's snapshot passed a rehearsal " + Relative(job.Last.Finished, j.now)
	}

	var parts []string
	if newest := j.Restorable(j.now); !newest.IsZero() {
		parts = append(parts, "can restore to "+Relative(newest, j.now))
	}

	switch b := j.Latest(Verified); {
	case b != nil && b.Rung == Rehearsed:
		parts = append(parts, "proven by a rehearsal "+Relative(b.Proven(), j.now))
	case b != nil:
		parts = append(parts, "proven by a verification "+Relative(b.Proven(), j.now))
	}

	return strings.Join(append(parts, j.tolerance()), ", ")
}

// tolerance says how many members can fail.
func (j *judgement) tolerance() string {
	if j.voterCount() == 1 {
		return "stops if its only voter fails"
	}
	return "can lose " + english.Plural(j.Margin, "member", "")
}

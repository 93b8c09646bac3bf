package audit

import (
	"cmp"
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/status/jobname"
	"github.com/etcdha/etcdha/status/observed"
	"github.com/etcdha/etcdha/storage/kinds"
)

const (
	topicBackups = "backups"

	day = 24 * time.Hour
)

var backupChecks = []Check{
	{ID: "backup-scheduled", Topic: topicBackups, judge: judgeScheduled,
		Title: "backups are taken on a schedule",
		Why:   "Manual backups stop when the person who takes them is away."},
	{ID: "backup-recent", Topic: topicBackups, judge: judgeRecent,
		Title: "the newest backup is at most a day old, or as recent as the daemon's schedule requires",
		Why:   "A restore loses everything that was written after the backup."},
	{ID: "backup-verified", Topic: topicBackups,
		judge: judgeProven("verified", status.Listed, jobname.Verify, verifiedLimit, advice.Command("etcdha snapshot verify latest")),
		Title: "the newest verified backup is at most 8 days old, or as recent as the daemon's schedule requires",
		Why:   "Stored data can become corrupt. Only reading a backup again detects the damage."},
	{ID: "backup-rehearsed", Topic: topicBackups,
		judge: judgeProven("rehearsed", status.Rehearsed, jobname.Rehearse, rehearsedLimit,
			advice.Command("etcdha restore rehearse latest")),
		Title: "the newest rehearsed (test-restored) backup is at most 32 days old, or as recent as the daemon's schedule requires",
		Why:   "Only a restore proves that a backup can be restored, and shows how long it takes."},
	{ID: "recovery-tried", Topic: topicBackups, judge: judgeTried,
		Title: "etcdha recover has restored the cluster, or has passed a dry run, in the last 100 days",
		Why:   "During an outage, a failing ssh login or a missing private key can cost hours."},
	{ID: "backup-elsewhere", Topic: topicBackups, judge: judgeElsewhere,
		Title: "there are backups outside of this host",
		Why:   "A backup stored on a control-plane node is lost together with the node."},
	{ID: "backup-encrypted", Topic: topicBackups, judge: judgeEncrypted,
		Title: "backups outside of this host are encrypted",
		Why:   "A snapshot contains every Secret of the cluster."},
	{ID: "backup-identity", Topic: topicBackups, judge: judgeIdentity,
		Title: "somebody has a private key that decrypts the newest backup",
		Why:   "Backups are encrypted with public keys only. A lost private key goes unnoticed until a backup is needed."},
	{ID: "backup-locked", Topic: topicBackups, judge: judgeLocked,
		Title: "the newest backup is locked against deletion",
		Why:   "Without a lock, anyone with delete permission can remove all backups, by mistake or on purpose."},
	{ID: "backup-writer", Topic: topicBackups, judge: judgeWriter,
		Title: "the credentials used to write backups cannot delete them",
		Why:   "An attacker who obtains these credentials would delete the backups first."},
	{ID: "backup-keys", Topic: topicBackups, judge: judgeKeys,
		Title: "a backup outside of this host includes the control plane's files",
		Why: "A restored cluster needs its CAs, service-account keys and encryption configuration. Without them, Secrets cannot be decrypted, " +
			"and certificates and tokens are invalid. The files in a backup are listed by etcdha restore files."},
}

// Age limits for the newest verified backup, the newest rehearsed backup and the last recovery or its dry run. The first two
// allow for a weekly verification and a monthly rehearsal of a backup that is up to a day old.
const (
	verifiedLimit  = 8 * day
	rehearsedLimit = 32 * day
	triedLimit     = 100 * day
)

// maxBackupLag is how much older than the newest backup another backup may be and still be considered current. The
// extra hour allows a daily backup to be a little late.
const maxBackupLag = day + time.Hour

// newest returns the newest backup in any store that has reached at least the given level of verification, or nil.
func (o *observation) newest(least status.Rung) *status.Backup {
	return o.cluster(o.stores).Latest(least)
}

// cluster converts the etcd members and the given stores to a [status.Cluster], so that package status can judge them.
func (o *observation) cluster(stores []store) *status.Cluster {
	c := new(status.Cluster)
	if o.etcd != nil {
		c.Observation = observed.Identity(o.etcd)
		c.LacksKubeSystem = o.lacksKubeSystem
	}

	c.Observed = o.at
	c.Remedies = o.remedies()
	c.Daemons = o.daemons
	c.Jobs = []status.Job{
		{Name: jobname.Snapshot, Expected: o.expectedBackup()},
		{Name: jobname.Verify, Expected: o.expected[jobname.Verify]},
		{Name: jobname.Rehearse, Expected: o.expected[jobname.Rehearse]},
	}

	for _, s := range stores {
		c.Stores = append(c.Stores, s.Store)
	}

	return c
}

// hasBackups reports whether there is a backup. If not, it marks the check as not checked.
func (o *observation) hasBackups(r *Result) bool {
	if o.lacks(r, backups) {
		return false
	}
	if o.newest(status.Listed) == nil {
		r.needs("a backup")
		return false
	}
	return true
}

func judgeRecent(o *observation, r *Result) {
	if o.lacks(r, backups) {
		return
	}

	remedy := advice.Hintf("%s\nthen schedule backups: docs/init.md", advice.Command("etcdha snapshot save"))
	for _, s := range o.stores {
		if s.Err != "" {
			r.fail(s.Hint, "%s cannot be read: %s", s.URL, s.Err)
		}
	}

	// No backup was found, but a store could not be read. That store may have backups, so do not report that there are
	// none.
	if len(r.Findings) > 0 && o.newest(status.Failed) == nil {
		return
	}

	c := *o.cluster(o.stores)
	c.Lost = o.findLost()
	for _, reason := range status.JudgeData(c, o.at) {
		if reason.Level == status.Danger {
			r.down(reason.Hint, "%s", reason.Text)
		} else {
			r.warn(reason.Hint, "%s", reason.Text)
		}
	}

	for _, reason := range status.JudgeJob(c, jobname.Snapshot, o.at) {
		// Use this check's own remedy instead of reason.Hint, which assumes that a daemon is running.
		r.fail(remedy, "%s", reason.Text)
	}
}

// findLost uses [status.FindLost] to detect data that the backups have and the cluster has lost. It ignores backups
// that finished after the audit began, because they can be newer than the observed state of the members.
func (o *observation) findLost() *status.Lost {
	c := o.cluster(o.stores)
	if c.Revision == 0 {
		return nil
	}

	for i, s := range c.Stores {
		c.Stores[i].Backups = slices.DeleteFunc(slices.Clone(s.Backups), func(b status.Backup) bool { return b.Finished.After(o.at) })
	}
	return status.FindLost(&c.Observation, c.Stores)
}

// expectedBackup returns the point in time after which at least one backup should have been taken. Without a schedule,
// backups are expected daily.
func (o *observation) expectedBackup() time.Time {
	return cmp.Or(o.expected[jobname.Snapshot], o.at.Add(-maxBackupLag))
}

// judgeProven returns a function that checks whether backups are regularly verified or rehearsed. If the given job has a
// schedule, the check fails when the job is overdue. Otherwise, it fails when the newest verified or rehearsed backup is
// older than the given limit.
func judgeProven(how string, least status.Rung, job jobname.Name, limit time.Duration, command advice.Command) func(*observation, *Result) {
	return func(o *observation, r *Result) {
		if !o.hasBackups(r) {
			return
		}

		remedy := command.Hint()
		if slices.ContainsFunc(o.stores, func(s store) bool { return s.decryption != nil }) {
			remedy = (command + " --identity FILE").Hint()
		}

		switch b := o.newest(least); {
		case b == nil:
			never := r.fail(remedy, "no backup was ever %s", how)
			if slices.ContainsFunc(o.stores, store.lockedOut) {
				never.because("backup-identity")
			}
		case !o.expected[job].IsZero():
			for _, reason := range status.JudgeJob(*o.cluster(o.stores), job, o.at) {
				r.fail(remedy, "%s", reason.Text)
			}
		case o.at.Sub(b.Started) > limit:
			r.fail(remedy, "the newest %s backup is %s old", how, status.Age(o.at.Sub(b.Started)))
		}
	}
}

func judgeTried(o *observation, r *Result) {
	if !o.hasBackups(r) {
		return
	}

	var last time.Time
	for _, s := range o.stores {
		if s.lastRecovery.Passed && s.lastRecovery.Finished.After(last) {
			last = s.lastRecovery.Finished
		}
	}

	remedy := advice.Command("etcdha recover --dry-run").Hint()
	switch {
	case last.IsZero():
		r.warn(remedy, "no recovery or recovery test with these backups is on record")
	case o.at.Sub(last) > triedLimit:
		r.warn(remedy, "a recovery was last run or tested %s ago", status.Age(o.at.Sub(last)))
	}
}

const saveEncrypted advice.Command = "etcdha snapshot save --encrypt-to age1..."

// copyLine returns the command that copies the backups to a bucket. It encrypts them if they are not encrypted yet.
func (o *observation) copyLine(bucket string) advice.Command {
	line := advice.Commandf("etcdha snapshot copy --all --to %s", bucket)
	if slices.ContainsFunc(o.stores, func(s store) bool { return s.decryption != nil }) {
		return line
	}
	return line + " --encrypt-to KEY"
}

func judgeElsewhere(o *observation, r *Result) {
	if !o.hasBackups(r) {
		return
	}

	remedy := o.copyLine("s3://BUCKET/PREFIX").Hint()
	outside := slices.DeleteFunc(slices.Clone(o.stores), store.lostWithHost)
	switch b := o.cluster(outside).Latest(status.Listed); {
	case b == nil && o.onVolume():
		r.warn(remedy, "all backups are stored on this host: they will be lost with the host, unless they are on a volume that survives the host")
	case b == nil:
		r.fail(remedy, "all backups are stored on this host: they will be lost with the host")
	case !o.isCurrent(b):
		r.fail(remedy, "the newest backup outside of this host is %s old, and newer backups exist only on this host",
			status.Age(o.at.Sub(b.Started)))
	}
}

// onVolume reports whether any store is on a separate volume, which may survive the loss of its host.
func (o *observation) onVolume() bool {
	return slices.ContainsFunc(o.stores, func(s store) bool { return s.volume })
}

func judgeEncrypted(o *observation, r *Result) {
	if !o.hasBackups(r) {
		return
	}

	// Check outdated stores too, because old backups also contain Secrets.
	for _, s := range o.stores {
		if s.Latest(status.Listed) != nil && !s.directory && s.decryption == nil {
			r.fail(advice.Hintf("%s\nsee docs/storage.md", saveEncrypted), "the newest backup in %s is not encrypted", s.URL)
		}
	}
}

// isCurrent reports whether b is about as recent as the newest backup in any store, or as recent as the schedule requires.
func (o *observation) isCurrent(b *status.Backup) bool {
	return b != nil && (o.newest(status.Listed).Started.Sub(b.Started) <= maxBackupLag || !b.Started.Before(o.expectedBackup()))
}

// currentStores returns the stores that have a current backup. This excludes stores that no longer receive uploads.
func (o *observation) currentStores() []store {
	return slices.DeleteFunc(slices.Clone(o.stores), func(s store) bool { return !o.isCurrent(s.Latest(status.Listed)) })
}

// hasLockedBackup reports whether a current backup is locked against deletion in at least one store.
func (o *observation) hasLockedBackup() bool {
	return slices.ContainsFunc(o.currentStores(), func(s store) bool { return s.lock != "" })
}

func judgeLocked(o *observation, r *Result) {
	if !o.hasBackups(r) || o.hasLockedBackup() {
		return
	}

	for _, s := range o.currentStores() {
		switch {
		case s.lockErr != nil:
			r.needs("the lock status of the newest backup in %s (%v)", s.URL, s.lockErr)
		case !s.directory:
			kind, _, _ := kinds.Find(s.URL)
			r.warn(advice.Prose("add to the store URL: "+kind.Help.Lock), "no deletion lock was found on the newest backup in %s", s.URL)
		}
	}

	if r.Verdict == Passed {
		r.warn(o.copyLine("'s3://BUCKET/PREFIX?lock-mode=COMPLIANCE&lock-for=30d'").Hint(),
			"all current backups are in directories, where they cannot be locked against deletion")
	}
}

// judgeWriter checks that the credentials that write backups cannot delete them. It never attempts a deletion, so it
// passes only if a backup is locked.
func judgeWriter(o *observation, r *Result) {
	if !o.hasBackups(r) || o.hasLockedBackup() {
		return
	}

	stores := o.currentStores()
	for _, s := range stores {
		if !s.directory && s.pruner == "" { // it is unknown whether this store allows deletion
			r.needs("the permissions of the backup credentials: "+
				"run %s with those credentials to see whether they can delete backups",
				advice.Command("etcdha storage check "+text.Quote(s.URL)))
			return
		}
	}

	remedy := advice.Prose("lock the backups, or prune from another host with separate credentials: docs/permissions.md")
	for _, s := range stores {
		if s.directory {
			r.warn(remedy, "root on this host can delete every backup in %s", s.URL)
		} else {
			r.warn(remedy, "daemon %s both writes and prunes the backups in %s, so its credentials can delete them", s.pruner, s.URL)
		}
	}
}

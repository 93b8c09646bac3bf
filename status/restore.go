package status

import (
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/status/jobname"
)

// Restore describes the backup that a restore would start from if the cluster were lost now. The backup is chosen from
// all readable stores. [Cluster.Restorable] returns the point in time that the restore would reach.
//
// The zero value means that no backup exists.
type Restore struct {
	Store  string // name of the store in the configuration
	Backup Backup // the chosen backup, as its manifest describes it

	// Until is the time up to which the change log after Backup is known to be complete. It is zero if no changes were read.
	Until time.Time

	// Revision is the cluster's revision at the time Until.
	Revision int64

	// HasBranched is true if the cluster was reverted to an older state and has kept running from there. The backups
	// taken after the revert form a separate series, and are marked as suspicious because they seem to lack data.
	HasBranched bool

	// OfOther is true if Backup belongs to another cluster with the same name.
	OfOther bool

	// Unopened is true if this host has private keys, but none of them can decrypt Backup.
	Unopened bool

	// Err explains why the restore would fail, and Hint says what to do. If Err is set, the fields above are zero.
	Err  string
	Hint advice.Hint

	// Asks is true if the restore fails only because the store has several lineages (histories of the cluster), and the
	// user must choose one.
	Asks bool

	// Unknown is true if Err comes from a store failure, which may be temporary.
	Unknown bool

	// IsUnsigned is true if Err is about a newer backup that lacks a valid signature.
	IsUnsigned bool
}

// Keys holds the fingerprints of the public keys in the configuration.
type Keys struct {
	Recipients []string // the keys that this instance encrypts backups to
	Own        []string // the keys in Recipients whose private keys are on this host
	Recovery   string   // the recovery key, which is kept outside the cluster; empty if not configured
}

// checkRestore adds a reason if a restore would fail or would use the wrong backup.
func (j *judgement) checkRestore() {
	r := &j.Restore
	switch {
	case j.KeyErr != "":
		j.add(Danger, KeyHint, "%s cannot verify or restore any backup: %s", j.host(), j.KeyErr)
		j.setBrief(j.host() + " cannot verify or restore any backup")
	case r.Unknown:
		hint := r.Hint.Or(advice.Command("etcdha storage check").Hint())
		j.addWithError(Warning, hint, r.Err, "cannot determine which backup a restore would use")
		j.setTopic(finding.BackupsUnknown)
	case r.Asks && j.hasNamesake():
		// Add nothing here, because checkNamesakes reports that another cluster uses the same name.
	case r.Asks:
		hint := advice.Hintf("to see the backups of each cluster with this name: %s\n"+
			"to restore from this cluster, even if the other one is the original: %s", advice.Command("etcdha snapshot list"), acceptLatest)
		j.addWithError(Warning, hint, r.Err, "a restore cannot choose a backup automatically")
	case r.IsUnsigned && j.isNewestRefused():
		// The next backup with the right keys ends this problem, so a danger would come and go with each turn of the other writer.
		j.addWithError(Warning, r.Hint, r.Err, "a restore cannot choose a backup automatically")
	case r.Err != "":
		hint := advice.Lines(r.Hint, advice.Hintf("to check the backup: %s", advice.Command("etcdha snapshot verify now")))
		j.addWithError(Danger, hint, r.Err, "a restore would fail")
	case r.OfOther:
		j.add(Danger, j.manualRunHint(jobname.Snapshot), "a restore would use backup %s, which belongs to another cluster", r.Backup.ID)
		j.setBrief("a restore would use another cluster's backup")
		return
	case r.Unopened:
		j.add(Danger, j.wrongKeysHint(),
			"%s's keys cannot decrypt the newest backup, %s in the store %s", j.host(), r.Backup.ID, r.Store)
		j.setBrief(j.host() + "'s keys cannot decrypt the newest backup")
	}

	j.checkRecoveryKey()
}

// wrongKeysHint says what to do if the newest backup is encrypted to the wrong keys.
func (j *judgement) wrongKeysHint() advice.Hint {
	return advice.Hintf("%s\nif all hosts already have the correct keys: %s", copyKeysHint, j.manualRunHint(jobname.Snapshot))
}

// checkRecoveryKey adds a reason if new backups could not be decrypted after the loss of all hosts.
func (j *judgement) checkRecoveryKey() {
	hint := advice.Hintf("add the recovery key to recipients on every host; "+
		"if you replaced it on purpose, set recoveryRecipient to the new key\n"+
		"then take a backup: %s", j.manualRunHint(jobname.Snapshot))

	key := j.Keys.Recovery
	b := &j.Restore.Backup
	switch {
	case key == "":
		if first := j.backupWithDroppedKey(); first != nil {
			j.add(Warning, hint,
				"new backups may not be encrypted to the recovery key: backup %s was encrypted to a key that cannot decrypt new backups",
				first.ID)
		}
	case !slices.Contains(j.Keys.Recipients, key):
		j.add(Danger, hint, "the recovery key is not a recipient: it cannot decrypt new backups")
		j.setBrief("the recovery key is not a recipient")
	case b.Encrypted && !slices.Contains(b.Recipients, key):
		j.add(Danger, j.wrongKeysHint(),
			"the recovery key cannot decrypt the newest backup, %s in the store %s", b.ID, j.Restore.Store)
		j.setBrief("the recovery key cannot decrypt the newest backup")
	}
}

// backupWithDroppedKey looks for a sign that new backups are no longer encrypted to the recovery key. The recovery key is
// the key whose private half the user keeps outside the cluster.
//
// The function takes the series of backups that a restore would use, and examines the oldest encrypted one. That backup
// was encrypted to one or more keys. Any of them whose private half is not on this host is a candidate for the recovery
// key. The function returns that backup if there are candidates and none of them can decrypt new backups. Otherwise it
// returns nil.
func (j *judgement) backupWithDroppedKey() *Backup {
	newest := &j.Restore.Backup
	isOwn := func(key string) bool { return slices.Contains(j.Keys.Own, key) }
	opensNew := func(key string) bool {
		return slices.Contains(newest.Recipients, key) && slices.Contains(j.Keys.Recipients, key)
	}

	if !newest.Encrypted || len(j.Keys.Recipients) == 0 {
		return nil
	}

	for b := range j.restorableBackups() {
		if !b.Encrypted || b.Lineage != newest.Lineage {
			continue
		}

		elsewhere := slices.DeleteFunc(slices.Clone(b.Recipients), isOwn)
		if len(elsewhere) == 0 || slices.ContainsFunc(elsewhere, opensNew) {
			return nil
		}
		return b
	}
	return nil
}

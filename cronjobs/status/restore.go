package status

import (
	"cmp"
	"slices"
	"time"

	"github.com/etcdha/etcdha/cronjobs/jobname"
	"github.com/etcdha/etcdha/internal/finding"
)

// Restore is what a restore of the newest moment would begin with after the loss of the cluster, from all stores that can be read.
// [Cluster.Restorable] has the moment itself. The zero value means that there was no backup to ask about.
type Restore struct {
	Store       string    // name in the configuration
	Backup      Backup    // as its manifest describes it
	Until       time.Time // the changes after Backup reach at least this far; zero: none were read
	Revision    int64     // of Until
	HasBranched bool      // the cluster has gone on from an earlier state, in a suspicious lineage
	OfOther     bool      // Backup is of another cluster with the same name
	Unopened    bool      // this host has identities, and none of them opens Backup
	Err, Hint   string    // why the restore would stop; the other fields are then zero
	Asks        bool      // it would go on after the user has chosen a lineage
	Unknown     bool      // Err is a failure of a store, which may be over at the next request
}

// Keys has the fingerprints of the public keys in the configuration.
type Keys struct {
	Recipients []string // of what this instance writes
	Own        []string // the recipients whose private keys are on this host
	Recovery   string   // "" if the configuration does not say which key is kept away from the cluster
}

// restore judges whether a restore would succeed with the backups that the other checks count.
func (j *judgement) restore() {
	r := &j.Restore
	switch {
	case j.KeyErr != "":
		j.add(Danger, KeyHint, "this host cannot verify or restore any backup: %s", j.KeyErr)
		j.setBrief("this host cannot verify or restore any backup")
	case r.Unknown:
		j.addCaused(Warning, cmp.Or(r.Hint, "etcdha storage check"), r.Err, "cannot determine which backup a restore would use")
		j.setTopic(finding.BackupsUnknown)
	case r.Asks && j.hasNamesake(): // that has its own reason
	case r.Asks:
		j.addCaused(Warning, lines("to see the backups of each cluster with this name: etcdha snapshot list",
			"to restore from this cluster, even if the other one is the original: etcdha snapshot accept latest"),
			r.Err, "a restore cannot choose a backup automatically")
	case r.Err != "":
		j.addCaused(Danger, lines(r.Hint, "to check the backup: etcdha snapshot verify now"), r.Err, "a restore would fail")
	case r.OfOther:
		j.add(Danger, j.byHand(jobname.Snapshot), "a restore would use backup %s, which belongs to another cluster", r.Backup.ID)
		j.setBrief("a restore would use another cluster's backup")
		return
	case r.Unopened:
		j.add(Danger, lines(spreadKeys, "if all hosts already have the correct keys: "+j.byHand(jobname.Snapshot)),
			"this host's keys cannot decrypt the newest backup, %s in the store %s", r.Backup.ID, r.Store)
		j.setBrief("this host's keys cannot decrypt the newest backup")
	}
	j.recoveryKey()
}

// recoveryKey judges whether new backups can be opened after all hosts are lost.
func (j *judgement) recoveryKey() {
	hint := "add the recovery key to recipients on every host; if you replaced it on purpose, set recoveryRecipient to the new key\n" +
		"then take a backup: " + j.byHand(jobname.Snapshot)
	key, b := j.Keys.Recovery, &j.Restore.Backup
	switch {
	case key == "":
		if first := j.firstWithOtherKeys(); first != nil {
			j.add(Warning, hint,
				"new backups may not be encrypted to the recovery key: backup %s was encrypted to a key that cannot decrypt new backups",
				first.ID)
		}
	case !slices.Contains(j.Keys.Recipients, key):
		j.add(Danger, hint, "the recovery key is not a recipient: it cannot decrypt new backups")
		j.setBrief("the recovery key is not a recipient")
	case b.Encrypted && !slices.Contains(b.Recipients, key):
		j.add(Danger, lines(spreadKeys, "if all hosts already have the correct keys: "+j.byHand(jobname.Snapshot)),
			"the recovery key cannot decrypt the newest backup, %s in the store %s", b.ID, j.Restore.Store)
		j.setBrief("the recovery key cannot decrypt the newest backup")
	}
}

// firstWithOtherKeys returns the oldest encrypted backup of the restored lineage if it has keys that are kept elsewhere, and none
// of those opens new backups. Otherwise it returns nil.
func (j *judgement) firstWithOtherKeys() *Backup {
	newest := &j.Restore.Backup
	isOwn := func(key string) bool { return slices.Contains(j.Keys.Own, key) }
	opensNew := func(key string) bool {
		return slices.Contains(newest.Recipients, key) && slices.Contains(j.Keys.Recipients, key)
	}
	if !newest.Encrypted || len(j.Keys.Recipients) == 0 {
		return nil
	}
	for b := range j.ordinary() {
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

package status

import (
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/finding"
	"github.com/etcdha/etcdha/status/jobname"
)

// The functions in this file each run one part of [Judge], so that the audit job can use these checks individually.

// JudgeData runs one part of [Judge]: it checks whether the cluster or its newest backup lacks data.
func JudgeData(c Cluster, now time.Time) []Reason {
	j := &judgement{Cluster: &c, now: now}
	j.checkDataLoss()
	return j.reasons
}

// JudgeDaemons runs one part of [Judge]: it checks whether daemons run on more than one host.
func JudgeDaemons(c Cluster, now time.Time) []Reason {
	j := &judgement{Cluster: &c, now: now}
	j.checkDaemons()
	return j.reasons
}

// JudgeEncryption runs one part of [Judge]: it checks whether the backups contain the keys for decrypting Secrets.
func JudgeEncryption(c Cluster) []Reason {
	j := &judgement{Cluster: &c}
	j.checkEncryption()
	return j.reasons
}

// JudgeJob runs a subset of the checks of [Judge]. It checks only whether the stores hold a recent result of the named
// job, which is snapshot, verify or rehearse.
func JudgeJob(c Cluster, name jobname.Name, now time.Time) []Reason {
	j := &judgement{Cluster: &c, now: now}
	if name == jobname.Snapshot {
		j.checkBackupAge()
	} else if job := c.Job(name); job != nil {
		j.checkProofAge(job)
	}
	return j.reasons
}

// checkBackupAge adds a reason if the cluster has no backup that is as recent as the schedule requires.
func (j *judgement) checkBackupAge() {
	hint := advice.Lines(j.manualRunHint(jobname.Snapshot), j.otherHostHint())
	latest := j.Latest(Listed)

	switch {
	case latest == nil && len(j.damagedBackupIDs()) > 0:
		j.add(Danger, hint, "no backup can be restored: all of them were found damaged")
		j.setBrief("no backup can be restored")
	case latest == nil && slices.ContainsFunc(j.Stores, func(s Store) bool { return s.Read.IsZero() }):
		j.add(j.neverReadLevel(), j.testStoreHint(), "no backup was found in any readable store")
		j.setTopic(finding.BackupsUnknown)
	case latest == nil && j.isOverdueInAllStores():
		j.add(Danger, hint, "there is no backup")
	case latest == nil:
		j.add(Warning, hint, "there is no backup yet")
		j.setNotYet()
	case j.Lost != nil:
		// Add nothing here, because checkDataLoss reports the lost data.
	case j.Unsaved() && j.Latest(Failed).Rung == Failed:
		j.add(Danger, hint, "the newest backup is damaged, and all intact backups belong to an earlier cluster")
		j.setBrief("the newest backup is damaged")
	case j.Unsaved() && j.anyStoreFails():
		// A store is unreadable, and may have received a backup since it was last read. So do not claim that no backup
		// exists.
		j.add(Danger, j.testStoreHint(), "no backup of this cluster was seen in any readable store")
		j.setBrief("no backup of this cluster was seen")
		j.setTopic(finding.BackupsUnknown)
	case j.Unsaved():
		j.add(Danger, hint, "this cluster has no backup yet: all backups belong to an earlier cluster with the same name")
		j.setBrief("this cluster has no backup yet")
	case j.isOverdueInAllStores():
		j.add(Danger, hint, "the backup is overdue: the newest one is %s old", Age(j.now.Sub(latest.Started)))
		j.setBrief("the backup is overdue")
		j.setTopic(finding.BackupOverdue)
		// Blame the stores for the overdue backup only if all of them fail.
		if j.allStoresFail() {
			j.setTopic(finding.BackupOverdue, j.storeNames()...)
		}
	}
}

// isOverdueInAllStores reports whether the backup is overdue in every store.
func (j *judgement) isOverdueInAllStores() bool {
	for i := range j.Stores {
		if !j.BackupOverdue(&j.Stores[i], j.now) {
			return false
		}
	}
	return true
}

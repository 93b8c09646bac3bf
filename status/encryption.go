package status

import "github.com/etcdha/etcdha/internal/node/installer"

// Encryption reports whether the files saved with a backup can decrypt the backup's Kubernetes objects. A rehearsal (a
// test restore) checks this, and Encryption returns the result for the newest rehearsed backup. The result's Verdict is
// empty if no rehearsal has found objects that are encrypted at rest.
//
// If a rehearsal found that an encryption key is missing, Encryption keeps returning that result. The result changes only
// after the rehearsal of a newer backup has been able to read and check the saved files.
func (c *Cluster) Encryption() Stage {
	if b := c.encryptionBackup(); b != nil {
		return b.Encryption
	}
	return Stage{}
}

// encryptionBackup selects the backup that [Cluster.Encryption] reports on. It returns nil if there is none.
func (c *Cluster) encryptionBackup() *Backup {
	var checked *Backup
	for i := range c.Stores {
		b := c.Stores[i].newestMatching(func(b *Backup) bool {
			isUnchecked := b.Encryption.Verdict == "not-asked" || b.Encryption.FilesUnread
			return b.Suspicious == "" && b.Rung == Rehearsed && !isUnchecked
		})
		if b != nil && (checked == nil || b.Started.After(checked.Started)) {
			checked = b
		}
	}

	if checked != nil && checked.Encryption.LacksKeys {
		return checked
	}
	return c.Latest(Rehearsed)
}

// checkEncryption reports a danger if the backups lack the keys that would be needed to decrypt Secrets after the loss of
// all hosts. It ignores Secrets that are encrypted through a KMS, because decrypting them needs the KMS no matter what a
// backup contains.
func (j *judgement) checkEncryption() {
	if b := j.encryptionBackup(); b != nil && b.Encryption.LacksKeys {
		j.addWithError(Danger, installer.KeepKeys, b.Encryption.Detail,
			"backup %s has Secrets or other objects that a new host could not decrypt", b.ID)
		j.setBrief("a new host could not decrypt all objects")
	}
}

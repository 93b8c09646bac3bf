package status

import "github.com/etcdha/etcdha/internal/node/installer"

// Encryption returns the result of the encryption check in the rehearsal of the newest rehearsed backup. That check tests
// whether the files saved with the backup can decrypt its Kubernetes objects. The result's Verdict is empty if no
// rehearsal has found objects that are encrypted at rest.
//
// If a rehearsal found an encryption key missing, Encryption keeps returning that result. Only the rehearsal of a newer
// backup replaces the result, and only if that rehearsal could read and check the saved files.
func (c *Cluster) Encryption() Stage {
	if b := c.encryptionBackup(); b != nil {
		return b.Encryption
	}
	return Stage{}
}

// encryptionBackup returns the backup whose rehearsal result [Cluster.Encryption] returns, or nil.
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

// checkEncryption adds a danger if the backups lack the keys to decrypt Secrets after the loss of all hosts. It does not
// warn about Secrets that are encrypted through a KMS. Those Secrets depend on the KMS whatever a backup contains.
func (j *judgement) checkEncryption() {
	if b := j.encryptionBackup(); b != nil && b.Encryption.LacksKeys {
		j.addWithError(Danger, installer.KeepKeys, b.Encryption.Detail,
			"backup %s has Secrets or other objects that a new host could not decrypt", b.ID)
		j.setBrief("a new host could not decrypt all objects")
	}
}

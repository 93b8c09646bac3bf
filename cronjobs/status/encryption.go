package status

import "github.com/etcdha/etcdha/internal/node/installer"

// Encryption returns the encryption stage of the newest rehearsed backup. That stage checks whether the files saved
// with the backup can decrypt its Kubernetes objects. The verdict is empty if no rehearsal has found objects that are
// encrypted at rest.
//
// A newer backup counts only after its own rehearsal. If a rehearsal found an encryption key missing, that result stays
// until a newer backup's saved files can be read and checked.
func (c *Cluster) Encryption() Stage {
	if b := c.encryptionBackup(); b != nil {
		return b.Encryption
	}
	return Stage{}
}

// encryptionBackup returns the backup whose stage [Cluster.Encryption] reports, or nil.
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

// checkEncryption adds a danger if Secrets could not be decrypted after the loss of all hosts. The use of a KMS is not
// reported, because no backup could remove that dependency.
func (j *judgement) checkEncryption() {
	if b := j.encryptionBackup(); b != nil && b.Encryption.LacksKeys {
		j.addWithError(Danger, installer.KeepKeys, b.Encryption.Detail,
			"backup %s has Secrets or other objects that a new host could not decrypt", b.ID)
		j.setBrief("a new host could not decrypt all objects")
	}
}

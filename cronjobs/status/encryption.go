package status

import "github.com/etcdha/etcdha/internal/node/installer"

// Encryption returns whether the kept files of the newest rehearsed backup decrypt its objects. Its verdict is "" if no rehearsal
// has found objects that are encrypted at rest. A newer backup counts only after its own rehearsal, and a backup without readable
// files does not end the lack of a key.
func (c *Cluster) Encryption() Stage {
	if b := c.decidesEncryption(); b != nil {
		return b.Encryption
	}
	return Stage{}
}

// decidesEncryption returns the backup of [Cluster.Encryption], or nil.
func (c *Cluster) decidesEncryption() *Backup {
	var tried *Backup
	for i := range c.Stores {
		b := c.Stores[i].last(func(b *Backup) bool {
			isUntried := b.Encryption.Verdict == "not-asked" || b.Encryption.FilesUnread
			return b.Suspicious == "" && b.Rung == Rehearsed && !isUntried
		})
		if b != nil && (tried == nil || b.Started.After(tried.Started)) {
			tried = b
		}
	}
	if tried != nil && tried.Encryption.LacksKeys {
		return tried
	}
	return c.Latest(Rehearsed)
}

// encryption judges whether Secrets can be read after all hosts are lost. A KMS is not a reason, since no backup could end it.
func (j *judgement) encryption() {
	if b := j.decidesEncryption(); b != nil && b.Encryption.LacksKeys {
		j.addCaused(Danger, installer.KeepKeys, b.Encryption.Detail,
			"backup %s has Secrets or other objects that a new host could not decrypt", b.ID)
		j.setBrief("a new host could not decrypt all objects")
	}
}

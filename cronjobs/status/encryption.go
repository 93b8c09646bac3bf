package status

import "github.com/etcdha/etcdha/internal/installer"

// Encryption returns whether the kept files of the newest rehearsed backup decrypt its objects. Its verdict is "" if no rehearsal
// has found objects that are encrypted at rest. A newer backup counts only after its own rehearsal.
func (c *Cluster) Encryption() Stage {
	if b := c.Latest(Rehearsed); b != nil {
		return b.Encryption
	}
	return Stage{}
}

// encryption judges whether Secrets can be read after all hosts are lost. A KMS is not a reason, since no backup could end it.
func (j *judgement) encryption() {
	if stage := j.Encryption(); stage.LacksKeys {
		j.addCaused(Danger, installer.KeepKeys, stage.Detail,
			"backup %s has Secrets or other objects that a new host could not decrypt", j.Latest(Rehearsed).ID)
	}
}

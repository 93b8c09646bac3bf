package status

import (
	"github.com/etcdha/etcdha/internal/clusterkeys"
)

// newestWithHostKeys returns the newest trusted backup from which a new control plane could be built, or nil.
func (s *Store) newestWithHostKeys() *Backup {
	return s.newestMatching(func(b *Backup) bool {
		return b.Suspicious == "" && b.Rung > Failed && clusterkeys.Set(b.HostKeys).Lacks() == ""
	})
}

// missingHostKeys names the keys that a new host needs but the newest backup lacks. It returns "" if no key is known to be missing.
func (c *Cluster) missingHostKeys() string {
	if b := c.Latest(Listed); b != nil && b.Kubernetes && b.HostKeys != "" {
		return clusterkeys.Set(b.HostKeys).Lacks()
	}
	return ""
}

// KeysNote returns a note that names the control plane keys missing from the newest backup, or "" if there is nothing to
// note. A replacement host would need these keys. This is a note rather than a warning, because many users store the keys
// elsewhere.
func (c *Cluster) KeysNote() string {
	lacks := c.missingHostKeys()
	if lacks == "" {
		return c.etcdCANote()
	}

	note := "new hosts would need " + lacks + ", which the newest backup lacks"
	for i := range c.Stores {
		if b := c.Stores[i].newestWithHostKeys(); b != nil {
			return note + "; backup " + b.ID + " has a copy"
		}
	}
	return note + "; keep a copy, or see docs/storage.md#keys-of-the-cluster"
}

// etcdCANote returns a note if the newest backup lacks the key of etcd's CA and an older backup has that key. Otherwise
// it returns "".
func (c *Cluster) etcdCANote() string {
	hasKey := func(b *Backup) bool { return clusterkeys.Set(b.HostKeys).Has(clusterkeys.EtcdCA) }
	if newest := c.Latest(Listed); newest == nil || newest.HostKeys == "" || hasKey(newest) {
		return ""
	}

	for i := range c.Stores {
		b := c.Stores[i].newestMatching(func(b *Backup) bool { return b.Suspicious == "" && b.Rung > Failed && hasKey(b) })
		if b != nil {
			return "the newest backup lacks the key of etcd's CA; backup " + b.ID + " has a copy"
		}
	}
	return ""
}

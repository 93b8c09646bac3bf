package status

import (
	"slices"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
)

// Lineage summarizes one lineage in a store. A lineage is a series of backups from one unbroken history of a cluster.
type Lineage struct {
	Name    string
	Backups int
	Bytes   int64     // total stored size of the snapshots
	Changes *int64    // stored size of the change log in bytes; nil if unknown
	Newest  time.Time // when the newest backup started
	Expires bool      // the store's retention policy has a rule for earlier lineages
}

// EarlierLineages returns the store's past lineages, oldest first. A lineage is a series of backups from one unbroken
// history of a cluster. The lineage of the newest trusted backup counts as current, and is omitted.
func (s *Store) EarlierLineages() (earlier []Lineage) {
	newest := s.newestMatching(func(b *Backup) bool { return b.Suspicious == "" })

	index := make(map[string]int)
	for _, b := range s.Backups {
		if newest == nil || b.Lineage == newest.Lineage || b.Started.After(newest.Started) {
			continue
		}

		if _, ok := index[b.Lineage]; !ok {
			index[b.Lineage] = len(earlier)
			earlier = append(earlier, Lineage{Name: b.Lineage})
		}
		l := &earlier[index[b.Lineage]]
		l.Backups++
		l.Bytes += b.StoredSize
		l.Newest = b.Started
	}
	return earlier
}

// rejoinHint returns advice on rejoining the cluster if this host may have been down while the cluster was restored. In
// that case, the etcd member on this host waits for peers that no longer exist. Otherwise the hint is empty.
func (j *judgement) rejoinHint() advice.Hint {
	wasRestored := slices.ContainsFunc(j.Stores, func(s Store) bool { return len(s.EarlierLineages()) > 0 })
	if !wasRestored || !j.Remedies.Recover.IsZero() {
		return advice.Hint{}
	}
	return advice.Hintf("if %s was down during a recovery or a rollback, rejoin it to the cluster: %s",
		j.host(), advice.Command("etcdha recover"))
}

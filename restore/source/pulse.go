package source

import (
	"context"
	"slices"
	"time"

	"github.com/etcdha/etcdha/snapshot"
)

const (
	// PulseGap is the longest expected time between two signs of life in the change log. An idle cluster produces one
	// segment a minute, and the segment needs some time to reach the store.
	PulseGap = time.Minute + pulseDelay

	// pulseDelay is the time that a segment or a backup may take to reach the store.
	pulseDelay = 15 * time.Second
)

// A Pulse is the last sign of life that a cluster has left in its stores: a backup, or a captured change. Both prove that
// the cluster had a quorum.
type Pulse struct {
	Cluster  string // the cluster ID, in hex
	Revision int64
	End      string    // see [Choice.End]
	Time     time.Time // according to the clock of the host that wrote it

	// Due is the time by which a healthy cluster will have written its next backup or change to the stores. It is zero if
	// unknown.
	Due time.Time
}

// Pulse returns the cluster's last sign of life: its newest backup or recorded change. If the cluster has no change log,
// [Pulse.Due] is estimated from the interval between the last two scheduled backups, as the daemons' job records show it.
func (s *Stores) Pulse(ctx context.Context) (Pulse, error) {
	c, err := s.Choose(ctx, Query{Ref: Now, Unattended: true})
	if err != nil {
		return Pulse{}, err
	}

	p := Pulse{Cluster: c.Backup.Cluster.ID, Revision: c.Revision, End: c.End(), Time: c.Backup.Started}
	if c.History != nil && len(c.History.Periods()) > 0 {
		p.Time = c.History.Complete()
		p.Due = p.Time.Add(PulseGap)
		return p, nil
	}

	// The error is ignored, because the credentials may not allow reading job records.
	if runs, _ := c.Catalog.JobRecords(ctx, "snapshot"); len(runs) > 1 {
		p.Due = c.Backup.Finished.Add(runs[len(runs)-1].Slot.Sub(runs[len(runs)-2].Slot) + pulseDelay)
	}
	return p, nil
}

// End returns the value for recover --at that selects the newest state. The value is a time, or the backup's ID if no later
// changes were captured.
func (c *Choice) End() string {
	if c.Revision <= c.Backup.Revision || c.Until.IsZero() {
		return c.Backup.ID
	}
	return c.Until.UTC().Format(time.RFC3339Nano)
}

// HasBranched reports whether the cluster was reverted to an older state, and then kept running. The evidence is a
// suspicious backup (one that seems to have lost data) in another lineage, taken after c.Until. That backup's revision may
// be higher than c.Revision, because the reverted cluster has kept writing.
//
// A backup does not count if its revision is less than half of the chosen backup's revision. As in package snapshot, its
// cluster is then assumed to have started on an empty disk.
func (c *Choice) HasBranched() bool {
	chosen := c.Backup
	return slices.ContainsFunc(c.Later, func(b *snapshot.Backup) bool {
		isBranch := !b.Trusted() && b.Cluster.ID == chosen.Cluster.ID && b.Cluster.Lineage != chosen.Cluster.Lineage

		// A clone also has the same cluster ID, but it is a separate cluster and does not count.
		isBranch = isBranch && !b.IsRivalOf(chosen)
		return isBranch && b.Revision >= chosen.Revision/2 && b.Started.After(c.Until)
	})
}

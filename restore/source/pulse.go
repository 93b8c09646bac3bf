package source

import (
	"context"
	"slices"
	"time"

	"github.com/etcdha/etcdha/snapshot"
)

const (
	// PulseGap is the minute between two segments of an idle cluster, and the time for one to reach the store.
	PulseGap   = time.Minute + pulseDelay
	pulseDelay = 15 * time.Second
)

// A Pulse is the last sign of life that a cluster has left in its stores. A backup and a capture both need a quorum.
type Pulse struct {
	Cluster  string // its id in hex
	Revision int64
	End      string    // see [Choice.End]
	Time     time.Time // by the clock of the writer
	Due      time.Time // a cluster that serves leaves the next one by then; zero: not known
}

// Pulse returns the end of the newest backup and its changes. Without a capture, the daemons' records say when a backup is due.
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
	if runs, _ := c.Catalog.JobRecords(ctx, "snapshot"); len(runs) > 1 { // credentials may not allow that
		p.Due = c.Backup.Finished.Add(runs[len(runs)-1].Slot.Sub(runs[len(runs)-2].Slot) + pulseDelay)
	}
	return p, nil
}

// End returns the value of recover --at that means the newest state: a time, or the id of a backup without later changes.
func (c *Choice) End() string {
	if c.Revision <= c.Backup.Revision || c.Until.IsZero() {
		return c.Backup.ID
	}
	return c.Until.UTC().Format(time.RFC3339Nano)
}

// HasBranched reports whether the cluster was reverted, and has gone on in a suspicious lineage since the end of this choice. By then
// it may have a higher revision again. As in package snapshot, a lineage with less than half of the revisions began on an empty disk.
func (c *Choice) HasBranched() bool {
	own := c.Backup
	return slices.ContainsFunc(c.Later, func(b *snapshot.Backup) bool {
		isBranch := !b.Trusted() && b.Cluster.ID == own.Cluster.ID && b.Cluster.Lineage != own.Cluster.Lineage
		isBranch = isBranch && !b.IsRivalOf(own) // a clone has the same id
		return isBranch && b.Revision >= own.Revision/2 && b.Started.After(c.Until)
	})
}

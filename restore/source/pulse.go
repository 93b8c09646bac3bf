package source

import (
	"context"
	"time"
)

// A Pulse is the last sign of life that a cluster has left in its stores. A backup and a capture both need a quorum.
type Pulse struct {
	Cluster    string // its id in hex
	Revision   int64
	Time       time.Time // by the clock of the writer
	IsCaptured bool      // then a cluster that serves leaves the next one within a minute
}

// Pulse returns the end of the newest backup and its changes.
func (s *Stores) Pulse(ctx context.Context) (Pulse, error) {
	c, err := s.Choose(ctx, Query{Ref: Now, Unattended: true})
	if err != nil {
		return Pulse{}, err
	}
	p := Pulse{Cluster: c.Backup.Cluster.ID, Revision: c.Revision, Time: c.Backup.Started}
	if c.History != nil {
		p.Time, p.IsCaptured = c.History.Complete(), len(c.History.Periods()) > 0
	}
	return p, nil
}

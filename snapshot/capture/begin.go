package capture

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
)

// start is where a session continues a log.
type start struct {
	after int64  // the newest revision that is not captured again
	check string // that revision must have it; "" if it cannot be compared
}

// begin connects to a member, and finds where the log goes on. The error may be a *backupNeeded.
func (c *capture) begin(ctx context.Context) (*session, error) {
	if err := c.awaitStore(ctx); err != nil {
		return nil, err
	}
	if err := c.checkProtection(ctx); err != nil {
		return nil, err
	}
	m, err := c.connect(ctx)
	if err != nil {
		return nil, err
	}
	c.findHidden(ctx)
	s := &session{capture: c, member: m}
	if err := s.findStart(ctx); err != nil {
		m.close()
		return nil, err
	}
	c.justSaved, c.justRenewed, c.overtakes = false, false, 0
	return s, nil
}

// findHidden keeps the capture in its lineage, and at its numbers, after somebody has hidden them.
func (c *capture) findHidden(ctx context.Context) {
	if c.FindHidden != nil {
		c.FindHidden(ctx)
	}
}

// connect returns a member that is up to date.
func (c *capture) connect(ctx context.Context) (*member, error) {
	cluster, err := snapshot.Connect(ctx, c.Etcd, slog.New(slog.DiscardHandler)) // it would repeat itself at each attempt
	if err != nil {
		return nil, err
	}
	defer cluster.Close()
	chosen, err := cluster.Choose(ctx, false)
	if err != nil {
		return nil, err
	}
	return dial(c.Etcd, chosen)
}

func (s *session) findStart(ctx context.Context) error {
	base, err := s.findBase(ctx)
	if err != nil {
		return err
	}
	s.base.Store(base)
	index, err := s.openLog(ctx, base.Cluster.Lineage)
	if err != nil {
		return err
	}
	// After the listing: the cluster cannot be behind a log of its own.
	if s.head, s.compacted, err = s.member.history(ctx, 0); err != nil {
		return err
	}
	s.end = index.End
	if s.start, err = plan(index, base.Period().Last, s.head, s.compacted); err != nil {
		return err
	}
	if err := s.checkNewest(ctx, base, s.ownership); err != nil {
		return err
	}
	if err := s.checkKeys(ctx, base, index); err != nil {
		return err
	}
	return s.shortenBacklog(ctx, base)
}

func (c *capture) openLog(ctx context.Context, lineage string) (*changelog.Index, error) {
	if c.log == nil || c.log.Lineage != lineage {
		c.log = &changelog.Log{Store: c.Catalog.Store, Cluster: c.Catalog.Cluster, Lineage: lineage, VerifyKeys: c.ownKey(), Cache: new(changelog.Cache)}
		c.hashed, c.abandoned, c.traffic = 0, 0, traffic{}
	}
	if !c.removable {
		if err := c.log.CheckWrites(ctx, 1); err != nil {
			return nil, err
		}
		c.removable = true
	}
	return c.log.Index(ctx)
}

// plan decides where a log goes on. base is the revision of the newest backup. The cluster is at revision head, and has
// the revisions after compacted.
//
// A watch must begin after the compaction: etcd before 3.5.16 removes the deletions of the compacted revision itself.
func plan(index *changelog.Index, base, head, compacted int64) (start, error) {
	end := index.End
	continues := end.First > 0 // its header was read
	if continues {
		if head < end.Last {
			return start{}, wentBack(fmt.Sprintf("the cluster is at revision %d, but its change log has already reached revision %d",
				head, end.Last))
		}
		if err := checkReached(index, base); err != nil {
			return start{}, err
		}
	}
	switch {
	case continues && end.Last > compacted:
		return start{after: end.Last, check: end.Check}, nil
	case continues && end.Last == compacted:
		return start{after: end.Last}, nil
	case base >= compacted:
		return start{after: base}, nil
	}
	return start{}, &backupNeeded{reason: fmt.Sprintf("the cluster compacted revisions %d to %d before they were captured", max(base,
		end.Last)+1, compacted), loss: end.Number > 0}
}

// checkReached returns a *backupNeeded unless the revision of the newest backup leads to the end of the log.
func checkReached(index *changelog.Index, base int64) error {
	if n := len(index.Spans); n > 0 && base < index.Spans[n-1].First-1 {
		return &backupNeeded{reason: fmt.Sprintf("the change log has a gap between revision %d (the newest backup) and revision %d",
			base, index.Spans[n-1].First-1), loss: true}
	}
	return nil
}

// wentBack is for a cluster that has lost revisions, and gives their numbers to other changes: it was forced to go on with
// a member that was behind, or its disks were set back.
func wentBack(reason string) error {
	return &backupNeeded{reason: "the cluster has reverted to an earlier state: " + reason, loss: true, newLineage: true}
}

package capture

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
)

// start is the point at which a session resumes a log.
type start struct {
	after int64 // the capture resumes after this revision

	// check is the checksum that the change log has recorded for the last revision that it holds (the field named after).
	// The session compares it with the same revision in the cluster. It is "" if no comparison is possible.
	check string
}

// begin starts a session: it connects to a member, and determines where to resume the log. The error may be a *backupNeeded.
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

	c.justSaved = false
	c.justRenewed = false
	c.overtakes = 0
	return s, nil
}

// findHidden calls [Options.FindHidden], if it is set, so that locked objects that someone has deleted or overwritten
// become visible again. The capture then continues the same change log with the right segment number, despite the
// tampering.
func (c *capture) findHidden(ctx context.Context) {
	if c.FindHidden != nil {
		c.FindHidden(ctx)
	}
}

// connect returns a member that is up to date.
func (c *capture) connect(ctx context.Context) (*member, error) {
	// Discard the log messages, which would repeat on every attempt.
	cluster, err := snapshot.Connect(ctx, c.Etcd, slog.New(slog.DiscardHandler))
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

	// Read the cluster's revision after listing the log. In the opposite order, the log could grow in between, and the cluster
	// would seem to be behind its own log.
	s.head, s.compacted, err = s.member.history(ctx, 0)
	if err != nil {
		return err
	}

	s.end = index.End
	s.start, err = plan(index, base.Period().Last, s.head, s.compacted)
	if err != nil {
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
		c.log = &changelog.Log{
			Store:      c.Catalog.Store,
			Cluster:    c.Catalog.Cluster,
			Lineage:    lineage,
			VerifyKeys: c.ownKey(),
			Cache:      new(changelog.Cache),
		}
		c.hashedRevision = 0
		c.abandonedSegment = 0
		c.traffic = traffic{}
	}

	if !c.canDelete {
		if err := c.log.CheckWrites(ctx, 1); err != nil {
			return nil, err
		}
		c.canDelete = true
	}

	return c.log.Index(ctx)
}

// plan decides where to resume a log. base is the revision of the newest backup. head and compacted are the cluster's
// current revision and compact revision.
//
// A watch must start after the compact revision, because etcd before 3.5.16 drops the deletions made in that revision.
func plan(index *changelog.Index, base, head, compacted int64) (start, error) {
	end := index.End
	continues := end.First > 0 // true if the newest segment's header was readable
	if continues {
		if head < end.Last {
			return start{}, revertedError(fmt.Sprintf("the cluster is at revision %d, but its change log has already reached revision %d",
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

// checkReached returns a *backupNeeded if the log has a gap after revision base, the revision of the newest backup.
func checkReached(index *changelog.Index, base int64) error {
	if n := len(index.Spans); n > 0 && base < index.Spans[n-1].First-1 {
		return &backupNeeded{reason: fmt.Sprintf("the change log has a gap between revision %d (the newest backup) and revision %d",
			base, index.Spans[n-1].First-1), loss: true}
	}
	return nil
}

// revertedError returns the *backupNeeded for a cluster that has lost revisions and reuses their numbers. This happens
// if the cluster was forced to continue from a lagging member, or if its disks were rolled back.
func revertedError(reason string) error {
	return &backupNeeded{reason: "the cluster has reverted to an earlier state: " + reason, loss: true, newLineage: true}
}

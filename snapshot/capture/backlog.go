package capture

import (
	"context"
	"fmt"

	"github.com/etcdha/etcdha/snapshot"
)

// Limits on the backlog: the past changes that a member must send before the change log is up to date.
//
// A large backlog is costly. Each time the member sends 1,000 revisions, it loads the whole remaining backlog into memory, and
// applies no writes meanwhile (syncWatchers in server/storage/mvcc/watchable_store.go of etcd). Taking a backup instead saves
// the same revisions without blocking writes.
const (
	maxBacklog      = 10_000 // in revisions
	maxBacklogBytes = maxReply
)

// maxRevisionBytes is the assumed maximum size of a revision: etcd's default for --max-request-bytes. Only a range
// deletion can be larger.
const maxRevisionBytes = 1536 << 10

// traffic holds statistics about the size of the captured changes.
type traffic struct {
	bytes, revisions int64 // totals over the stored segments

	// sizeInUse is the used size of the member's db when the log was last up to date, or 0 if unknown.
	sizeInUse int64

	// oversized records where a watch failed because a response was larger than maxReply. It is the last revision before
	// that response, or 0 if no response was too large.
	oversized int64
}

// backlogBytes estimates the total size in bytes of the given number of newest revisions, because etcd does not report this
// size. sizeBefore and sizeNow are the db's sizes before and after those revisions.
//
// It takes the larger of two estimates. The first is the growth of the db, which reveals a burst of writes. The second is
// based on the mean size of earlier revisions. It is needed for steady traffic, where compactions keep the db from growing.
func (t traffic) backlogBytes(revisions, sizeBefore, sizeNow int64) int64 {
	usual := revisions * (t.bytes / max(t.revisions, 1))
	return min(max(sizeNow-sizeBefore, usual), sizeNow, revisions*maxRevisionBytes)
}

// shortenBacklog checks whether it would be too costly for the member to send all changes since the end of the log. If so, the
// session skips the changes that the newest backup already contains. If the remaining changes are still too costly,
// shortenBacklog returns a *backupNeeded.
func (s *session) shortenBacklog(ctx context.Context, base *snapshot.Backup) error {
	status, err := s.member.status(ctx)
	if err != nil {
		return err
	}

	saved := base.Period().Last
	isLong := func() bool { return s.head-s.start.after > maxBacklog }
	isLarge := func() bool {
		before := s.traffic.sizeInUse
		if before == 0 || s.start.after == saved {
			// The db size at revision s.start.after is needed. Estimate it by linear interpolation between the db size in
			// the base backup and the current db size.
			logged := float64(max(s.start.after-saved, 0)) / float64(max(s.head-saved, 1))
			before = base.SizeInUse + int64(logged*float64(status.DbSizeInUse-base.SizeInUse))
		}
		size := s.traffic.backlogBytes(s.head-s.start.after, before, status.DbSizeInUse)
		return size > maxBacklogBytes || s.traffic.oversized == s.start.after
	}

	isCostly := isLong() || isLarge() || s.end.Number == s.abandonedSegment
	if isCostly && saved > s.start.after {
		s.start = start{after: saved}
	}

	// Request a backup if the backlog has too many revisions or too many bytes, with two exceptions. If a backup has just
	// succeeded, never request another. If a backup has just failed, request another only for a backlog with too many
	// bytes. When no backup is requested, the member sends the backlog.
	needsBackup := isLong() && !s.justSaved
	if needsBackup || isLarge() && !s.justRenewed {
		return &backupNeeded{reason: fmt.Sprintf("catching up on %d revisions since revision %d would slow down the member",
			s.head-s.start.after, s.start.after)}
	}

	return nil
}

// awaitStore returns an error if the store has rejected a segment and still rejects a test object of the same size. Without
// this check, each new session would make the member send the same changes again, only to fail to store them.
func (c *capture) awaitStore(ctx context.Context) error {
	if c.rejectedBytes == 0 || c.log == nil {
		return nil
	}

	if err := c.log.CheckWrites(ctx, c.rejectedBytes); err != nil {
		return fmt.Errorf("cannot store revisions after %d: %w", c.status.Revision, err)
	}

	c.rejectedBytes = 0
	return nil
}

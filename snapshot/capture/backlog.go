package capture

import (
	"context"
	"fmt"

	"github.com/etcdha/etcdha/snapshot"
)

// For each thousand revisions that a member sends, it reads all that remain into its memory, and applies no writes meanwhile
// (syncWatchers in server/storage/mvcc/watchable_store.go of etcd). A backup has the same revisions, and stops no write.
const (
	maxBacklog      = 10_000 // revisions
	maxBacklogBytes = maxReply
)

// maxRevisionBytes is etcd's default for --max-request-bytes. Only the deletion of a range can be larger.
const maxRevisionBytes = 1536 << 10

// traffic is what a capture has learned about the size of the changes.
type traffic struct {
	bytes, revisions int64 // that were stored
	sizeInUse        int64 // of the member's db, when the log was last complete; 0: not known
	oversized        int64 // the revision after which a watch has got too large a response; 0: none
}

// backlogBytes estimates the size of the member's newest revisions, because etcd does not report it. The growth of the db shows
// a burst. The mean size of earlier revisions shows steady traffic, whose growth the compactions hide.
func (t traffic) backlogBytes(revisions, sizeBefore, sizeNow int64) int64 {
	usual := revisions * (t.bytes / max(t.revisions, 1))
	return min(max(sizeNow-sizeBefore, usual), sizeNow, revisions*maxRevisionBytes)
}

// shortenBacklog goes on after the revision of the newest backup, if the member cannot send the ones before it cheaply.
// The error may be a *backupNeeded.
func (s *session) shortenBacklog(ctx context.Context, base *snapshot.Backup) error {
	status, err := s.member.status(ctx)
	if err != nil {
		return err
	}
	saved := base.Period().Last
	isLong := func() bool { return s.head-s.start.after > maxBacklog }
	isLarge := func() bool {
		before := s.traffic.sizeInUse
		if before == 0 || s.start.after == saved { // a part of the growth since the backup is in the log
			logged := float64(max(s.start.after-saved, 0)) / float64(max(s.head-saved, 1))
			before = base.SizeInUse + int64(logged*float64(status.DbSizeInUse-base.SizeInUse))
		}
		size := s.traffic.backlogBytes(s.head-s.start.after, before, status.DbSizeInUse)
		return size > maxBacklogBytes || s.traffic.oversized == s.start.after
	}
	isCostly := isLong() || isLarge() || s.end.Number == s.abandoned
	if isCostly && saved > s.start.after {
		s.start = start{after: saved}
	}
	// If the last backup succeeded, another would not help. If it failed, a long backlog of small changes is still worth reading.
	needsBackup := isLong() && !s.justSaved
	if needsBackup || isLarge() && !s.justRenewed {
		return &backupNeeded{reason: fmt.Sprintf("catching up on %d revisions since revision %d would slow down the member",
			s.head-s.start.after, s.start.after)}
	}
	return nil
}

// awaitStore returns an error until a store that has refused a segment takes as many bytes again. Each new session would
// make the member read and send the same backlog.
func (c *capture) awaitStore(ctx context.Context) error {
	if c.refused == 0 || c.log == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, putTimeout)
	defer cancel()
	if err := c.log.CheckWrites(ctx, c.refused); err != nil {
		return fmt.Errorf("cannot store revisions after %d: %w", c.status.Revision, err)
	}
	c.refused = 0
	return nil
}

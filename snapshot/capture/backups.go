package capture

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/storage"
)

func (c *capture) catalogOf(lineage string) *snapshot.Catalog {
	own := *c.Catalog
	own.Lineage = lineage
	return &own
}

// findBase returns the newest backup of the cluster's lineage. The error may be a *backupNeeded.
func (s *session) findBase(ctx context.Context) (*snapshot.Backup, error) {
	// Try twice, because the first result can be wrong. If a backup finishes after the member's status was read, the backup
	// can seem to belong to another history of the cluster (another lineage).
	for range 2 {
		own, err := s.findOwnership(ctx)
		if err != nil {
			return nil, err
		}
		s.ownership = own

		base := own.Newest
		if base == nil {
			continue
		}
		if base, err = s.highestBackup(ctx, base); err != nil {
			return nil, err
		}

		damaged, err := s.Catalog.FoundDamaged(ctx, base)
		if damaged {
			return nil, &backupNeeded{reason: "backup " + base.ID + " was found damaged", loss: true}
		}
		return base, err
	}

	return nil, &backupNeeded{reason: "the store has no backup from the cluster's current history", loss: s.log != nil}
}

// findOwnership determines which backups in the store belong to the member's cluster. It first waits until the member
// has applied all committed changes.
func (s *session) findOwnership(ctx context.Context) (*snapshot.Ownership, error) {
	status, err := s.member.status(ctx)
	if err != nil {
		return nil, err
	}

	config := s.Etcd
	config.Endpoints = []string{s.member.endpoint}
	cluster, err := snapshot.Connect(ctx, config, s.Log)
	if err != nil {
		return nil, err
	}
	defer cluster.Close()

	m := cluster.Newest()
	m.Status = status
	return s.Catalog.Whose(ctx, m, nil)
}

// checkSharedName returns a *backupNeeded if another cluster saves backups under the same cluster name, and this cluster's
// newest backup does not mention the other cluster yet. A new backup will mention it.
//
// checkSharedName requests a backup only once, until this cluster's newest backup changes. No changes are captured while a
// requested backup is attempted, so repeated requests would stop the capture if backups keep failing.
func (s *session) checkSharedName() error {
	if !s.ownership.NeedsBackup || s.sharedNameBase == s.ownership.Newest.ID {
		return nil
	}
	s.sharedNameBase = s.ownership.Newest.ID
	return &backupNeeded{reason: "another cluster is saving backups under the same name"}
}

// highestBackup returns the backup with the highest revision in the given backup's lineage. The result can differ
// from the backup with the latest date if a clock was set back.
func (c *capture) highestBackup(ctx context.Context, latest *snapshot.Backup) (*snapshot.Backup, error) {
	own := c.catalogOf(latest.Cluster.Lineage)
	listed, err := own.Index(ctx)
	for _, l := range slices.Backward(listed) {
		if snapshot.HighestRevision([]snapshot.Listing{l}) <= latest.Period().Last {
			continue
		}

		switch b, err := own.Read(ctx, l); {
		case errors.Is(err, storage.ErrUnavailable):
			return nil, err
		case err == nil && b.Kind == snapshot.KindOrdinary:
			latest = b
		}
	}

	return latest, err
}

// maxClockWait is the longest time that the capture postpones a backup because of a clock difference. If another host's
// backup is dated in the future, the capture waits until the local clock has passed that date. Kubernetes keeps five
// minutes of etcd history. This limit is well below that, so the changes made during the wait can still be captured
// afterward.
const maxClockWait = time.Minute

// maxOvertakes limits the attempts to take a backup that is newer than the backups of all other lineages. Nothing is
// captured during these attempts, and they may never succeed: backups can keep failing, or another cluster with the
// same name can keep adding backups.
const maxOvertakes = 4

// checkNewest returns a *backupNeeded if the store's newest backup is not base, but a backup from another history of the
// cluster (another lineage). This happens when a restore is undone, or when the local clock is behind. The new backup is
// needed because a restore picks the lineage with the newest backup, and would therefore pick the wrong lineage.
func (c *capture) checkNewest(ctx context.Context, base *snapshot.Backup, own *snapshot.Ownership) error {
	listed, err := c.Catalog.Index(ctx)
	if err != nil {
		return err
	}

	// Find the start of the newest backup from an earlier history of this cluster (another lineage). Backup ids have whole
	// seconds, so round up.
	var notBefore time.Time
	for _, l := range listed {
		isEarlier := l.Lineage != base.Cluster.Lineage && !own.IsOther(l.Lineage)
		if began, ok := l.Began(); ok && isEarlier && !began.Before(notBefore) {
			notBefore = began.Add(time.Second)
		}
	}

	if !base.Started.Before(notBefore) {
		return nil
	}

	if notBefore.Sub(c.Now()) > maxClockWait || c.overtakes == maxOvertakes {
		c.Log.Warn("a backup of another lineage (cluster history) is dated later than the running cluster's backup, "+
			"so a restore will offer that lineage first",
			"date", notBefore,
			"hint", "check the clocks; until this lineage has a later backup, restore with --cluster "+c.Catalog.Cluster+"/"+base.Cluster.Lineage)
		return nil
	}

	c.overtakes++
	return &backupNeeded{reason: "another lineage (cluster history) has a newer backup", notBefore: notBefore}
}

// errOtherLineage ends a session when the cluster's newest backups belong to a different lineage than the log.
var errOtherLineage = errors.New("this change log cannot be continued: " +
	"the cluster's newer backups belong to another lineage (a separate history of the cluster, such as the one that begins after a restore)")

// maintain periodically merges the segments of the change log, and checks the backup on top of which the log would be
// replayed. If such a replay is no longer possible, maintain returns an error, which ends the session. Errors from the
// store are only logged, because writing the next segment may still succeed.
func (s *session) maintain(ctx context.Context) error {
	seen := []string{s.base.Load().ID}
	for {
		written := s.written.Load()
		index := s.merge(ctx)
		if index != nil && index.End.Number < written {
			return fmt.Errorf("segment %d of the change log was written, but is now missing from the store", written)
		}

		names, err := s.backupNames(ctx)
		if err == nil && !slices.Equal(names, seen) {
			err = s.updateBase(ctx)
		}
		if err == nil && index != nil {
			seen = names
			err = checkReached(index, s.base.Load().Period().Last)
		}
		if found := s.FoundDamage(); found.After(s.base.Load().Started) && found.After(s.renewedAt) {
			err = &backupNeeded{reason: "a replay of the change log has failed", loss: true}
		}

		if _, needed := errors.AsType[*backupNeeded](err); needed || errors.Is(err, errOtherLineage) {
			return err
		}
		if err != nil && ctx.Err() == nil {
			s.Log.Warn("cannot check whether the store still has the backup that the change log builds on", "error", err)
		}

		if err := timer.Sleep(ctx, changelog.ListingPeriod(s.Interval)); err != nil {
			return err
		}
	}
}

// merge merges the log's segments, and logs errors and new damage. It returns the log's index, or nil if the index is unreadable.
func (s *session) merge(ctx context.Context) *changelog.Index {
	index, err := s.log.Merge(ctx)
	if err != nil && ctx.Err() == nil {
		s.Log.Warn("cannot merge the change log's segments", "store", s.log.Store.String(), "error", err)
	}
	if index == nil {
		return nil
	}

	before := s.damage.Swap(&index.Damage)
	if isNew := before == nil || fmt.Sprint(*before) != fmt.Sprint(index.Damage); isNew && index.Damage != nil {
		s.Log.Warn("the change log is damaged", "error", index.Damage)
	}
	return index
}

// backupNames returns a list of names that changes when the cluster's backups change. The caller compares successive lists.
//
// The list has the directory name of every lineage (cluster history) in the store. For each lineage with this cluster's id,
// it also has the name of each backup and of that backup's newest verification report. The backups of lineages with other
// cluster ids are omitted, because they cannot belong to this cluster.
func (s *session) backupNames(ctx context.Context) (names []string, _ error) {
	for dir, err := range storage.ListDir(ctx, s.Catalog.Store, s.Catalog.Cluster+"/") {
		var listed []snapshot.Listing
		if lineage := path.Base(dir); strings.HasPrefix(lineage, fmt.Sprintf("%x-", s.member.cluster)) {
			listed, err = s.catalogOf(lineage).Index(ctx)
		}
		if err != nil {
			return nil, err
		}

		if strings.Contains(path.Base(dir), "-") {
			names = append(names, dir)
		}
		for _, l := range listed {
			names = append(names, l.ID+l.Newest)
		}
	}

	return names, nil
}

func (s *session) updateBase(ctx context.Context) error {
	base, err := s.findBase(ctx)
	if err != nil {
		return err
	}
	if base.Cluster.Lineage != s.log.Lineage {
		return errOtherLineage
	}
	s.base.Store(base)
	return s.checkSharedName()
}

// authEvery is the time between two requests for a member's auth revision. Each request adds an entry to the raft log.
const authEvery = 5 * time.Second

// followAuth takes a backup whenever users or roles change, because a watch does not deliver these changes. The capture
// continues during the backup.
func (s *session) followAuth(ctx context.Context) error {
	var saved snapshot.Auth // auth state of the last backup that followAuth took
	for warned := false; ; {
		if err := timer.Sleep(ctx, authEvery); err != nil {
			return err
		}

		stored := s.base.Load().Auth
		// A backup without an auth state may come from etcd 3.4. Do not ask the member in that case, because etcd 3.4
		// crashes on an AuthStatus request.
		if stored == nil {
			continue
		}

		live, err := s.member.auth(ctx)
		if err == nil && live != *stored && live != saved {
			if err = s.takeBackup(ctx, slog.LevelInfo, &backupNeeded{reason: "users or roles have changed"}); err == nil {
				saved = live
			}
		}

		if err != nil && !warned && ctx.Err() == nil {
			s.Log.Warn("the users and roles in the newest backup may be out of date", "error", err)
		}
		warned = err != nil
	}
}

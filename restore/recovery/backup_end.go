package recovery

import (
	"fmt"
	"slices"
	"strconv"
	"strings"
	"time"
)

// This file decides which moment a restore from the store reaches, and names that moment in commands and messages.

// A Moment is a point in a cluster's history. Revision includes every write that was acknowledged up to Time.
type Moment struct {
	Revision int64
	Time     time.Time
}

// unknownTime is the placeholder for a time that cannot be determined, as for data without Kubernetes leases. File
// times are no substitute, because they are later than the last write.
var unknownTime = time.Unix(0, 0)

// DescribeLoss says which writes a restore to m may lose, as in "writes after 13:51:17 UTC (revision 1986) may be lost".
func (m Moment) DescribeLoss(now time.Time) string {
	if m.Time.Equal(unknownTime) {
		return fmt.Sprintf("writes after revision %d (time unknown) may be lost", m.Revision)
	}
	return fmt.Sprintf("writes after %s (revision %d) may be lost", formatClock(m.Time, now), m.Revision)
}

// DescribeRollback says which writes a rollback to m undoes. Only the revision bounds them exactly, because it can include writes
// that are later than m.Time.
func (m Moment) DescribeRollback(now time.Time) string {
	undone := fmt.Sprintf("writes after revision %d are undone", m.Revision)
	if m.Time.Equal(unknownTime) {
		return undone
	}
	return fmt.Sprintf("writes up to %s are kept, and %s", formatClock(m.Time, now), undone)
}

// formatClock is like [formatTime], but omits the date if it is today's in UTC.
func formatClock(at, now time.Time) string {
	return strings.TrimPrefix(formatTime(at), now.UTC().Format(time.DateOnly)+" ")
}

// snapshotTime returns a time up to which the backup includes every write. The result is never in the future.
func (b *Backup) snapshotTime() time.Time {
	switch {
	case b.Misdated:
		return unknownTime
	// The change log cannot really end before its backup began. If it seems to, the clock that dated the backup was
	// slightly ahead, so use the log's earlier time.
	case !b.Log.Until.IsZero() && b.Log.Until.Before(b.Started):
		return b.Log.Until
	}
	return b.Started
}

// endTime returns a time up to which the backup and its change log include every write.
func (b *Backup) endTime() time.Time { return later(b.snapshotTime(), b.Log.Until) }

func later(a, b time.Time) time.Time { return slices.MaxFunc([]time.Time{a, b}, time.Time.Compare) }

// cutMargin is how much earlier than the requested time, [Extent.Cut], the restored data may end. The time is mapped to a
// revision with the timestamps in the Kubernetes leases, and kubelets renew those only every 10 seconds.
const cutMargin = 15 * time.Second

// storeEnd returns the moment that a restore from the store would reach.
func (v *View) storeEnd() Moment {
	b := v.Backup
	if !b.Cut.IsZero() {
		return Moment{b.state().Revision, b.Cut.Add(-cutMargin)}
	}
	if v.Revision != 0 && v.Revision != b.Log.Revision {
		return Moment{v.Revision, b.snapshotTime()} // the revision's time is unknown, so use the backup's time
	}
	return Moment{b.Log.Revision, b.endTime()}
}

// BackupArgs returns the command-line arguments that select the backup and its changes. They select the same state on
// every host, even while the change log grows.
func (v *View) BackupArgs() []string {
	if v.hasFile() {
		return []string{SnapshotCopy}
	}
	if cut := v.Backup.Cut; !cut.IsZero() {
		return []string{v.Backup.ID, "--at", cut.Format(time.RFC3339Nano)}
	}
	if end := v.storeEnd(); end.Revision > v.Backup.Revision {
		return []string{v.Backup.ID, "--rev", strconv.FormatInt(end.Revision, 10)}
	}
	return []string{v.Backup.ID}
}

// Stored describes the data that a restore from the store would produce, for use in messages.
func (v *View) Stored() string {
	b := v.Backup
	backup := fmt.Sprintf("backup %s of %s", b.ID, formatTime(b.Started))
	if b.Misdated {
		backup = "backup " + b.ID + " (dated in the future)"
	}

	switch end := v.storeEnd(); {
	case b.IsFile:
		return fmt.Sprintf("%s (revision %d)", b.ID, b.Revision)
	case !b.Cut.IsZero():
		return fmt.Sprintf("%s (revision %d), from the history in backup %s", formatTime(b.Cut), end.Revision, b.ID)
	case end.Revision <= b.Revision:
		return backup
	case end.Revision == b.Log.Revision && end.Time.After(unknownTime):
		return fmt.Sprintf("%s with its changes up to %s (revision %d)", backup, formatTime(end.Time), end.Revision)
	default:
		return fmt.Sprintf("%s with its changes up to revision %d", backup, end.Revision)
	}
}

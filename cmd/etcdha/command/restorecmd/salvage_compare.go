package restorecmd

import (
	"fmt"
	"io"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/restore/salvage"
	"github.com/etcdha/etcdha/snapshot"
)

// comparedBackup is the newest backup in a store, beside the data directories that are left.
type comparedBackup struct {
	ID       string    `json:"id"`
	Started  time.Time `json:"started"`
	Revision int64     `json:"revision"`
	Newer    bool      `json:"newer"` // than the directories
	// Behind is the number of revisions by which one is behind the other. Without a snapshot of the directories, only
	// their db files count, and there can be more.
	Behind int64 `json:"behind"`

	apart   string // the time between the backup and the last write to the log
	atLeast bool
	partial bool
}

// compareWithBackup compares what the directories have with a backup, which may be nil. Within one cluster the raft log
// decides which is newer, and else the revision.
func compareWithBackup(s salvaged, b *snapshot.Backup) *comparedBackup {
	if b == nil {
		return nil
	}
	best, revision := s.Members[0], s.Revision
	if s.result != nil {
		revision = s.result.Report.CurrentRevision()
	}
	newer := b.Revision > revision
	if b.Cluster.ID == fmt.Sprintf("%x", best.Cluster) && s.Last.Index > 0 {
		newer = salvage.Position{Term: b.RaftTerm, Index: b.RaftIndex}.Compare(s.Last) > 0
	}
	behind := revision - b.Revision
	if newer {
		behind = -behind
	}
	compared := &comparedBackup{
		ID: b.ID, Started: b.Started, Revision: b.Revision, Newer: newer, Behind: max(0, behind),
		atLeast: s.result == nil, partial: !s.Verdict.IsExact(),
	}
	if !best.Written.IsZero() && !s.LaterData {
		compared.apart = " and " + best.Written.Sub(b.Started).Abs().Round(time.Second).String()
	}
	return compared
}

func (b *comparedBackup) print(w io.Writer) {
	if b == nil {
		return
	}
	by := english.Plural(int(b.Behind), "revision", "") + b.apart
	switch {
	case b.Newer:
		console.Printf(w, "\n%s: it is ahead of the salvaged data by %s. Restore the backup instead\n",
			console.Paint(w, console.Red, "Backup "+b.ID+" is newer"), by)
	case b.partial:
		console.Printf(w, "\nYou can compare the salvaged data with backup %s\n", b.ID)
	case b.atLeast:
		console.Printf(w, "\nThe salvaged data is ahead of the newest backup (%s) by %s. It may be further ahead: "+
			"revisions that are only in the raft log were not counted\n", b.ID, by)
	default:
		console.Printf(w, "\nThe salvaged data is ahead of the newest backup (%s) by %s\n", b.ID, by)
	}
}

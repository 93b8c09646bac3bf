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

// comparedBackup compares the newest backup in the stores with the salvaged data directories.
type comparedBackup struct {
	ID       string    `json:"id"`
	Started  time.Time `json:"started"`
	Revision int64     `json:"revision"`
	Newer    bool      `json:"newer"` // the backup is newer than the directories

	// Behind is the number of revisions by which the backup lags behind the data directories. If Newer is set, it is the
	// number by which the directories lag behind the backup. If the salvage wrote no snapshot file, revisions that exist
	// only in the directories' WAL are not counted.
	Behind int64 `json:"behind"`

	apart   string // the time between the backup and the last WAL write, as text
	atLeast bool
	partial bool
}

// compareWithBackup compares the salvaged data with a backup, which may be nil. If both have the same cluster ID, the one with
// the later Raft term and index is newer. Otherwise, the one with the higher revision is newer.
func compareWithBackup(s salvaged, b *snapshot.Backup) *comparedBackup {
	if b == nil {
		return nil
	}

	best := s.Members[0]
	revision := s.Revision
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

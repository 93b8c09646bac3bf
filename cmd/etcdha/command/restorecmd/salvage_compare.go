package restorecmd

import (
	"context"
	"fmt"
	"io"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cmd/etcdha/command/option"
	"github.com/etcdha/etcdha/internal/timer"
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

	apart   time.Duration // between the backup and the last write to the log
	atLeast bool
}

// compareTimeout limits the search for a backup to compare with in one store. The comparison is only information.
const compareTimeout = 5 * time.Second

// newestBackup returns the newest trusted backup in the stores, or nil. A store that is lost must not prevent a salvage.
func newestBackup(ctx context.Context, c *cmdline.Call, o *option.Store) *snapshot.Backup {
	urls := o.URLs.Value()
	if len(urls) == 0 {
		return nil
	}
	keys, err := o.NewCatalog(ctx) // without a limit, because it may ask for a passphrase
	if err != nil {
		c.Log.Info("no backup to compare with", "error", err)
		return nil
	}
	var newest *snapshot.Backup
	for _, rawURL := range urls {
		limited, cancel := context.WithTimeout(ctx, compareTimeout)
		b, err := timer.Within(limited, c.Log, 0, func() (*snapshot.Backup, error) {
			catalog := *keys
			var err error
			if catalog.Store, err = o.Open(limited, c, rawURL, false); err != nil {
				return nil, err
			}
			since, err := catalog.SinceTrusted(limited)
			if len(since) == 0 {
				return nil, err
			}
			return since[0], nil
		})
		cancel()
		if err != nil {
			c.Log.Info("no backup to compare with", "store", rawURL, "error", err)
			continue
		}
		if b != nil && (newest == nil || b.Started.After(newest.Started)) {
			newest = b
		}
	}
	return newest
}

// compareWithBackup compares what the directories have with a backup, which may be nil. Within one cluster the raft log
// decides which is newer, and else the revision.
func compareWithBackup(plan *salvage.Plan, result *salvage.Result, b *snapshot.Backup) *comparedBackup {
	if b == nil {
		return nil
	}
	best, revision := plan.Members[0], int64(0)
	for _, m := range plan.Members {
		revision = max(revision, m.Revision)
	}
	if result != nil {
		revision = result.Report.CurrentRevision()
	}
	newer := b.Revision > revision
	if b.Cluster.ID == fmt.Sprintf("%x", best.Cluster) {
		newer = salvage.Position{Term: b.RaftTerm, Index: b.RaftIndex}.Compare(best.Last) > 0
	}
	behind := revision - b.Revision
	if newer {
		behind = -behind
	}
	return &comparedBackup{
		ID: b.ID, Started: b.Started, Revision: b.Revision, Newer: newer, Behind: max(0, behind),
		apart: best.Written.Sub(b.Started).Abs().Round(time.Second), atLeast: result == nil,
	}
}

func (b *comparedBackup) print(w io.Writer) {
	if b == nil {
		return
	}
	by := fmt.Sprintf("%s and %s", english.Plural(int(b.Behind), "revision", ""), b.apart)
	switch {
	case b.Newer:
		console.Printf(w, "\n%s: it is ahead by %s. Restore it instead\n", console.Paint(w, console.Red, "Backup "+b.ID+" is newer"), by)
	case b.atLeast:
		console.Printf(w, "\nNewer than the newest backup, %s, by %s; the log may have more revisions\n", b.ID, by)
	default:
		console.Printf(w, "\nNewer than the newest backup, %s, by %s\n", b.ID, by)
	}
}

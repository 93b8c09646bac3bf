package daemoncmd

import (
	"io"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/duration"
	"github.com/etcdha/etcdha/status"
)

// lineageJSON describes the space that an earlier series of backups (lineage) takes in a store. Each restore starts a new
// series.
type lineageJSON struct {
	Store   string    `json:"store"`
	Lineage string    `json:"lineage"`
	Backups int       `json:"backups"`
	Bytes   int64     `json:"backupBytes"`
	Changes *int64    `json:"changeBytes"` // null if unknown
	Newest  time.Time `json:"newest"`
}

func earlierLineages(c status.Cluster) []lineageJSON {
	all := []lineageJSON{}
	for _, s := range c.Stores {
		for _, l := range s.Earlier {
			all = append(all, lineageJSON{s.Name, l.Name, l.Backups, l.Bytes, l.Changes, l.Newest})
		}
	}
	return all
}

// forgottenAfter is the age from which an earlier lineage only takes space. The configuration of init keeps no ordinary backup
// for longer.
const forgottenAfter = 8 * 7 * duration.Day

// forgottenLineages returns the earlier lineages that are old, and that no rule will ever delete.
func forgottenLineages(c status.Cluster, now time.Time) (forgotten []status.Lineage) {
	for _, s := range c.Stores {
		for _, l := range s.Earlier {
			if !l.Expires && now.Sub(l.Newest) > forgottenAfter {
				forgotten = append(forgotten, l)
			}
		}
	}
	return forgotten
}

// printLineages prints the total size of the forgotten lineages in all stores, and how to delete them. The JSON output lists
// all earlier lineages.
func printLineages(w io.Writer, forgotten []status.Lineage) {
	if len(forgotten) == 0 {
		return
	}

	backups := 0
	bytes := int64(0)
	bound := ""
	for _, l := range forgotten {
		backups += l.Backups
		bytes += l.Bytes
		if l.Changes == nil {
			bound = "at least "
		} else {
			bytes += *l.Changes
		}
	}

	console.Printf(w, "  note     no rule deletes %s (%s%s) from before a restore or a rebuild\n",
		english.Plural(backups, "backup", ""), bound, humanize.IBytes(uint64(bytes)))
	console.Printf(w, "           to let such backups expire, set keep.lineages to 8w: docs/retention.md#earlier-lineages\n")
}

package daemoncmd

import (
	"io"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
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

// printLineages prints one line with the total size of the earlier series of backups (lineages) in all stores. Each restore
// starts a new series. The JSON output has the details.
func printLineages(w io.Writer, earlier []lineageJSON) {
	if len(earlier) == 0 {
		return
	}

	names := make(map[string]bool)
	backups := 0
	bytes := int64(0)
	bound := ""
	for _, l := range earlier {
		names[l.Lineage] = true
		backups = backups + l.Backups
		bytes = bytes + l.Bytes
		if l.Changes == nil {
			bound = "at least "
		} else {
			bytes += *l.Changes
		}
	}

	console.Printf(w, "  note     %s: %s, %s%s; keep.lineages lets them expire\n",
		english.Plural(len(names), "earlier lineage", ""), english.Plural(backups, "backup", ""), bound, humanize.IBytes(uint64(bytes)))
}

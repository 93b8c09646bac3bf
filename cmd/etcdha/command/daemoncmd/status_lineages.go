package daemoncmd

import (
	"io"
	"time"

	"github.com/dustin/go-humanize"

	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/cronjobs/status"
	"github.com/etcdha/etcdha/internal/text"
)

// lineageJSON is the space that an earlier lineage takes in a store.
type lineageJSON struct {
	Store   string    `json:"store"`
	Lineage string    `json:"lineage"`
	Backups int       `json:"backups"`
	Bytes   int64     `json:"backupBytes"`
	Changes *int64    `json:"changeBytes"` // null: not known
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

func printLineages(w io.Writer, earlier []lineageJSON) {
	for _, l := range earlier {
		changes := ""
		if l.Changes == nil {
			changes = "; its change log cannot be listed"
		} else if *l.Changes > 0 {
			changes = ", and " + humanize.IBytes(uint64(*l.Changes)) + " for its change log"
		}
		console.Printf(w, "  note     in %s, the earlier lineage %s uses %s for %s (newest: %s)%s\n", l.Store, l.Lineage,
			humanize.IBytes(uint64(l.Bytes)), text.Count(l.Backups, "backup"), l.Newest.UTC().Format(time.DateOnly), changes)
	}
	if len(earlier) > 0 {
		console.Printf(w,
			"           a lineage is a series of backups from one unbroken history of the cluster; each restore starts a new one\n"+
				"           to let earlier lineages expire, set keep.lineages to how long they should be kept\n"+
				"           if keep.lineages is already set, etcdha snapshot prune shows why a lineage is kept\n")
	}
}

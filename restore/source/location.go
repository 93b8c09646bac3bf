package source

import (
	"path"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/snapshot"
)

// A Location is a path, split according to the layout of a store. See docs/store-format.md.
type Location struct {
	Store            string // the absolute path of the store, in its bucket or file system
	Cluster, Lineage string
	ID               string // the backup's ID, or "" if the path is not inside a backup
}

// Locate splits the path of a lineage's directory, or of anything below that directory. It parses the path, and does not
// access a store.
func Locate(name string) (Location, bool) {
	parts := strings.Split(strings.Trim(name, "/"), "/")

	for i, part := range slices.Backward(parts) {
		if i == 0 || !snapshot.IsLineage(part) {
			continue
		}

		l := Location{Store: "/" + path.Join(parts[:i-1]...), Cluster: parts[i-1], Lineage: part}
		for _, below := range parts[i+1:] {
			if _, isID := (snapshot.Listing{ID: below}).Began(); isID {
				l.ID = below
				break
			}
		}
		return l, true
	}
	return Location{}, false
}

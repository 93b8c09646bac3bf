package source

import (
	"path"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/snapshot"
)

// A Location says where a path lies in the layout of a store; see docs/store-format.md.
type Location struct {
	Store            string // the absolute path of the store, in its bucket or file system
	Cluster, Lineage string
	ID               string // of a backup; "" if the path does not lead into one
}

// Locate splits a path that leads to the directory of a lineage, or into it. It judges only the names in the path.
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

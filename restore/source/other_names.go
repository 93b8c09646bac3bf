package source

import (
	"context"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/snapshot"
)

// OtherName is a second name under which a store has backups of a cluster, as when a configuration has begun to apply to a cron line.
type OtherName struct {
	Name   string
	Newest *snapshot.Backup // trusted
	// HasMoved is false if Newest is a single extra backup, or if both names are in use. After a day, it is always true.
	HasMoved bool
}

// FindOtherName returns a name that continues the history of b with newer backups, or nil. It lists the whole store.
func FindOtherName(ctx context.Context, catalog *snapshot.Catalog, b *snapshot.Backup) (*OtherName, error) {
	names, listErr := catalog.Clusters(ctx)
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return name == catalog.Cluster }) {
		other := *catalog
		other.Cluster, other.Lineage = name, ""
		heir, err := findHeir(ctx, &other, b)
		if err != nil {
			return nil, err
		}
		if heir == nil {
			continue
		}
		found, err := other.Find(ctx, snapshot.Search{Ref: snapshot.Latest, AnyLineage: true}) // the cluster may have been restored since
		if err != nil {
			return nil, err
		}
		own, err := catalog.Index(ctx)
		since := slices.DeleteFunc(own, func(l snapshot.Listing) bool {
			began, _ := l.Began()
			return heir.Origin != nil && began.Before(heir.Origin.Since)
		})
		tookOver := found.Backup.ID != heir.ID && len(since) < 2
		return &OtherName{name, found.Backup, tookOver || found.Backup.Started.Sub(b.Started) > maxSkipped}, err
	}
	return nil, listErr
}

// findHeir returns a newer backup in a catalog that follows b, or nil. It reads the first candidate of each lineage.
func findHeir(ctx context.Context, catalog *snapshot.Catalog, b *snapshot.Backup) (*snapshot.Backup, error) {
	listed, err := catalog.Index(ctx)
	listed = slices.DeleteFunc(listed, func(l snapshot.Listing) bool {
		return l.ID <= b.ID || !strings.HasPrefix(l.Lineage, b.Cluster.ID+"-")
	})
	for _, l := range slices.CompactFunc(listed, func(a, b snapshot.Listing) bool { return a.Lineage == b.Lineage }) {
		if heir, err := catalog.Read(ctx, l); err != nil || heir.Follows(b.Manifest) {
			return heir, err
		}
	}
	return nil, err
}

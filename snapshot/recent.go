package snapshot

import (
	"context"
	"slices"
)

// recentCount is how many backups of each lineage a catalog with [Catalog.ListsRecent] holds. It is far more than a save looks at,
// and takes about a MiB.
const recentCount = 1000

// lineageEntries returns the entries below one of the prefixes of [Catalog.backupPrefixes].
func (c *Catalog) lineageEntries(ctx context.Context, prefix string) ([]*entry, error) {
	if !c.ListsRecent {
		return c.entries(ctx, prefix)
	}

	var older, recent []*entry
	isWhole := true
	for e, err := range c.scanEntries(ctx, prefix) {
		if err != nil {
			return nil, err
		}

		recent = append(recent, e)
		if len(recent) <= recentCount {
			continue
		}

		// The first backup shows when a lineage began, and a runbook names the last rehearsed one.
		oldest := recent[0]
		recent = recent[1:]
		isFirst := len(older) == 0 || older[len(older)-1].lineage() != oldest.lineage()
		if isFirst || oldest.isRehearsed() || oldest.lineage() != e.lineage() {
			older = append(older, oldest)
		} else {
			isWhole = false
		}
	}

	if !isWhole && !c.hasTrusted(ctx, recent) {
		return c.entries(ctx, prefix)
	}
	return append(older, recent...), nil
}

func (e *entry) isRehearsed() bool {
	return slices.ContainsFunc(e.keysIn(reportsDir), func(key string) bool { return isOfKind(key, []string{ReportRehearsal}) })
}

// hasTrusted reports whether the entries include a trusted backup that is not dated in the future. If they do not, a new backup
// has to be compared with an older one.
func (c *Catalog) hasTrusted(ctx context.Context, recent []*entry) bool {
	listed := slices.DeleteFunc(listingsOf(recent), func(l Listing) bool { return c.IsFuture(l.began()) })
	found, err := c.newest(ctx, listed, searchFilter{})
	return err == nil && found.Backup != nil
}

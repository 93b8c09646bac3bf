package snapshot

import (
	"context"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
)

// retireSuffix is the name suffix of a record that marks a backup as the last of its lineage. The record is stored with
// the holds.
const retireSuffix = "-retire.json"

func (l *lineageSummary) isRetired() bool {
	return slices.ContainsFunc(l.head.holds, func(key string) bool { return strings.HasSuffix(key, retireSuffix) })
}

// RetireOthers declares that the cluster name now belongs only to the cluster of b, because the other clusters with this name
// are gone or renamed. It marks their lineages as retired, and returns these lineages. Their backups are kept. A retired
// lineage becomes active again if it receives a new backup.
func (c *Catalog) RetireOthers(ctx context.Context, b *Backup, h Hold, random io.Reader) (retired []string, _ error) {
	others, err := c.competitors(ctx, b.Cluster.Lineage)
	if err != nil {
		return nil, err
	}

	for _, l := range others {
		suffix, err := randomHex(random, 2)
		if err != nil {
			return retired, err
		}
		h.Name = path.Join(holdsDir, fmt.Sprint(h.Time.UTC().Format(timeFormat), "-", suffix, retireSuffix))
		if err := c.putHold(ctx, l.head, h); err != nil {
			return retired, err
		}
		retired = append(retired, l.name)
	}

	return retired, nil
}

// competitors returns the unretired lineages that belong to other clusters, according to the store or the live cluster.
func (c *Catalog) competitors(ctx context.Context, lineage string) ([]*lineageSummary, error) {
	w, err := c.searchByMember(ctx, nil, nil)
	own := findLineage(w.all, lineage)
	if own == nil || len(w.all) == 1 {
		return nil, err
	}

	if err := c.addLogs(ctx, w.all, nil); err != nil {
		return nil, err
	}
	live, err := c.WhoseLive(ctx, nil)
	if err != nil {
		return nil, err
	}

	return slices.DeleteFunc(w.all, func(l *lineageSummary) bool {
		isSeenLive := live.Lineage == lineage && live.IsOther(l.name)
		competes := isSeenLive || l.isRival(own) || l.isUnrelated(own)
		return !competes || l.isRetired()
	}), nil
}

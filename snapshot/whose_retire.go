package snapshot

import (
	"context"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
)

// retireSuffix ends the name of the record that a lineage has ended with this backup. It is stored like [acceptSuffix].
const retireSuffix = "-retire.json"

func (l *line) isRetired() bool {
	return slices.ContainsFunc(l.head.holds, func(key string) bool { return strings.HasSuffix(key, retireSuffix) })
}

// RetireOthers records that the other clusters with this name are gone or renamed, so that the name means the cluster of b. It returns
// their lineages. Their backups stay, and a new backup brings its lineage back.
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

// competitors returns the lineages that the store or the live cluster shows to be of other clusters, unless they are retired.
func (c *Catalog) competitors(ctx context.Context, lineage string) ([]*line, error) {
	w, err := c.whose(ctx, nil, nil)
	own := lineNamed(w.all, lineage)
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
	return slices.DeleteFunc(w.all, func(l *line) bool {
		isSeenLive := live.Lineage == lineage && live.IsOther(l.name)
		competes := isSeenLive || l.isRival(own) || l.isUnrelated(own)
		return !competes || l.isRetired()
	}), nil
}

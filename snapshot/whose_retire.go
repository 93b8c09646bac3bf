package snapshot

import (
	"context"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"
)

// This file has rule 5 of whose.go: when another cluster no longer competes for the name.

// abandonedAfter is the silence after which another cluster is taken to be gone. A weekly backup keeps it alive.
const abandonedAfter = 8 * 24 * time.Hour

// retireSuffix ends the name of the record that a lineage has ended with this backup. It is stored like [acceptSuffix].
const retireSuffix = "-retire.json"

func (l *line) isRetired() bool {
	return slices.ContainsFunc(l.head.holds, func(key string) bool { return strings.HasSuffix(key, retireSuffix) })
}

// hasEnded reports whether l no longer competes with another lineage. Silence does not end the elder of two rivals: it may be
// production, which is down while its copy goes on.
func (l *line) hasEnded(beside *line) bool {
	isElder := l.since.Before(beside.since) && l.isRival(beside)
	return l.isRetired() || !isElder && beside.last.Sub(l.last) > abandonedAfter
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
	w := &ownerSearch{Catalog: *c}
	err := w.decide(ctx)
	own := lineNamed(w.all, lineage)
	if own == nil || len(w.all) == 1 {
		return nil, err
	}
	for _, l := range w.all {
		if err := c.addLog(ctx, l); err != nil {
			return nil, err
		}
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

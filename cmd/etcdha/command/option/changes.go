package option

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/restore/replay"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
)

// History returns the backups and the log of the lineage that is meant, or nil if the cluster has no log.
func (o *Source) History(ctx context.Context, c *cmdline.Call, catalog *snapshot.Catalog) (*replay.History, error) {
	h, err := replay.Load(ctx, catalog, o.Live(c))
	several, ok := errors.AsType[*snapshot.LineagesError](err)
	if ok && o.Standby != nil && o.Standby.Lineage == several.Newest[len(several.Newest)-1].Cluster.Lineage {
		catalog.Lineage = o.Standby.Lineage
		h, err = replay.Load(ctx, catalog, nil)
	}
	if h != nil {
		catalog.Lineage = h.Lineage() // the live cluster is not asked again
	}
	return h, err
}

// openNow opens the newest backup with all changes after it.
func (o *Source) openNow(ctx context.Context, c *cmdline.Call, catalog *snapshot.Catalog) (*source.Source, error) {
	h, err := o.History(ctx, c, catalog)
	var m *replay.Moment
	if h != nil {
		m, err = h.Now()
	}
	if err != nil {
		return nil, err
	}
	if m != nil {
		return o.FromMoment(c, catalog, m), nil
	}
	src, err := o.OpenBackup(ctx, c, catalog, snapshot.Latest)
	if err == nil {
		c.Log.Warn("the store has no changes after the newest backup: now is the same as latest", "id", src.Name)
	}
	return src, err
}

// FromMoment returns the source that replays the log up to a moment.
func (o *Source) FromMoment(c *cmdline.Call, catalog *snapshot.Catalog, m *replay.Moment) *source.Source {
	if !m.Uncaptured.IsZero() {
		c.Log.Warn("nothing was captured at that time, and the cluster may have been further: choose a later revision with --rev", "revision", m.Revision, "until", InUTC(m.Uncaptured))
	}
	m.Standby, m.Lenient, m.Progress = o.Standby, o.Lenient, c.Progress("changes")
	return source.FromMoment(catalog, m, cmdline.Now)
}

// inLog returns the moment in the log of a history, or nil if that does not have it. h may be nil.
func (o *Moment) inLog(ctx context.Context, h *replay.History) (*replay.Moment, error) {
	switch {
	case h == nil:
		return nil, nil
	case o.at != "":
		return h.AtTime(ctx, o.time)
	}
	return h.At(o.Revision), nil
}

// continued returns a backup with the changes up to the moment, if that is after it and in the log. Otherwise it returns src.
func (o *Moment) continued(ctx context.Context, c *cmdline.Call, from *Source, src *source.Source) (*source.Source, error) {
	b := src.Backup
	if b == nil || b.Kind != snapshot.KindOrdinary || o.at == "" && o.Revision < b.Period().Last || o.at != "" && o.time.Before(b.Started) {
		return src, nil
	}
	h, err := replay.Of(ctx, src.Catalog, b)
	if err != nil {
		return nil, err
	}
	m, err := o.inLog(ctx, h)
	switch {
	case err != nil:
		return nil, err
	case m != nil:
		return from.FromMoment(c, src.Catalog, m), nil
	}
	return src, h.Lost(o.Revision)
}

// WarnOfLaterChanges warns that a restore of a backup leaves out changes that the store has.
func WarnOfLaterChanges(ctx context.Context, c *cmdline.Call, src *source.Source) {
	if !src.IsBackup() || src.Backup.Kind != snapshot.KindOrdinary {
		return
	}
	h, err := replay.Of(ctx, src.Catalog, src.Backup)
	if err != nil {
		return // the backup does not depend on the log
	}
	for _, p := range h.Periods() {
		if p.Last > p.First {
			c.Log.Warn("the store has changes after this backup, which are not restored", "revisions", p.Last-p.First, "until", p.Until.UTC().Format(time.RFC3339),
				"hint", fmt.Sprintf("to restore them too, type now in place of the backup, or add --rev %d", p.Last))
		}
	}
}

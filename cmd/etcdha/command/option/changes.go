package option

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/fail"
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
		WarnOfFork(c, h)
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

// WarnOfFork warns that the cluster has left a history.
func WarnOfFork(c *cmdline.Call, h *replay.History) {
	fork := h.Fork()
	if fork == nil {
		return
	}
	attributes := []any{"until", InUTC(h.Complete()), "newer", fork.ID}
	if !fork.Trusted() {
		attributes = append(attributes, "suspicious", fork.Suspicious)
	}
	c.Log.Warn("now is NOT the newest state: the cluster was restored or created again, and went on in another lineage",
		append(attributes, "hint", "for that state, add --cluster "+fork.Cluster.Name+"/"+fork.Cluster.Lineage)...)
}

// chooseLineage restricts catalog to the lineage that contains the moment.
// If several contain it, the live cluster, if any, is used to select one.
func (o *Moment) chooseLineage(ctx context.Context, c *cmdline.Call, from *Source, catalog *snapshot.Catalog) error {
	having, err := o.lineagesWith(ctx, catalog)
	if len(having) == 0 {
		return err
	}
	trusted := slices.DeleteFunc(slices.Clone(having), func(h *replay.History) bool { return !h.Trusted() })
	if len(trusted) > 1 {
		line, _, _ := catalog.Line(ctx, from.Live(c)) // without an answer, the user chooses
		trusted = slices.DeleteFunc(trusted, func(h *replay.History) bool { return len(line) == 0 || h.Lineage() != line[0].Cluster.Lineage })
	}
	var flags []string
	for _, h := range slices.Backward(having) {
		flags = append(flags, "--cluster "+catalog.Cluster+"/"+h.Lineage())
	}
	choose := "choose one, the newest first: " + strings.Join(flags, ", ")
	switch {
	case len(trusted) == 0 && len(having) == 1:
		return fail.WithHint(fail.Usagef("only a suspicious lineage has that moment"), "to use it all the same, add %s", flags[0])
	case len(trusted) == 0:
		return fail.WithHint(fail.Usagef("several lineages have that moment"), "%s", choose)
	case len(having) > 1:
		c.Log.Warn("several lineages have that moment", "using", trusted[0].Lineage(), "hint", choose)
	default:
		c.Log.Info("using the lineage that has that moment", "lineage", trusted[0].Lineage())
	}
	catalog.Lineage = trusted[0].Lineage()
	return nil
}

// lineagesWith returns the lineages that have the moment, or none if the catalog has only one.
func (o *Moment) lineagesWith(ctx context.Context, catalog *snapshot.Catalog) ([]*replay.History, error) {
	listed, err := catalog.Index(ctx)
	if !slices.ContainsFunc(listed, func(l snapshot.Listing) bool { return l.Lineage != listed[0].Lineage }) {
		return nil, err
	}
	backups, _, err := catalog.List(ctx)
	if err != nil {
		return nil, err
	}
	lineages, err := replay.Lineages(ctx, catalog, backups)
	return slices.DeleteFunc(lineages, func(h *replay.History) bool { return !slices.ContainsFunc(h.Restorable(), o.isIn) }), err
}

func (o *Moment) isIn(p snapshot.Period) bool {
	if o.at != "" {
		return !o.time.Before(p.Since) && !o.time.After(p.Until)
	}
	return p.First <= o.Revision && o.Revision <= p.Last
}

// FromMoment returns the source that replays the log up to a moment.
func (o *Source) FromMoment(c *cmdline.Call, catalog *snapshot.Catalog, m *replay.Moment) *source.Source {
	if !m.Uncaptured.IsZero() {
		c.Log.Warn("nothing was captured at that time, and the cluster may have been further: choose a later revision with --rev", "revision", m.Revision, "until", InUTC(m.Uncaptured))
	}
	if len(m.Others) > 0 {
		c.Log.Warn("the clock of the capture was set back, and showed that time more than once: --rev chooses another revision", "revision", m.Revision, "others", m.Others)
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
				"hint", fmt.Sprintf("to restore them too, give now in place of the backup, or add --rev %d", p.Last))
		}
	}
}

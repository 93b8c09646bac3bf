package source

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/restore/replay"
	"github.com/etcdha/etcdha/snapshot"
)

// ErrNoMoment means that a store has a change log, but neither the log nor a backup contains the requested revision or
// time.
var ErrNoMoment = errors.New("moment not found")

// HasMoment reports whether Revision or Time is set.
func (q Query) HasMoment() bool { return q.Revision > 0 || !q.Time.IsZero() }

// isInPeriod reports whether the requested revision or time lies within the period.
func (q Query) isInPeriod(p snapshot.Period) bool {
	if q.Revision > 0 {
		return p.First <= q.Revision && q.Revision <= p.Last
	}
	return !q.Time.Before(p.Since) && !q.Time.After(p.Until)
}

// isReachedBy reports whether a store's candidate is known to contain the requested revision or time. If the result is
// false, the candidate may still contain that moment, but only the backup's db can show this.
func (q Query) isReachedBy(a *candidate) bool {
	return a.Moment != nil || q.isInPeriod(a.Backup.Period())
}

// findMoment looks for the requested revision or time in the change log first, and then in the history of the backups.
func (a *candidate) findMoment(ctx context.Context, q Query) (err error) {
	if err := a.chooseLineage(ctx, q); err != nil {
		return err
	}
	if err := a.loadHistory(ctx, q); err != nil {
		return err
	}

	if err := a.findInLog(ctx, q); err != nil || a.Moment != nil {
		return err
	}

	var b *snapshot.Backup
	if q.Revision > 0 {
		b, err = a.Catalog.ResolveRevision(ctx, q.Revision, q.Live)
	} else {
		b, err = a.Catalog.ResolveTime(ctx, q.Time, q.Live)
	}
	if errors.Is(err, fail.ErrUsage) && a.History != nil {
		return cmp.Or(a.History.Lost(q.Revision), fail.As(ErrNoMoment, err))
	}
	if err == nil {
		a.useBackup(b)
	}
	return err
}

// findInLog selects the requested revision or time if the change log contains it. Otherwise the candidate stays unchanged.
func (a *candidate) findInLog(ctx context.Context, q Query) (err error) {
	var m *replay.Moment
	switch {
	case a.History == nil:
	case q.Revision > 0:
		m = a.History.At(q.Revision)
	default:
		m, err = a.History.AtTime(ctx, q.Time)
	}

	if m != nil {
		a.useMoment(m)
	}
	return err
}

// continueTo adds the captured changes up to the requested revision or time. It does nothing if that moment is earlier than
// the selected backup.
func (a *candidate) continueTo(ctx context.Context, q Query) (err error) {
	isBefore := q.Time.Before(a.Backup.Started)
	if q.Revision > 0 {
		isBefore = q.Revision < a.Revision
	}
	if isBefore || a.Backup.Kind != snapshot.KindOrdinary {
		return nil
	}

	a.History, err = replay.Of(ctx, a.Catalog, a.Backup)
	if err != nil {
		return err
	}
	if err := a.findInLog(ctx, q); err != nil || a.Moment != nil {
		return err
	}
	return a.History.Lost(q.Revision)
}

// errAmbiguousLineage means that several lineages in a store contain the requested moment, so the user must choose a lineage.
var errAmbiguousLineage = errors.New("no lineage chosen")

// chooseLineage restricts the catalog to the lineage that contains the requested moment. If several trusted lineages
// contain the moment, the lineage of the live cluster is used.
func (a *candidate) chooseLineage(ctx context.Context, q Query) error {
	lineages, err := q.lineagesWith(ctx, a.Catalog)
	if len(lineages) == 0 {
		return err
	}

	trusted := slices.DeleteFunc(slices.Clone(lineages), func(h *replay.History) bool { return !h.Trusted() })
	if len(trusted) > 1 {
		live := a.liveLineage(ctx, q)
		trusted = slices.DeleteFunc(trusted, func(h *replay.History) bool { return h.Lineage() != live })
	}

	for _, h := range slices.Backward(lineages) {
		a.Lineages = append(a.Lineages, h.Lineage())
	}

	switch {
	case len(trusted) > 0:
		a.Catalog.Lineage = trusted[0].Lineage()
		return nil
	case len(lineages) == 1:
		return fail.WithHint(fail.Usagef(
			"only one lineage (history of the cluster) includes that moment, and it is marked suspicious because its backups may be missing data"),
			"to use it anyway, add %s", a.LineageFlags())
	}

	err = fail.As(errAmbiguousLineage, fail.Usagef("that moment exists in several lineages (separate histories of the cluster)"))
	return fail.WithHint(err, "choose one (listed newest first): %s", a.LineageFlags())
}

// liveLineage returns the lineage of the live cluster. It returns "" if the cluster does not answer, or continues no
// lineage.
func (a *candidate) liveLineage(ctx context.Context, q Query) string {
	if q.Live == nil || q.Live(ctx) == nil {
		return ""
	}

	previous, _ := a.Catalog.Continued(ctx, q.Live(ctx))
	line, _, _ := a.Catalog.Line(ctx, q.Live)
	if previous == nil || len(line) == 0 { // line is empty if the store has failed between the two calls
		return ""
	}
	return line[0].Cluster.Lineage
}

// LineageFlags returns a comma-separated list with one --cluster flag for each entry of c.Lineages.
func (c *Choice) LineageFlags() string {
	flag := "--cluster " + c.Catalog.Cluster + "/"
	return flag + strings.Join(c.Lineages, ", "+flag)
}

// lineagesWith returns the lineages that contain the requested moment. It returns nil if the catalog has only one lineage.
func (q Query) lineagesWith(ctx context.Context, catalog *snapshot.Catalog) ([]*replay.History, error) {
	listed, err := catalog.Index(ctx)
	if !slices.ContainsFunc(listed, func(l snapshot.Listing) bool { return l.Lineage != listed[0].Lineage }) {
		return nil, err
	}

	backups, _, err := catalog.List(ctx)
	if err != nil {
		return nil, err
	}
	lineages, err := replay.Lineages(ctx, catalog, backups)
	return slices.DeleteFunc(lineages, func(h *replay.History) bool { return !slices.ContainsFunc(h.Restorable(), q.isInPeriod) }), err
}

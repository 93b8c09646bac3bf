package source

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/etcdha/etcdha/restore/replay"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage/seal"
)

// An answer is what one store has for a query.
type answer struct {
	Choice
	found snapshot.Found
	err   error // why it has nothing

	// These are read only to compare several stores.
	listed []snapshot.Listing
	opens  bool  // with the identities
	broken error // why the data of Backup cannot be read, whatever the key
}

func (a *answer) readToCompare(ctx context.Context, q Query) (err error) {
	if a.listed, err = a.Catalog.Index(ctx); err != nil {
		return err
	}
	if err := a.read(ctx, q); err != nil {
		return err
	}
	a.opens, err = a.Catalog.Decrypts(ctx, a.Backup)
	if err != nil && !errors.Is(err, seal.ErrNoIdentity) { // if no copy is better, the restore reports it
		a.broken = fmt.Errorf("the data of backup %s cannot be read: %w", a.Backup.ID, err)
	}
	return nil
}

func (a *answer) read(ctx context.Context, q Query) error {
	switch {
	case q.Ref == Now && q.HasMoment():
		return a.findMoment(ctx, q)
	case q.Ref == Now:
		return a.findNow(ctx, q)
	}
	if err := a.findBackup(ctx, q, q.Ref); err != nil || !q.HasMoment() {
		return err
	}
	return a.continueTo(ctx, q)
}

func (a *answer) findBackup(ctx context.Context, q Query, ref string) (err error) {
	search := snapshot.Search{Ref: ref, Live: q.Live, AnyLineage: q.AnyLineage}
	if q.Skip != nil {
		search.Skip = func(l snapshot.Listing) bool { return q.Skip(a.Store, l) }
	}
	a.found, err = a.Catalog.Find(ctx, search)
	if q.isSettledByStandby(err) {
		a.Catalog.Lineage = q.Standby
		a.found, err = a.Catalog.Find(ctx, search)
	}
	if err == nil {
		a.useBackup(a.found.Backup)
	}
	return err
}

// findNow finds the newest backup with all changes after it.
func (a *answer) findNow(ctx context.Context, q Query) error {
	if !q.Unattended {
		if err := a.loadHistory(ctx, q); err != nil {
			return err
		}
	}
	err := a.findBackup(ctx, q, cmp.Or(q.base, snapshot.Latest))
	if err == nil && q.Unattended {
		a.History, a.Unread = replay.Of(ctx, a.Catalog, a.Backup)
	}
	if a.History == nil {
		return err
	}
	_, a.Damage = a.History.Now()
	m, until := a.History.End()
	if m == nil && err != nil {
		return cmp.Or(a.Damage, err)
	}
	if m != nil { // the log also continues a suspicious backup
		a.useMoment(m)
		a.extendTo(until)
	}
	return nil
}

// loadHistory reads the log, if there is one, and then restricts the catalog to its lineage.
func (a *answer) loadHistory(ctx context.Context, q Query) (err error) {
	a.History, err = replay.Load(ctx, a.Catalog, q.Live)
	if q.isSettledByStandby(err) {
		a.Catalog.Lineage = q.Standby
		a.History, err = replay.Load(ctx, a.Catalog, nil)
	}
	if a.History != nil {
		a.Catalog.Lineage = a.History.Lineage()
	}
	return err
}

// isSettledByStandby reports whether err asks for a choice among lineages, of which the standby follows one.
func (q Query) isSettledByStandby(err error) bool {
	several, ok := errors.AsType[*snapshot.LineagesError](err)
	return ok && slices.ContainsFunc(several.Newest, func(b *snapshot.Backup) bool { return b.Cluster.Lineage == q.Standby })
}

func (a *answer) useBackup(b *snapshot.Backup) {
	a.Backup, a.Revision = b, b.Period().Last
	a.extendTo(b.Started)
}

func (a *answer) useMoment(m *replay.Moment) {
	a.useBackup(m.Backup)
	a.Moment, a.Revision = m, m.Revision
}

// extendTo moves Until forward, unless the time comes from a wrong clock.
func (a *answer) extendTo(t time.Time) {
	if t.After(a.Until) && !a.Catalog.IsFuture(t) {
		a.Until = t
	}
	if now := a.Catalog.Now; now != nil && a.Until.After(now()) {
		a.Until = now()
	}
}

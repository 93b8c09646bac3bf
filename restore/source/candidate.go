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
)

// A candidate is the result of a query in one store.
type candidate struct {
	Choice
	found snapshot.Found
	err   error // why the store has no result

	// The following fields are set only if several stores are compared.
	listed     []snapshot.Listing
	canDecrypt bool  // the configured identities decrypt Backup
	dataErr    error // why the data of Backup cannot be read with any key
}

// readToCompare runs the query, and also reads the details that are needed to compare this store with other stores.
func (a *candidate) readToCompare(ctx context.Context, q Query) (err error) {
	a.listed, err = a.Catalog.Index(ctx)
	if err != nil {
		return err
	}
	if err := a.read(ctx, q); err != nil {
		return err
	}

	// If the backup's data is unreadable, note this in the candidate instead of failing. Another store may have a readable
	// copy. If none has, the restore reports the error later.
	a.canDecrypt, err = a.Catalog.Decrypts(ctx, a.Backup)
	if err != nil { // a missing key is not an error
		a.dataErr = fmt.Errorf("the data of backup %s cannot be read: %w", a.Backup.ID, err)
	}
	return nil
}

// read runs the query in the store, and fills in the candidate.
func (a *candidate) read(ctx context.Context, q Query) error {
	switch {
	case q.Ref == Now && q.HasMoment():
		return a.findMoment(ctx, q)
	case q.Ref == Now:
		return a.findNow(ctx, q)
	}

	// Without a moment, continueTo would do nothing, but only because the zero time is before every backup.
	if err := a.findBackup(ctx, q, q.Ref); err != nil || !q.HasMoment() {
		return err
	}
	return a.continueTo(ctx, q)
}

// findBackup selects the backup that ref names. If ref is ambiguous between lineages, the standby's lineage is used.
func (a *candidate) findBackup(ctx context.Context, q Query, ref string) (err error) {
	search := snapshot.Search{Ref: ref, Live: q.Live, AnyLineage: q.AnyLineage}
	if q.Skip != nil {
		search.Skip = func(l snapshot.Listing) bool { return q.Skip(a.Store, l) }
	}

	a.found, err = a.Catalog.Find(ctx, search)
	if q.isResolvedByStandby(err) {
		a.Catalog.Lineage = q.Standby
		a.found, err = a.Catalog.Find(ctx, search)
	}

	if err == nil {
		a.useBackup(a.found.Backup)
	}
	return err
}

// findNow selects the newest backup and all changes that were captured after it.
func (a *candidate) findNow(ctx context.Context, q Query) error {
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

	// Use the end of the change log even if no backup was selected above. The log can also be replayed onto a suspicious
	// backup, which "latest" skips.
	if m != nil {
		a.useMoment(m)
		a.extendTo(until)
	}
	return nil
}

// loadHistory reads the change log, if the store has one, and then restricts the catalog to the lineage of that log.
func (a *candidate) loadHistory(ctx context.Context, q Query) (err error) {
	a.History, err = replay.Load(ctx, a.Catalog, q.Live)
	if q.isResolvedByStandby(err) {
		a.Catalog.Lineage = q.Standby
		a.History, err = replay.Load(ctx, a.Catalog, nil)
	}

	if a.History != nil {
		a.Catalog.Lineage = a.History.Lineage()
	}
	return err
}

// isResolvedByStandby reports whether err asks the user to choose among several lineages, and the standby's lineage is one
// of them.
func (q Query) isResolvedByStandby(err error) bool {
	several, ok := errors.AsType[*snapshot.LineagesError](err)
	return ok && slices.ContainsFunc(several.Newest, func(b *snapshot.Backup) bool { return b.Cluster.Lineage == q.Standby })
}

func (a *candidate) useBackup(b *snapshot.Backup) {
	a.Backup = b
	a.Revision = b.Period().Last
	a.extendTo(b.Started)
}

func (a *candidate) useMoment(m *replay.Moment) {
	a.useBackup(m.Backup)
	a.Moment = m
	a.Revision = m.Revision
}

// extendTo moves a.Until forward to t, but never past the current time. It ignores t if t is so far in the future that it
// must come from a wrong clock.
func (a *candidate) extendTo(t time.Time) {
	if t.After(a.Until) && !a.Catalog.IsFuture(t) {
		a.Until = t
	}
	if now := a.Catalog.Now; now != nil && a.Until.After(now()) {
		a.Until = now()
	}
}

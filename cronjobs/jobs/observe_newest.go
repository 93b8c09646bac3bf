package jobs

import (
	"cmp"
	"context"
	"slices"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/status"
)

// readNewest checks that a store delivers its newest backup, which is nil if the store has none. The cache cannot tell, because it
// reads each backup only once.
func (w *Worker) readNewest(ctx context.Context, s *configuredStore, newest *status.Backup, all []*cachedBackup) status.Withheld {
	var err error
	if newest != nil {
		k := all[slices.IndexFunc(all, func(k *cachedBackup) bool { return k.ID == newest.ID })]
		_, err = callOrAbandon(ctx, w.Log, 0, func() (struct{}, error) { return struct{}{}, w.checkReadable(ctx, s, k) })
	}
	if err == nil {
		s.cache.withheldSince.Store(nil)
		return status.Withheld{}
	}

	now := w.Now()
	s.cache.listings.invalidate(now) // the backup may have been deleted
	s.cache.withheldSince.CompareAndSwap(nil, &now)
	return status.Withheld{ID: newest.ID, Err: err.Error(), Hint: fail.Hint(err), Since: *cmp.Or(s.cache.withheldSince.Load(), &now)}
}

func (w *Worker) checkReadable(ctx context.Context, s *configuredStore, k *cachedBackup) error {
	v, err := w.openStore(ctx, s)
	if err != nil {
		return err
	}
	return w.catalog(v.uncached).CheckReadable(ctx, k.manifest)
}

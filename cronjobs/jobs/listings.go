package jobs

import (
	"context"
	"iter"
	"slices"
	"time"

	"github.com/etcdha/etcdha/snapshot/relist"
	"github.com/etcdha/etcdha/storage"
)

// listings caches the listings of a store, to keep list requests within the cluster's budget.
type listings struct {
	objects  relist.Cache[storage.Object]
	versions relist.Cache[[]storage.Version]
}

func newListings(perMinute int, now func() time.Time) *listings {
	return &listings{
		objects: relist.Cache[storage.Object]{
			PerMinute: perMinute, Now: now,
			Key:  func(o storage.Object) string { return o.Key },
			Same: func(a, b storage.Object) bool { return a.Size == b.Size && a.Modified.Equal(b.Modified) },
		},
		versions: relist.Cache[[]storage.Version]{
			PerMinute: perMinute, Now: now,
			Key: func(all []storage.Version) string { return all[0].Key },
			Same: func(a, b []storage.Version) bool {
				return slices.EqualFunc(a, b, func(a, b storage.Version) bool { return a.ID == b.ID && a.Current == b.Current })
			},
		},
	}
}

// invalidate discards the cached listings that began at or before the given time; see [relist.Cache.Changed].
func (l *listings) invalidate(at time.Time) {
	l.objects.Changed(at)
	l.versions.Changed(at)
}

// budgetedStore is a store that caches listings to save requests. The entries for older backups may be out of date.
type budgetedStore struct {
	*watchedStore
	listings *listings
}

// List implements [storage.Store].
func (s budgetedStore) List(ctx context.Context, prefix string) iter.Seq2[storage.Object, error] {
	return s.listings.objects.List(ctx, prefix, s.watchedStore.List)
}

// budgetedVersions caches listings of object versions, as [budgetedStore] does for objects.
type budgetedVersions struct {
	storage.Versioner
	listings *listings
}

// Versions implements [storage.Versioner].
func (s budgetedVersions) Versions(ctx context.Context, prefix, after string) iter.Seq2[[]storage.Version, error] {
	list := func(ctx context.Context, prefix string) iter.Seq2[[]storage.Version, error] {
		return s.Versioner.Versions(ctx, prefix, after)
	}
	if after != "" {
		return list(ctx, prefix)
	}
	return s.listings.versions.List(ctx, prefix, list)
}

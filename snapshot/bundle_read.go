package snapshot

import (
	"context"
	"runtime"
	"slices"
	"strings"

	"golang.org/x/sync/errgroup"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot/bundle"
	"github.com/etcdha/etcdha/storage"
)

// alwaysRead is the number of newest backups whose records never come from the bundle. It is 2 because a restore uses the newest
// backup, and falls back to the second newest.
const alwaysRead = 2

// LoadBundle takes the records of the listed backups from the store's bundle, if that saves enough requests. [Catalog.Read] and
// [Catalog.LatestReport] then need no request for them.
//
// A copy that is missing, outdated or damaged is ignored, so its original is read later. For that reason, an error is only logged.
func (c *Catalog) LoadBundle(ctx context.Context, listed []Listing) {
	unread := slices.DeleteFunc(slices.Clone(listed), func(l Listing) bool { return c.cachedManifest(l.backup.entry) != nil })
	if len(unread) < bundle.Worthwhile {
		return
	}

	err := c.loadCopies(ctx, c.withoutNewest(unread))
	if err != nil && ctx.Err() == nil && c.Log != nil {
		c.Log.Debug("cannot read the store's metadata cache; reading each metadata file separately", "store", c.Store.String(), "error", err)
	}
}

// withoutNewest removes the backups whose originals are always read.
func (c *Catalog) withoutNewest(listed []Listing) []Listing {
	slices.SortFunc(listed, func(a, b Listing) int { return strings.Compare(a.ID, b.ID) })

	end := len(listed)
	for end > 0 && c.IsFuture(listed[end-1].began()) {
		end--
	}
	return slices.Delete(listed, max(0, end-alwaysRead), end)
}

func (c *Catalog) loadCopies(ctx context.Context, listed []Listing) error {
	bundles, err := bundle.List(ctx, c.Store, c.Cluster)
	if err != nil {
		return err
	}
	copies := bundle.OpenNewest(ctx, c.Store, bundles)

	var parsing errgroup.Group
	parsing.SetLimit(runtime.GOMAXPROCS(0))
	slices.SortFunc(listed, func(a, b Listing) int { return strings.Compare(a.objects[0].Key, b.objects[0].Key) })
	for _, l := range listed {
		content := make(map[string][]byte)
		for _, o := range l.objects {
			if data := copies.Copy(o); data != nil {
				content[o.Key] = data
			}
		}

		parsing.Go(func() (err error) {
			defer fail.Catch(&err)
			c.cacheCopies(l, content)
			return nil
		})
	}

	parseErr := parsing.Wait()
	if err := copies.Close(); err != nil {
		return err
	}
	return parseErr
}

// cacheCopies caches those copies of a backup's records that pass the same checks as an original. content is indexed by object key.
func (c *Catalog) cacheCopies(l Listing, content map[string][]byte) {
	m, _, err := c.loadManifest(l.backup.prefix, func(key string) ([]byte, error) {
		if content[key] == nil {
			return nil, storage.ErrNotExist
		}
		return content[key], nil
	})
	if err != nil {
		return
	}

	b := &Backup{Manifest: m, prefix: l.backup.prefix}
	reports := make(map[string]*Report)
	for _, key := range l.backup.reports {
		if r, err := parseReport(b, key, content[key]); err == nil {
			reports[key] = r
		}
	}
	l.backup.entry.cached.Store(&cachedRecords{manifest: m, isVerified: len(c.VerifyKeys) > 0, reports: reports})
}

package option

import (
	"context"
	"errors"
	"log/slog"
	"slices"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/kinds"
)

// ChooseMember returns the member to take the snapshot from. The snapshot may be taken by copying the db file on this host.
// For that case, ChooseMember sets up a child process that ends the copy if it takes too long; see
// [snapshot.GuardConnection].
func ChooseMember(ctx context.Context, cluster *snapshot.Cluster, host *snapshot.Host, emergency bool) (_ *snapshot.Member, err error) {
	diskspace.AddDataDir(host.DataDir)
	host.Guard, err = cmdline.OwnGuard()
	if err != nil {
		return nil, err
	}
	return cluster.ChooseOnHost(ctx, host, emergency)
}

// OpenToSave opens the stores for a new backup, and returns the URLs of the available stores. The second result joins the errors
// of the unavailable stores. The caller reports that error after the save.
func OpenToSave(ctx context.Context, c *cmdline.Call, o *Store, s *snapshot.SaveOptions) (urls []string, unavailable, err error) {
	wanted := o.URLs.Value()
	if len(wanted) == 0 { // a save without a store needs no encryption or signing keys
		return nil, nil, nil
	}

	keys, err := o.NewCatalog(ctx)
	if err != nil {
		return nil, nil, err
	}
	if keys.Lineage != "" {
		return nil, nil, fail.WithHint(fail.Usagef("--cluster %q: omit the slash and what follows it. "+
			"That part selects a lineage (one history of the cluster), which snapshot save determines automatically",
			o.Cluster), "pass only the cluster name")
	}

	stores, errs := openTargets(ctx, c, o, keys.Cluster, s.File != "" || s.Out != nil)
	for i, url := range wanted {
		catalog := *keys
		catalog.Store = stores[i]
		err = errs[i]
		if errors.Is(err, storage.ErrUnavailable) {
			unavailable = errors.Join(unavailable, err)
			continue
		}
		if err != nil {
			return nil, nil, err
		}
		if slices.ContainsFunc(s.Catalogs, func(other *snapshot.Catalog) bool { return other.Store.String() == catalog.Store.String() }) {
			return nil, nil, fail.Usagef("--store %s is given twice", catalog.Store)
		}

		s.Catalogs = append(s.Catalogs, &catalog)
		urls = append(urls, url)
		if s.Seal.Recipients == nil && o.mayLackKeys {
			c.Log.Warn("this backup is NOT encrypted: the configuration file was ignored, or has no encryption keys for this cluster and store",
				"store", catalog.Store.String(),
				"hint", "give --encrypt-to; or give --config FILE, where FILE lists this store as one of the cluster's stores")
		} else if s.Seal.Recipients == nil {
			WarnUnencrypted(c.Log, url, catalog.Store)
		}
	}
	return urls, unavailable, nil
}

// openTargets opens the stores of a save concurrently. If the save has several targets, each store must also answer a
// test request in time. Otherwise, a dead store's retries would delay the other targets.
func openTargets(ctx context.Context, c *cmdline.Call, o *Store, cluster string, hasFile bool) ([]storage.Store, []error) {
	urls := o.URLs.Value()
	stores := make([]storage.Store, len(urls))
	errs := make([]error, len(urls))

	var opening fail.Group
	for i, url := range urls {
		opening.Go(func() {
			stores[i], errs[i] = o.Open(ctx, c, url, !o.CreatesNothing)
			if isAlone := len(urls) == 1 && !hasFile; errs[i] != nil || isAlone {
				return
			}
			_, errs[i] = callStore(ctx, c.Log, url, answerTimeout, func(ctx context.Context) (any, error) {
				// This request only tests whether the store answers in time. Other errors are reported later, when the
				// backup is saved.
				_, _ = changelog.Exists(ctx, stores[i], cluster)
				return nil, ctx.Err()
			})
		})
	}
	opening.Wait()
	return stores, errs
}

// WarnUnencrypted warns of unencrypted backups in a bucket.
func WarnUnencrypted(log *slog.Logger, url string, store storage.Store) {
	if !kinds.IsDirectory(url) {
		log.Warn(
			"the backup is stored unencrypted: anyone who can read the bucket can read every Secret in the cluster; encrypt with --encrypt-to",
			"store", store.String())
	}
}

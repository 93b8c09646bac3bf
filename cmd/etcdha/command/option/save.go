package option

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/diskspace"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/seal"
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
//
// A store that takes no unencrypted backup makes OpenToSave fail. With [Store.SkipsIfPlain], it is skipped with a warning, and
// counts as unavailable only if the backup has no other destination.
func OpenToSave(ctx context.Context, c *cmdline.Call, o *Store, s *snapshot.SaveOptions) (urls []string, unavailable, err error) {
	wanted := o.URLs.Value()
	if len(wanted) == 0 { // a save without a store needs no encryption or signing keys
		return nil, nil, nil
	}

	if err := CheckBuckets(c, o, s.Seal); err != nil {
		return nil, nil, err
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

	var refused []error
	catalogs, errs := openTargets(ctx, c, o, keys, s)
	for i, catalog := range catalogs {
		isGivenTwice := func(other *snapshot.Catalog) bool { return other.Store.String() == catalog.Store.String() }
		switch err := errs[i]; {
		case errors.Is(err, storage.ErrUnavailable):
			unavailable = errors.Join(unavailable, err)
		case errors.Is(err, snapshot.ErrUnencrypted) && o.SkipsIfPlain:
			refused = append(refused, err)
		case err != nil:
			return nil, nil, o.AdviseEncryption(c, err)
		case slices.ContainsFunc(s.Catalogs, isGivenTwice):
			return nil, nil, fail.Usagef("--store %s is given twice", catalog.Store)
		default:
			s.Catalogs = append(s.Catalogs, catalog)
			urls = append(urls, wanted[i])
			o.warnOfUnusedKeys(c, catalog, s.Seal)
		}
	}

	for _, catalog := range s.Catalogs {
		if maySign := len(catalog.VerifyKeys) > 0 || o.received != nil; maySign && s.SignKey == nil {
			s.SignKey = savedSignKey(ctx, c, catalog)
		}
	}

	if len(s.Catalogs) == 0 && !hasFile(s) {
		return nil, errors.Join(append(refused, unavailable)...), nil
	}
	for _, err := range refused {
		c.Log.Warn("skipping a store", "error", err, "hint", SkippedHint)
	}
	return urls, unavailable, nil
}

func hasFile(s *snapshot.SaveOptions) bool { return s.File != "" || s.Out != nil }

// warnOfUnusedKeys warns of an unencrypted backup in a directory if this host's configuration may have keys for it.
func (o *Store) warnOfUnusedKeys(c *cmdline.Call, catalog *snapshot.Catalog, sealing seal.Options) {
	if o.mayLackKeys && !sealing.IsChosen() {
		c.Log.Warn("this backup is NOT encrypted: the configuration file was ignored, or has no encryption keys for this cluster and store",
			"store", catalog.Store.String(),
			"hint", "give --encrypt-to; or give --config FILE, where FILE lists this store as one of the cluster's stores")
	}
}

// openTargets opens the stores of a save concurrently. Each catalog is a copy of keys.
func openTargets(
	ctx context.Context, c *cmdline.Call, o *Store, keys *snapshot.Catalog, s *snapshot.SaveOptions,
) ([]*snapshot.Catalog, []error) {
	urls := o.URLs.Value()
	catalogs := make([]*snapshot.Catalog, len(urls))
	errs := make([]error, len(urls))

	var opening fail.Group
	for i, url := range urls {
		catalogs[i] = new(*keys)
		opening.Go(func() { errs[i] = openTarget(ctx, c, o, url, catalogs[i], s) })
	}
	opening.Wait()
	return catalogs, errs
}

// openTarget sets the store of a catalog, and checks that it takes the backup. If the save has several targets, the store must
// also answer a test request in time. Otherwise, a dead store's retries would delay the other targets.
func openTarget(ctx context.Context, c *cmdline.Call, o *Store, url string, catalog *snapshot.Catalog, s *snapshot.SaveOptions) error {
	err := checkBucket(url, s.Seal)
	if err != nil {
		return err
	}
	catalog.Store, err = o.Open(ctx, c, url, !o.CreatesNothing)
	if err != nil {
		return err
	}

	if isAlone := len(o.URLs.Value()) == 1 && !hasFile(s); !isAlone {
		_, err = callStore(ctx, c.Log, url, answerTimeout, func(ctx context.Context) (any, error) {
			// This request only tests whether the store answers in time. Other errors are reported later, when the
			// backup is saved.
			_, _ = changelog.Exists(ctx, catalog.Store, catalog.Cluster)
			return nil, ctx.Err()
		})
		if err != nil {
			return err
		}
	}

	// An error in listing the backups is reported when the backup is saved.
	if err := catalog.CheckPlain(ctx, s.Seal); errors.Is(err, snapshot.ErrUnencrypted) {
		return fmt.Errorf("store %s: %w", catalog.Store, err)
	}
	return nil
}

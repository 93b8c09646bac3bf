package snapshotcmd

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
)

// joinBackups makes an emergency backup use the same cluster name, encryption and signing as the existing backups in each
// store.
//
// If that is impossible for a store, joinBackups drops the store. A backup under another name would make "latest" find two
// clusters, and an unencrypted backup would put plaintext Secrets next to encrypted backups.
//
// joinBackups returns the URLs of the remaining stores, and an error that says why the other stores were dropped. A mismatch is
// only a warning if the snapshot is also saved to a file and --store is not on the command line.
func (o *saveOptions) joinBackups(
	ctx context.Context, c *cmdline.Call, clusterID uint64, s *snapshot.SaveOptions, urls []string,
) (left []string, lost error) {
	var joined []*snapshot.Catalog
	for i, catalog := range s.Catalogs {
		err := o.join(ctx, c, clusterID, s, catalog)
		switch {
		case err == nil:
			joined = append(joined, catalog)
			left = append(left, urls[i])
		case errors.Is(err, fail.ErrUsage) && o.store.SkipsIfPlain:
			c.Log.Warn("the emergency backup is saved only to the file, not to this store", "store", catalog.Store.String(), "reason",
				err, "hint", fail.Hint(err))
		default:
			lost = errors.Join(lost, fmt.Errorf("store %s: %w", catalog.Store, err))
		}
	}

	s.Catalogs = joined
	if len(joined) == 0 {
		s.Files = nil
	}
	return left, lost
}

// join sets catalog.Cluster to the name under which the store has this cluster's backups. It returns an error if those backups
// are encrypted or signed, and the new backup would not be.
func (o *saveOptions) join(
	ctx context.Context, c *cmdline.Call, clusterID uint64, s *snapshot.SaveOptions, catalog *snapshot.Catalog,
) error {
	if !o.store.HasCluster(c) {
		name, err := nameIn(ctx, catalog, clusterID)
		if err != nil {
			return err
		}
		catalog.Cluster = name
	}

	if err := catalog.CheckPlain(ctx, s.Seal); err != nil {
		return o.store.AdviseEncryption(c, err)
	}

	listed, err := catalog.Index(ctx)
	if s.SignKey == nil && catalog.IsNewestSigned(listed) {
		return fail.WithHint(fail.Usagef("existing backups of cluster %s are signed, but this one would not be", catalog.Cluster),
			"sign it with --sign-key")
	}
	return err
}

// nameIn returns the cluster name under which a store keeps the backups of the cluster with the given ID. It returns
// catalog.Cluster if that name has such backups, or if the store is empty. Otherwise, exactly one other name must have them.
func nameIn(ctx context.Context, catalog *snapshot.Catalog, clusterID uint64) (string, error) {
	if has, err := hasCluster(ctx, catalog, catalog.Cluster, clusterID); has || err != nil {
		return catalog.Cluster, err
	}

	all, err := catalog.Clusters(ctx)
	if err != nil {
		return "", fail.WithHint(err, "add --cluster NAME with the cluster's name in the store")
	}

	var names []string
	for _, name := range all {
		has, err := hasCluster(ctx, catalog, name, clusterID)
		if err != nil {
			return "", err
		}
		if has {
			names = append(names, name)
		}
	}

	switch {
	case len(all) == 0:
		return catalog.Cluster, nil
	case len(names) == 1:
		return names[0], nil
	}
	return "", fail.WithHint(fail.Usagef("cannot determine the name of this cluster in the store"),
		"the store holds backups of: %s; select one with --cluster NAME", strings.Join(all, ", "))
}

// hasCluster reports whether the backups stored under the given cluster name include any with the given cluster ID.
func hasCluster(ctx context.Context, catalog *snapshot.Catalog, name string, clusterID uint64) (bool, error) {
	named := *catalog
	named.Cluster = name
	listed, err := named.Index(ctx)
	isOfCluster := func(l snapshot.Listing) bool { return strings.HasPrefix(l.Lineage, fmt.Sprintf("%x-", clusterID)) }
	return slices.ContainsFunc(listed, isOfCluster), err
}

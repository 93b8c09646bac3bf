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

// joinBackups makes an emergency backup use the same cluster name and protection as the existing backups in each store.
//
// It drops a store where that is impossible. Saving there would make "latest" find two clusters, or put plaintext Secrets
// next to encrypted backups.
//
// It returns the URLs of the remaining stores, and an error that says why the others were dropped. If the snapshot also
// goes to a file and --store was not typed, a store that does not match causes only a warning.
func (o *saveOptions) joinBackups(ctx context.Context, c *cmdline.Call, clusterID uint64, s *snapshot.SaveOptions, urls []string) (left []string, lost error) {
	var joined []*snapshot.Catalog
	for i, catalog := range s.Catalogs {
		err := o.join(ctx, c, clusterID, s, catalog)
		switch {
		case err == nil:
			joined = append(joined, catalog)
			left = append(left, urls[i])
		case errors.Is(err, fail.ErrUsage) && (s.File != "" || s.Out != nil) && !o.store.IsTyped(c):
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

// join sets the name of the cluster in a catalog, and returns an error if the new backup would not be protected like the others.
func (o *saveOptions) join(ctx context.Context, c *cmdline.Call, clusterID uint64, s *snapshot.SaveOptions, catalog *snapshot.Catalog) error {
	if !o.store.HasCluster(c) {
		name, err := nameIn(ctx, catalog, clusterID)
		if err != nil {
			return err
		}
		catalog.Cluster = name
	}

	listed, err := catalog.Index(ctx)
	if err != nil {
		return err
	}
	slices.SortFunc(listed, func(a, b snapshot.Listing) int { return strings.Compare(b.ID, a.ID) }) // newest first; an ID begins with its time

	var unreadable error
	for _, l := range listed {
		b, err := catalog.Read(ctx, l)
		switch {
		case err != nil:
			unreadable = fmt.Errorf("read backup %s: %w", l.ID, err) // try an older backup
			continue
		case b.Kind != snapshot.KindOrdinary:
			continue
		case b.Encryption != nil && s.Seal.Recipients == nil:
			return fail.WithHint(fail.Usagef("existing backups of cluster %s are encrypted, but this one would not be", catalog.Cluster),
				"encrypt it with --encrypt-to, or save it to a local FILE instead")
		case l.Signed && s.SignKey == nil:
			return fail.WithHint(fail.Usagef("existing backups of cluster %s are signed, but this one would not be", catalog.Cluster),
				"sign it with --sign-key")
		}
		return nil
	}

	if s.Seal.Recipients != nil {
		return nil // the new backup is encrypted anyway, so unreadable backups do not matter
	}
	return unreadable
}

// nameIn returns the name under which a store has backups with the given cluster ID. It prefers the catalog's name, and
// otherwise requires exactly one match. For an empty store, it returns the catalog's name.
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
	return slices.ContainsFunc(listed, func(l snapshot.Listing) bool { return strings.HasPrefix(l.Lineage, fmt.Sprintf("%x-", clusterID)) }), err
}

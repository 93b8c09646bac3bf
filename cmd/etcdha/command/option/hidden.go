package option

import (
	"context"
	"errors"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/hidden"
	"github.com/etcdha/etcdha/storage"
)

// FindBackups prepares a catalog for reading. If the store has only one cluster, FindBackups selects that cluster. The catalog
// then lists the store only once; see [snapshot.Catalog.ListOnce].
//
// In a versioned store, a backup whose objects were deleted or overwritten can remain as older object versions. FindBackups
// makes such hidden backups visible to the catalog. If the store still seems empty after that, FindBackups makes every
// deleted backup visible, as --deleted does. The reason is that pruning never removes the newest backup, so something else
// must have emptied the store.
func (o *Store) FindBackups(ctx context.Context, c *cmdline.Call, catalog *snapshot.Catalog) error {
	catalog.ListOnce()

	store := catalog.Store
	versions, ok := store.(storage.Versioner)
	if !ok {
		return o.findCluster(ctx, c, catalog)
	}

	listed, err := catalog.Index(ctx)
	if err != nil {
		return err
	}
	isEmpty := len(listed) == 0
	cluster := catalog.Cluster
	// The user chose no cluster, and the default name has no backups. Search under all cluster names, because a cluster may
	// have only hidden backups left.
	if isEmpty && !o.HasCluster(c) {
		others, _ := catalog.Clusters(ctx)
		isEmpty = len(others) == 0
		cluster = ""
	}

	view := &hidden.View{All: o.Deleted, Now: cmdline.Now, Log: c.Log}
	err = view.Find(ctx, versions, cluster)
	if err == nil && isEmpty && len(view.Backups()) == 0 {
		view.All = true
		err = view.Find(ctx, versions, cluster)
	}

	lacksRight := errors.Is(err, storage.ErrNoVersions) && !fail.Hint(err).IsZero()
	switch {
	case err != nil && o.Deleted:
		return err
	case lacksRight && isEmpty, err != nil && !errors.Is(err, storage.ErrNoVersions):
		c.Log.Warn("cannot search for deleted backups", "error", err, "hint", fail.Hint(err))
	case view.IsNeeded():
		catalog.Store = view.Show(store)
		warnOfHidden(c, view, store)
	}
	if len(view.Backups()) > 0 {
		catalog.ListOnce() // the first listing lacks these backups
	}

	if len(listed) > 0 {
		return nil
	}
	return o.findCluster(ctx, c, catalog)
}

func warnOfHidden(c *cmdline.Call, view *hidden.View, store storage.Store) {
	if what := hidden.Describe(view.Backups()); what != "" {
		c.Log.Warn(what+": reading the original versions, which the store still has", "store", store.String(),
			"hint", "copy these backups to another store now, because their original object versions can expire. See docs/locks.md")
	}
}

// ShowHidden prepares a catalog for saving a backup. It lets the catalog see hidden backups, which were deleted or
// overwritten but remain as older object versions. The new backup can then continue the same series of backups (lineage).
// The caller must call the returned function to search for the hidden backups.
func ShowHidden(c *cmdline.Call, catalog *snapshot.Catalog) (find func(context.Context)) {
	versions, ok := catalog.Store.(storage.Versioner)
	if !ok {
		return func(context.Context) {}
	}

	view := &hidden.View{Now: cmdline.Now, Log: c.Log}
	catalog.Store = view.Show(catalog.Store)

	return func(ctx context.Context) {
		ctx, cancel := context.WithTimeout(ctx, hidden.Patience)
		defer cancel()

		if err := view.Find(ctx, versions, catalog.Cluster); err != nil { // a failed search must not prevent the new backup
			c.Log.Debug("cannot search for deleted backups", "error", err)
		}

		view.ForgetChanges()
		warnOfHidden(c, view, catalog.Store)
	}
}

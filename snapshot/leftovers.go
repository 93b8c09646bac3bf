package snapshot

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"path"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/etcdha/etcdha/internal/clutter"
	"github.com/etcdha/etcdha/storage"
)

// leftoverAge is how long an upload without a manifest must be idle to be considered abandoned. The time is long, because
// copying a large backup over a slow link takes hours, and there is no hurry to free the space.
const leftoverAge = 24 * time.Hour

// leftovers returns abandoned data: unfinished uploads, backup objects without a manifest, and test objects of a storage
// check. It omits locked objects. It also omits the objects of any lineage other than the given one, as long as that lineage
// still has backups. Such a lineage is pruned separately.
func (c *Catalog) leftovers(ctx context.Context, all []*entry, lineage string, now time.Time) ([]storage.Leftover, error) {
	// Prefer the store's clock. It sets the modification times, and the local clock may be wrong.
	if clock, ok := c.Store.(storage.Clock); ok {
		switch at, err := clock.Now(ctx); {
		case err == nil:
			now = at
		case !isUnwritable(err):
			return nil, err
		}
	}
	before := now.Add(-leftoverAge)

	hasBackups := make(map[string]bool)
	for _, e := range all {
		hasBackups[e.lineage()] = hasBackups[e.lineage()] || e.isCommitted()
	}

	var out []storage.Leftover
	for _, e := range all {
		since := e.lastModified()
		isPrunedSeparately := e.lineage() != lineage && hasBackups[e.lineage()]
		if e.isCommitted() || since.After(before) || isPrunedSeparately {
			continue
		}
		if locked, err := c.allLocked(ctx, e.objects...); err != nil {
			return nil, err
		} else if locked {
			continue
		}

		out = append(out, storage.Leftover{Name: e.prefix, Since: since,
			Remove: func(ctx context.Context) error { return c.removeUncommitted(ctx, e.prefix, before) }})
	}

	checks, err := c.leftoverChecks(ctx, before)
	if err != nil {
		return nil, err
	}
	uploads, err := c.leftoverUploads(ctx, before)
	return slices.Concat(out, checks, uploads), err
}

// isUnwritable reports whether err means that the store is full or read-only.
//
// A directory store must write a file to read its clock, which fails on a full disk. A prune has to work there too, so it falls
// back to the local clock. If the local clock is a day ahead, the prune may mistake a running upload for a leftover and delete
// its data. At worst, that upload fails.
func isUnwritable(err error) bool {
	isFull := errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT)
	return isFull || errors.Is(err, syscall.EROFS) || errors.Is(err, fs.ErrPermission)
}

// leftoverChecks returns the objects that an interrupted storage check has left.
func (c *Catalog) leftoverChecks(ctx context.Context, before time.Time) ([]storage.Leftover, error) {
	var out []storage.Leftover
	for o, err := range c.Store.List(ctx, storage.ProbePrefix) {
		if err != nil {
			return nil, fmt.Errorf("list %s: %w", c.Store, err)
		}
		if !o.Modified.Before(before) || clutter.Is(o.Key) {
			continue
		}

		if locked, err := c.allLocked(ctx, o); err != nil {
			return nil, err
		} else if !locked {
			out = append(out, storage.Leftover{Name: o.Key, Since: o.Modified,
				Remove: func(ctx context.Context) error { return c.Store.Delete(ctx, o.Key) }})
		}
	}

	return out, nil
}

// allLocked reports whether the store keeps all these objects locked.
func (c *Catalog) allLocked(ctx context.Context, objects ...storage.Object) (bool, error) {
	locker, ok := c.Store.(storage.Locker)
	if !ok {
		return false, nil
	}

	for _, o := range objects {
		if lock, err := firstLock(ctx, locker, o.Key); lock == "" || err != nil {
			return false, err
		}
	}
	return true, nil
}

// leftoverUploads returns the unfinished uploads of this cluster. A bucket may also have
// uploads of other clusters and of other programs.
func (c *Catalog) leftoverUploads(ctx context.Context, before time.Time) ([]storage.Leftover, error) {
	sweeper, ok := c.Store.(storage.Sweeper)
	if !ok {
		return nil, nil
	}

	all, err := sweeper.Leftovers(ctx, before)
	return slices.DeleteFunc(all, func(l storage.Leftover) bool {
		parts := strings.Split(l.Name, "/")
		ours := isEtcdhaKey(parts) && parts[0] == c.Cluster
		return !ours && !strings.HasPrefix(l.Name, storage.ProbePrefix)
	}), err
}

// hasData reports whether there is a data object, whatever its format.
func (e *entry) hasData() bool {
	return slices.ContainsFunc(e.objects, func(o storage.Object) bool {
		name := path.Base(o.Key)
		return path.Dir(o.Key) == e.prefix && (name == dataStem || strings.HasPrefix(name, dataStem+"."))
	})
}

// lastModified returns the modification time of the entry's newest object.
func (e *entry) lastModified() time.Time {
	var last time.Time
	for _, o := range e.objects {
		if o.Modified.After(last) {
			last = o.Modified
		}
	}
	return last
}

// removeUncommitted removes an abandoned upload, unless a copy has resumed the upload.
func (c *Catalog) removeUncommitted(ctx context.Context, prefix string, before time.Time) error {
	current, err := c.entries(ctx, prefix+"/")
	if err != nil {
		return err
	}

	for _, e := range current {
		if e.isCommitted() || e.lastModified().After(before) {
			return fmt.Errorf("cannot remove %s: another process is writing to it", prefix)
		}
		if err := c.removeObjects(ctx, e); err != nil {
			return err
		}
	}

	return c.removeOrphanedManifest(ctx, prefix)
}

// removeOrphanedManifest deletes a manifest that a concurrent copy wrote while the prune was deleting the backup's data.
func (c *Catalog) removeOrphanedManifest(ctx context.Context, prefix string) error {
	current, err := c.entries(ctx, prefix+"/")
	if err != nil {
		return err
	}

	for _, e := range current {
		if e.isCommitted() && !e.hasData() {
			return errors.Join(fmt.Errorf("remove %s: %w", prefix, errSwept), c.Store.Delete(ctx, path.Join(prefix, manifestName)))
		}
	}
	return nil
}

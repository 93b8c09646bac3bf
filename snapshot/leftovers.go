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

// leftoverAge is how old the newest object of an upload without a manifest has to be
// before it counts as abandoned. A copy of a large backup over a slow line takes hours,
// and the space is not needed within a day.
const leftoverAge = 24 * time.Hour

// leftovers returns abandoned uploads, abandoned objects without a manifest, and those
// of a storage check. It omits what the store keeps locked, and other lineages that have
// backups: their own plans remove their leftovers.
func (c *Catalog) leftovers(ctx context.Context, all []*entry, lineage string, now time.Time) ([]storage.Leftover, error) {
	if clock, ok := c.Store.(storage.Clock); ok { // ages are by the store's clock, and ours may be wrong
		switch at, err := clock.Now(ctx); {
		case err == nil:
			now = at
		case !isUnwritable(err):
			return nil, err
		}
	}
	before := now.Add(-leftoverAge)
	alive := make(map[string]bool)
	for _, e := range all {
		alive[e.lineage()] = alive[e.lineage()] || e.committed()
	}
	var out []storage.Leftover
	for _, e := range all {
		since := e.since()
		if e.committed() || since.After(before) || e.lineage() != lineage && alive[e.lineage()] {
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

// isUnwritable reports whether a store cannot be written to, because it is full or read-only. To know its own clock, a
// directory has to write, and a prune must not need that: it may be what makes room. Our clock then decides. If it is a
// day ahead, the worst case is an upload that fails, because its data was removed.
func isUnwritable(err error) bool {
	return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) || errors.Is(err, syscall.EROFS) || errors.Is(err, fs.ErrPermission)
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
		ours := isOurs(parts) && parts[0] == c.Cluster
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

// since returns when the newest object of an entry was put.
func (e *entry) since() time.Time {
	var last time.Time
	for _, o := range e.objects {
		if o.Modified.After(last) {
			last = o.Modified
		}
	}
	return last
}

// removeUncommitted removes an abandoned upload, unless a copy has continued it.
func (c *Catalog) removeUncommitted(ctx context.Context, prefix string, before time.Time) error {
	again, err := c.entries(ctx, prefix+"/")
	if err != nil {
		return err
	}
	for _, e := range again {
		if e.committed() || e.since().After(before) {
			return fmt.Errorf("cannot remove %s: another process is writing to it", prefix)
		}
		if err := c.removeObjects(ctx, e); err != nil {
			return err
		}
	}
	return c.takeBack(ctx, prefix)
}

// takeBack removes a manifest that a copy has written while its data was removed.
func (c *Catalog) takeBack(ctx context.Context, prefix string) error {
	again, err := c.entries(ctx, prefix+"/")
	if err != nil {
		return err
	}
	for _, e := range again {
		if e.committed() && !e.hasData() {
			return errors.Join(fmt.Errorf("remove %s: %w", prefix, errSwept), c.Store.Delete(ctx, path.Join(prefix, manifestName)))
		}
	}
	return nil
}

package snapshot

import (
	"context"
	"fmt"
	"iter"
	"path"
	"slices"
	"strings"
	"sync/atomic"

	"github.com/etcdha/etcdha/storage"
)

// entry groups the objects that are stored under one backup id. The manifest may be missing.
type entry struct {
	prefix  string
	objects []storage.Object

	// cached holds the records that have been read since the backup was listed, or nil. A new listing makes new entries.
	cached atomic.Pointer[cachedRecords]
}

func (e *entry) id() string { return path.Base(e.prefix) }

func (e *entry) lineage() string { return path.Base(path.Dir(path.Dir(e.prefix))) }

func (e *entry) isCommitted() bool {
	return slices.ContainsFunc(e.objects, func(o storage.Object) bool { return o.Key == path.Join(e.prefix, manifestName) })
}

// keysIn returns the sorted object keys in a subdirectory of the entry.
func (e *entry) keysIn(dir string) []string {
	var keys []string
	for _, o := range e.objects {
		if path.Dir(o.Key) == path.Join(e.prefix, dir) {
			keys = append(keys, o.Key)
		}
	}
	return keys
}

// scanEntries lists the objects whose keys begin with prefix, grouped by id, in the order of the keys.
func (c *Catalog) scanEntries(ctx context.Context, prefix string) iter.Seq2[*entry, error] {
	return func(yield func(*entry, error) bool) {
		var current *entry
		for object, err := range c.listBackups(ctx, prefix) {
			if err != nil {
				yield(nil, fmt.Errorf("list %s: %w", c.Store, err))
				return
			}

			parts := strings.Split(object.Key, "/")
			if len(parts) < 5 || parts[2] != snapshotsDir {
				continue // not part of a backup
			}

			if dir := path.Join(parts[:4]...); current == nil || current.prefix != dir {
				if current != nil && !yield(current, nil) {
					return
				}
				current = &entry{prefix: dir}
			}
			current.objects = append(current.objects, object)
		}

		if current != nil {
			yield(current, nil)
		}
	}
}

// entries collects the result of scanEntries. It always asks the store.
func (c *Catalog) entries(ctx context.Context, prefix string) ([]*entry, error) {
	var all []*entry
	for e, err := range c.scanEntries(ctx, prefix) {
		if err != nil {
			return nil, err
		}
		all = append(all, e)
	}
	return all, nil
}

// allEntries returns the entries of the catalog. It lists the lineages at the same time, unless they are remembered.
func (c *Catalog) allEntries(ctx context.Context) ([]*entry, error) {
	prefixes, err := c.backupPrefixes(ctx, c.prefix())
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", c.Store, err)
	}

	lineages := make([][]*entry, len(prefixes))
	err = ReadEach(ctx, prefixes, func(ctx context.Context, i int, prefix string) (err error) {
		lineages[i], err = remember(c.remembered, prefix, func() ([]*entry, error) { return c.lineageEntries(ctx, prefix) })
		return err
	})
	if err != nil {
		return nil, err
	}
	return slices.Concat(lineages...), nil
}

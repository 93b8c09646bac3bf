package snapshot

import (
	"context"
	"iter"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/clutter"
	"github.com/etcdha/etcdha/snapshot/relist"
	"github.com/etcdha/etcdha/storage"
)

// Backups are listed directory by directory, because a recursive listing would also scan the directory of the change log. That
// scan is slow in a versioned bucket: etcdha deletes 115,000 change log objects a day, and the bucket keeps a delete marker for
// each of them.

// maxDirs is the largest number of subdirectories that get a list request each. If a directory has more, it is listed
// recursively in one pass instead. This limits the number of requests in a bucket that is shared with other programs.
const maxDirs = 200

// lineageDir matches the directory of a lineage; see [newLineage].
var lineageDir = regexp.MustCompile(`^[^/]+/[0-9a-f]+-[0-9a-f]{8}/$`)

// IsLineage reports whether name has the form of a lineage name. In a store, each lineage is a subdirectory of its cluster.
func IsLineage(name string) bool { return lineageDir.MatchString("cluster/" + name + "/") }

// listBackups lists the objects below dir. It may omit objects that do not belong to a backup. It always omits stray
// files that other programs have left among the backups, so they are never verified, copied or deleted.
func (c *Catalog) listBackups(ctx context.Context, dir string) iter.Seq2[storage.Object, error] {
	return func(yield func(storage.Object, error) bool) {
		prefixes, err := c.backupPrefixes(ctx, dir)
		if err != nil {
			yield(storage.Object{}, err)
			return
		}

		var strays strayFilter
		for _, prefix := range prefixes {
			for o, err := range relist.List(ctx, c.Store, prefix, c.Now) {
				if err == nil && strays.isStray(o.Key) {
					continue
				}
				if !yield(o, err) || err != nil {
					return
				}
			}
		}
	}
}

// recordEnd matches the name suffix of every report and hold, including kinds that later etcdha versions may add.
var recordEnd = regexp.MustCompile(`-[a-z]+\.json$`)

// strayFilter recognizes files that other programs have left among the backups. It must see the object keys in sorted order.
type strayFilter struct {
	record string // the key of the last report or hold seen, without its extension
}

// isStray reports whether an object belongs to another program.
//
// The hard case is a file in the reports or holds directory whose name starts with a time, like a record's name, but has the
// wrong suffix. If the name starts with the name of an existing record, the file is stray: an editor or a sync tool has copied
// that record. Otherwise the file is a record that someone has renamed. It does not count as stray, so that verification can
// report it.
func (f *strayFilter) isStray(key string) bool {
	if !isEtcdhaKey(strings.Split(key, "/")) {
		// Do not filter out objects that are outside etcdha's directory layout. Callers count them, and give up a search
		// after too many; see [maxForeign].
		return false
	}

	dir, name := path.Split(key)
	if parent := path.Base(dir); parent != reportsDir && parent != holdsDir {
		return clutter.Is(name)
	}

	if recordEnd.MatchString(name) {
		f.record = strings.TrimSuffix(key, ".json")
		return false
	}

	_, hasTime := reportTime(key)
	isCopy := f.record != "" && strings.HasPrefix(key, f.record)
	return !hasTime || isCopy
}

// backupPrefixes returns sorted key prefixes that together cover all backups below dir.
func (c *Catalog) backupPrefixes(ctx context.Context, dir string) (prefixes []string, _ error) {
	const (
		clusterDepth = 1
		lineageDepth = 2
	)

	depth := strings.Count(dir, "/")
	if depth == lineageDepth {
		return []string{dir + snapshotsDir + "/"}, nil
	}
	if _, ok := c.Store.(storage.DirLister); !ok || depth > lineageDepth {
		return []string{dir}, nil
	}

	names, err := c.listDir(ctx, dir)
	if err != nil || len(names) > maxDirs {
		return []string{dir}, err
	}
	if depth == clusterDepth && len(names) > 0 && !slices.ContainsFunc(names, lineageDir.MatchString) {
		return []string{dir}, nil
	}

	for _, name := range names {
		isJobs := depth == clusterDepth && path.Base(name) == jobsDir
		if !strings.HasSuffix(name, "/") || isJobs {
			continue
		}

		below, err := c.backupPrefixes(ctx, name)
		if err != nil {
			return nil, err
		}
		prefixes = append(prefixes, below...)
	}

	return prefixes, nil
}

// listDir returns the entries of a directory. It stops when it has more than maxDirs.
func (c *Catalog) listDir(ctx context.Context, dir string) ([]string, error) {
	return remember(c.remembered, dir, func() (names []string, _ error) {
		for name, err := range storage.ListDir(ctx, c.Store, dir) {
			if err != nil {
				return nil, err
			}

			names = append(names, name)
			if len(names) > maxDirs {
				break
			}
		}
		return names, nil
	})
}

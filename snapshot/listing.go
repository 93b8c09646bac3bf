package snapshot

import (
	"context"
	"iter"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/storage"
)

// A capture deletes 115,000 objects a day. A bucket with versions keeps a marker for each, and scans them in every listing
// that passes by. Backups are therefore listed directory by directory.

// maxDirs limits the requests in a bucket that others use as well. A directory with more entries is listed as a whole.
const maxDirs = 200

// lineageDir matches the directory of a lineage; see [newLineage].
var lineageDir = regexp.MustCompile(`^[^/]+/[0-9a-f]+-[0-9a-f]{8}/$`)

// listBackups is List for a directory of the store. It may leave out whatever does not belong to a backup.
func (c *Catalog) listBackups(ctx context.Context, dir string) iter.Seq2[storage.Object, error] {
	return func(yield func(storage.Object, error) bool) {
		prefixes, err := c.backupPrefixes(ctx, dir)
		if err != nil {
			yield(storage.Object{}, err)
			return
		}
		for _, prefix := range prefixes {
			for o, err := range c.Store.List(ctx, prefix) {
				if !yield(o, err) || err != nil {
					return
				}
			}
		}
	}
}

// backupPrefixes returns prefixes that together have all backups below dir, in order.
func (c *Catalog) backupPrefixes(ctx context.Context, dir string) (prefixes []string, _ error) {
	const ofCluster, ofLineage = 1, 2
	lister, ok := c.Store.(storage.DirLister)
	depth := strings.Count(dir, "/")
	if depth == ofLineage {
		return []string{dir + snapshotsDir + "/"}, nil
	}
	if !ok || depth > ofLineage {
		return []string{dir}, nil
	}
	var names []string
	for name, err := range lister.ListDir(ctx, dir) {
		if err != nil || len(names) == maxDirs {
			return []string{dir}, err
		}
		names = append(names, name)
	}
	if depth == ofCluster && len(names) > 0 && !slices.ContainsFunc(names, lineageDir.MatchString) {
		return []string{dir}, nil
	}
	for _, name := range names {
		isJobs := depth == ofCluster && path.Base(name) == jobsDir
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

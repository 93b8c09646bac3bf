package snapshot

import (
	"cmp"
	"context"
	"errors"
	"iter"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/clutter"
	"github.com/etcdha/etcdha/storage"
)

// A capture deletes 115,000 objects a day. A bucket with versions keeps a marker for each, and scans them in every listing
// that passes by. Backups are therefore listed directory by directory.

// maxDirs limits the requests in a bucket that others use as well. A directory with more entries is listed as a whole.
const maxDirs = 200

// lineageDir matches the directory of a lineage; see [newLineage].
var lineageDir = regexp.MustCompile(`^[^/]+/[0-9a-f]+-[0-9a-f]{8}/$`)

// IsLineage reports whether a name has the form of a lineage, which is a directory below that of a cluster in a store.
func IsLineage(name string) bool { return lineageDir.MatchString("cluster/" + name + "/") }

// listBackups is List for a directory of the store. It may leave out whatever does not belong to a backup. It leaves out
// stray files, which are therefore never verified, copied or deleted.
func (c *Catalog) listBackups(ctx context.Context, dir string) iter.Seq2[storage.Object, error] {
	return func(yield func(storage.Object, error) bool) {
		prefixes, err := c.backupPrefixes(ctx, dir)
		if err != nil {
			yield(storage.Object{}, err)
			return
		}
		var strays strayFilter
		for _, prefix := range prefixes {
			for o, err := range c.Store.List(ctx, prefix) {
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

// recordEnd matches the end of every name that can count as a report or a hold, including the kinds of later versions.
var recordEnd = regexp.MustCompile(`-[a-z]+\.json$`)

// strayFilter recognises the files that other programs have left among backups. It needs the keys in order.
type strayFilter struct {
	record string // record is the key of the last report or hold, without its extension.
}

// isStray reports whether an object belongs to another program. A file among the records whose name begins with a time is stray only
// if it is named after an existing record, as the copies of editors and synchronisers are. Otherwise it is a record that was renamed,
// and a verification has to find it.
func (f *strayFilter) isStray(key string) bool {
	if !isOurs(strings.Split(key, "/")) {
		return false // Callers count these objects; see [maxForeign].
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

// backupPrefixes returns prefixes that together have all backups below dir, in order.
func (c *Catalog) backupPrefixes(ctx context.Context, dir string) (prefixes []string, _ error) {
	const ofCluster, ofLineage = 1, 2
	depth := strings.Count(dir, "/")
	if depth == ofLineage {
		return []string{dir + snapshotsDir + "/"}, nil
	}
	if _, ok := c.Store.(storage.DirLister); !ok || depth > ofLineage {
		return []string{dir}, nil
	}
	names, err := c.listDir(ctx, dir)
	if err != nil || len(names) > maxDirs {
		return []string{dir}, err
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

// listDir returns the entries of a directory. It stops when it has more than maxDirs.
func (c *Catalog) listDir(ctx context.Context, dir string) (names []string, _ error) {
	for name, err := range storage.ListDir(ctx, c.Store, dir) {
		if err != nil {
			return nil, err
		}
		if names = append(names, name); len(names) > maxDirs {
			break
		}
	}
	return names, nil
}

// LineagesElsewhere returns the lineages of a cluster that are stored under other names, keyed by name. clusterID is in hex.
// It does not list their backups. If an error occurs, it returns the lineages found so far along with the error.
func (c *Catalog) LineagesElsewhere(ctx context.Context, clusterID string) (map[string][]string, error) {
	names, first := c.possibleNames(ctx)
	found := make(map[string][]string)
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return name == c.Cluster }) {
		dirs, err := c.listDir(ctx, name+"/")
		if errors.Is(err, storage.ErrUnavailable) || ctx.Err() != nil {
			return found, err
		}
		first = cmp.Or(first, err) // a directory of others may be closed
		for _, dir := range dirs {
			if lineageDir.MatchString(dir) && strings.HasPrefix(dir, name+"/"+clusterID+"-") {
				found[name] = append(found[name], path.Base(dir))
			}
		}
	}
	return found, first
}

// possibleNames returns the directories at the top of the store. If they are too many to enter, it is [Catalog.Clusters].
func (c *Catalog) possibleNames(ctx context.Context) (names []string, _ error) {
	if _, ok := c.Store.(storage.DirLister); !ok {
		return c.Clusters(ctx)
	}
	entries, err := c.listDir(ctx, "")
	if len(entries) > maxDirs {
		return c.Clusters(ctx)
	}
	for _, entry := range entries {
		if name, isDir := strings.CutSuffix(entry, "/"); isDir {
			names = append(names, name)
		}
	}
	return names, err
}

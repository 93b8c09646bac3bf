package snapshot

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"path"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/storage"
)

// ErrForeign means that the search for backups was abandoned because the store has too many unrelated objects.
var ErrForeign = errors.New("found many unrelated objects in the store, but no backups")

// maxForeign is the number of consecutive objects from other programs after which a search for backups gives up. Listing
// that many objects takes ten S3 requests.
const maxForeign = 10_000

// isEtcdhaKey reports whether an object key belongs to a backup, a change log or a job. parts is the key split at slashes.
func isEtcdhaKey(parts []string) bool {
	if len(parts) < 4 {
		return false
	}
	return parts[1] == jobsDir || parts[2] == snapshotsDir || parts[2] == changelog.Dir
}

// Clusters returns the names of the clusters that have backups in the store. If it meets more than [maxForeign]
// unrelated objects in a row, it returns the names found so far along with [ErrForeign].
func (c *Catalog) Clusters(ctx context.Context) ([]string, error) {
	prefixes, err := c.backupPrefixes(ctx, "")
	if err != nil {
		return nil, fmt.Errorf("list %s: %w", c.Store, err)
	}

	var search clusterSearch
	for _, prefix := range prefixes {
		if err := search.scan(ctx, c.Store, prefix); err != nil {
			return search.names, fmt.Errorf("list %s: %w", c.Store, err)
		}
	}
	return search.names, nil
}

// clusterSearch is the state of one call of [Catalog.Clusters].
type clusterSearch struct {
	names   []string
	foreign int // the number of unrelated objects since the last object of etcdha
}

// scan looks for backups below a prefix. One backup is enough for a cluster, so it lists no more of that cluster's directory.
func (s *clusterSearch) scan(ctx context.Context, store storage.Store, prefix string) error {
	cluster, _, _ := strings.Cut(prefix, "/")
	if slices.Contains(s.names, cluster) {
		return nil
	}

	for object, err := range store.List(ctx, prefix) {
		if err != nil {
			return err
		}

		parts := strings.Split(object.Key, "/")
		if !isEtcdhaKey(parts) {
			s.foreign++
			if s.foreign > maxForeign {
				return ErrForeign
			}
			continue
		}
		s.foreign = 0

		isManifest := len(parts) == 5 && parts[4] == manifestName
		if isManifest && !slices.Contains(s.names, parts[0]) {
			s.names = append(s.names, parts[0])
		}
		if isManifest && parts[0] == cluster {
			break
		}
	}
	return nil
}

// LineagesElsewhere finds the lineages that have the given cluster id, in hex, but are stored under another cluster name. The
// result is keyed by cluster name. It does not list the backups in these lineages. If an error occurs, it returns the lineages
// found so far along with the error.
func (c *Catalog) LineagesElsewhere(ctx context.Context, clusterID string) (map[string][]string, error) {
	names, first := c.possibleNames(ctx)
	found := make(map[string][]string)
	for _, name := range slices.DeleteFunc(names, func(name string) bool { return name == c.Cluster }) {
		dirs, err := c.listDir(ctx, name+"/")
		if errors.Is(err, storage.ErrUnavailable) || ctx.Err() != nil {
			return found, err
		}
		first = cmp.Or(first, err) // keep searching, since an unrelated directory may deny access

		for _, dir := range dirs {
			if lineageDir.MatchString(dir) && strings.HasPrefix(dir, name+"/"+clusterID+"-") {
				found[name] = append(found[name], path.Base(dir))
			}
		}
	}

	return found, first
}

// possibleNames returns the top-level directories of the store, which may be cluster names. If there are too many
// directories to search, it falls back to [Catalog.Clusters].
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

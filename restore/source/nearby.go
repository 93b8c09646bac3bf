package source

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
)

// These limits keep the search short in a bucket or file system that holds many unrelated files.
const (
	maxNearby  = 5    // locations in the result
	maxEntries = 1000 // entries read per directory, which is one S3 request
	maxWide    = 100  // directories entered at the first level of a walk
	maxNarrow  = 10   // directories entered at each deeper level
)

// Nearby finds the backups if the path of a store is slightly wrong. The path may be up to two levels too short, be one
// level too long, or point inside a store. Nearby returns nil if the store at dir has backups itself.
//
// dir must be absolute. open opens a store at another path in the same bucket or file system. The search only reads, and
// skips directories that cannot be listed. When ctx ends, Nearby returns the locations that it has found so far.
func Nearby(ctx context.Context, dir string, open func(ctx context.Context, dir string) (storage.Store, error)) []Location {
	s := &search{open: open}
	dir = path.Clean(dir)

	s.check(ctx, dir)
	if len(s.found) == 0 {
		s.walkFrom(ctx, dir, maxWide, maxNarrow)
	}
	if parent := path.Dir(dir); len(s.found) == 0 && parent != dir {
		s.walkFrom(ctx, parent, maxWide)
	}

	// Search three levels deep only as the last resort, because this search can take the most requests.
	if len(s.found) == 0 {
		s.walkFrom(ctx, dir, maxWide, maxNarrow, maxNarrow)
	}

	if slices.ContainsFunc(s.found, func(l Location) bool { return l.Store == dir }) {
		return nil
	}
	return s.found
}

// search is the state of [Nearby].
type search struct {
	open  func(ctx context.Context, dir string) (storage.Store, error)
	found []Location // at most one for each cluster of a store
}

// walkFrom searches the directories below root. widths[i] is the maximum number of subdirectories to enter at depth i.
func (s *search) walkFrom(ctx context.Context, root string, widths ...int) {
	store, err := s.open(ctx, root)
	if err == nil {
		s.walk(ctx, store, root, "", widths)
	}
}

func (s *search) walk(ctx context.Context, store storage.Store, root, dir string, widths []int) {
	var others []string
	for _, sub := range subdirectories(ctx, store, dir) {
		if snapshot.IsLineage(path.Base(sub)) {
			s.check(ctx, path.Join(root, sub))
		} else {
			others = append(others, sub)
		}
	}
	if len(widths) == 0 {
		return
	}

	for _, sub := range others[:min(len(others), widths[0])] {
		if s.isDone(ctx) {
			return
		}
		s.walk(ctx, store, root, sub, widths[1:])
	}
}

func (s *search) isDone(ctx context.Context) bool {
	return len(s.found) == maxNearby || ctx.Err() != nil
}

// check adds the location of a path to s.found, if the path leads to a lineage that has backups.
func (s *search) check(ctx context.Context, name string) {
	l, ok := Locate(name)
	isKnown := slices.ContainsFunc(s.found, func(f Location) bool { return f.Store == l.Store && f.Cluster == l.Cluster })
	if !ok || isKnown || s.isDone(ctx) {
		return
	}

	store, err := s.open(ctx, l.Store)
	if err != nil {
		return
	}
	listed, err := (&snapshot.Catalog{Store: store, Cluster: l.Cluster, Lineage: l.Lineage}).Index(ctx)
	if err != nil || len(listed) == 0 {
		return
	}

	if !slices.ContainsFunc(listed, func(b snapshot.Listing) bool { return b.ID == l.ID }) {
		l.ID = ""
	}
	s.found = append(s.found, l)
}

// subdirectories returns the directories among the first maxEntries entries of dir. After an error, it returns a partial
// result.
func subdirectories(ctx context.Context, store storage.Store, dir string) (dirs []string) {
	entries := 0
	for name, err := range storage.ListDir(ctx, store, dir) {
		if err != nil {
			break
		}
		if strings.HasSuffix(name, "/") {
			dirs = append(dirs, name)
		}

		entries++
		if entries == maxEntries {
			break
		}
	}
	return dirs
}

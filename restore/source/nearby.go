package source

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
)

// Limits of a search, which may run in a bucket or a file system that is full of other things.
const (
	maxNearby  = 5    // results
	maxEntries = 1000 // of one directory: one request to S3
	maxWide    = 100  // directories that are entered beside a store, and below it
	maxNarrow  = 10   // directories that are entered at each deeper level
)

// Nearby returns where the backups are if the path of a store is slightly wrong: it is up to two levels too short, one level too
// long, or it leads into a store. It returns nothing if the store at dir has backups itself.
//
// dir is absolute, and open opens the store at another path in the same bucket or file system. The search only reads. It
// skips whatever cannot be listed, and returns what it has found when ctx ends.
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
	if len(s.found) == 0 { // last, because it can take the most requests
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

// walkFrom checks the directories below root. widths has, for each level, how many directories are entered.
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
		if s.isOver(ctx) {
			return
		}
		s.walk(ctx, store, root, sub, widths[1:])
	}
}

func (s *search) isOver(ctx context.Context) bool {
	return len(s.found) == maxNearby || ctx.Err() != nil
}

// check adds the location of a path, if that leads to a lineage with backups.
func (s *search) check(ctx context.Context, name string) {
	l, ok := Locate(name)
	isKnown := slices.ContainsFunc(s.found, func(f Location) bool { return f.Store == l.Store && f.Cluster == l.Cluster })
	if !ok || isKnown || s.isOver(ctx) {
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

// subdirectories returns those among the first entries of a directory, as far as it can be listed.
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

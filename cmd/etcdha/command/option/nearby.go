package option

import (
	"context"
	"errors"
	"path/filepath"
	"strings"
	"time"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/text"
	"github.com/etcdha/etcdha/internal/timer"
	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/kinds"
)

// nearbyLimit limits the search for a store that has backups and whose URL is similar to the given URL. The user waits for
// this search before seeing the error or warning about missing backups.
const nearbyLimit = 10 * time.Second

// ErrNearby marks an error whose hint names the stores that the user has probably meant.
var ErrNearby = errors.New("the backups are in a store nearby")

// WithNearby replaces the hint of a usage error if the stores have no backups, and a slightly different URL has some.
func (o *Store) WithNearby(ctx context.Context, c *cmdline.Call, err error, stores ...source.Store) error {
	if !errors.Is(err, fail.ErrUsage) {
		return err
	}

	hint := o.nearbyHint(ctx, c, stores)
	if hint == "" {
		return err
	}
	return fail.As(ErrNearby, fail.ReplaceHint(err, "%s", hint))
}

// WarnOfNearby logs the hint of [Store.WithNearby] as a warning. It is for commands that succeed with an empty store.
func (o *Store) WarnOfNearby(ctx context.Context, c *cmdline.Call, stores ...source.Store) {
	if hint := o.nearbyHint(ctx, c, stores); hint != "" {
		c.Log.Warn("the URL of the store may be wrong", "hint", hint)
	}
}

// nearbyHint returns a hint with the flags for backups in a parent or child path. It returns "" if one of the stores
// has backups, or if none are nearby.
func (o *Store) nearbyHint(ctx context.Context, c *cmdline.Call, stores []source.Store) string {
	ctx, cancel := context.WithTimeout(ctx, nearbyLimit)
	defer cancel()

	lines, _ := timer.Within(ctx, c.Log, time.Second, func() (lines []string, _ error) { // a nearby mount may hang
		for _, s := range stores {
			listed, err := s.Catalog.Index(ctx)
			if err != nil || len(listed) > 0 {
				return nil, err
			}
		}

		for _, s := range stores {
			lines = append(lines, o.nearbyFlags(ctx, s)...)
		}
		return lines, nil
	})
	if len(lines) == 0 {
		return ""
	}
	return "there are backups at another level of this path; to use them, give:\n  " + strings.Join(lines, "\n  ")
}

// nearbyFlags returns one line of flags for each cluster that has backups in a parent or child path of the store.
func (o *Store) nearbyFlags(ctx context.Context, s source.Store) (lines []string) {
	rawURL := o.URLElsewhere(s.URL)
	dir, err := pathOf(rawURL)
	if err != nil {
		return nil
	}

	open := func(ctx context.Context, dir string) (storage.Store, error) {
		options := storage.OpenOptions{Now: cmdline.Now, Random: cmdline.Random, Secrets: o.Secrets(s.URL)}
		return kinds.Open(ctx, withPath(rawURL, dir), false, options)
	}
	for _, l := range source.Nearby(ctx, dir, open) {
		line := storeFlags(rawURL, l, s.Catalog.Cluster)
		if l.ID != "" {
			line += "  # the path that you gave belongs to its backup " + l.ID
		}
		lines = append(lines, line)
	}
	return lines
}

// storeFlags returns the flags that select a location, with the settings of rawURL. It omits --cluster if that cluster
// is already selected.
func storeFlags(rawURL string, l source.Location, selected string) string {
	flags := "--store " + text.Quote(withPath(rawURL, l.Store))
	if l.Cluster != selected {
		flags += " --cluster " + text.Quote(l.Cluster)
	}
	return flags
}

// pathOf returns the absolute path of a store in its bucket or file system.
func pathOf(rawURL string) (string, error) {
	u, err := storage.ParseURL(rawURL)
	if err != nil {
		return "", err
	}

	if kinds.IsDirectory(rawURL) {
		return filepath.Abs(u.Path)
	}
	return "/" + strings.Trim(u.Path, "/"), nil
}

// withPath returns the URL of a store with another absolute path, and the same settings.
func withPath(rawURL, dir string) string {
	kind, u, ok := kinds.Find(rawURL)
	if !ok || kinds.IsDirectory(rawURL) {
		return dir
	}

	u.Path = strings.TrimSuffix(dir, "/")
	short, _, err := kind.Parse(u)
	if err != nil { // opening the store will report this error
		return u.String()
	}
	return short
}

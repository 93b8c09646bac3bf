// Package relist reduces the cost and time of listing many backups.
//
// A backup ID begins with its date, so a key prefix selects the backups of one day. A [Cache] lists only the current
// day and the day of the newest backup. It takes all other days from the last full listing. The full listing is
// repeated as often as a budget allows, and immediately if a recent object has changed or disappeared.
//
// [List] speeds up a full listing.
package relist

import (
	"context"
	"iter"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"
)

const (
	// backupsDir is the last element of the key prefix that holds a lineage's backups. See docs/store-format.md.
	backupsDir = "/snapshots/"

	// dayFormat is the layout of the date at the start of a backup ID.
	dayFormat = "20060102"

	// longestSave is the default deadline of a save. A backup is named after its start time, so it can appear in the
	// store this long after the time in its ID.
	longestSave = time.Hour

	// clockSkew is how far another writer's clock can be ahead. S3 and Azure reject requests with a larger skew.
	clockSkew = 15 * time.Minute

	// longestPause is the maximum time between two full listings. A longer pause could miss the backups of an entire day.
	longestPause = 24 * time.Hour
)

// Cache caches the backup listings of one cluster in one store. It is safe for concurrent use.
type Cache[T any] struct {
	// PerMinute limits how often a lineage is listed in full: with n backups, once every n/PerMinute minutes. Zero
	// disables the cache.
	PerMinute int

	// Key returns the store key of an entry.
	Key func(T) string

	// Same reports whether two entries with the same key are identical.
	Same func(a, b T) bool

	Now func() time.Time

	mu        sync.Mutex
	lineages  map[string]*listing[T] // indexed by key prefix
	newestDay string                 // date of the newest backup in any lineage
}

// listing is the cached list of one lineage's backup objects.
type listing[T any] struct {
	created time.Time

	// lock guards entries and due. It is a channel, so that waiting for it can be canceled.
	lock chan struct{}

	entries []T       // sorted by key; never modified in place
	due     time.Time // time of the next full listing
}

// Lister lists the entries of a store whose keys begin with a prefix, sorted by key.
type Lister[T any] func(ctx context.Context, prefix string) iter.Seq2[T, error]

// List is a caching wrapper around list. It uses the cache only if prefix is the directory of a lineage's backups.
func (c *Cache[T]) List(ctx context.Context, prefix string, list Lister[T]) iter.Seq2[T, error] {
	if c.PerMinute == 0 || !strings.HasSuffix(prefix, backupsDir) {
		return list(ctx, prefix)
	}

	return func(yield func(T, error) bool) {
		entries, err := c.refresh(ctx, prefix, list)
		if err != nil {
			yield(*new(T), err)
			return
		}
		yieldAll(entries, yield)
	}
}

// Changed tells the cache that older backups changed at the given time. It discards all listings created at or before that time.
func (c *Cache[T]) Changed(at time.Time) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.lineages, func(_ string, l *listing[T]) bool { return !l.created.After(at) })
}

// refresh updates and returns the listing of a lineage. It lists only the recent days, unless a full listing is needed.
func (c *Cache[T]) refresh(ctx context.Context, prefix string, list Lister[T]) ([]T, error) {
	l := c.lineage(prefix)
	select {
	case l.lock <- struct{}{}:
		defer func() { <-l.lock }()
	case <-ctx.Done():
		return nil, ctx.Err()
	}

	if c.Now().Before(l.due) {
		isIntact, err := c.listRecent(ctx, l, prefix, list)
		if isIntact || err != nil {
			return l.entries, err
		}
	}

	entries, err := collect(list(ctx, prefix))
	if err != nil {
		return nil, err
	}

	// Postpone the next full listing by one minute for every c.PerMinute backups. With fewer backups than that, the division
	// gives 0, so every listing is a full listing.
	minutes := c.observe(prefix, entries) / c.PerMinute
	l.entries = entries
	l.due = c.Now().Add(min(time.Duration(minutes)*time.Minute, longestPause))
	return entries, nil
}

func (c *Cache[T]) lineage(prefix string) *listing[T] {
	c.mu.Lock()
	defer c.mu.Unlock()

	if c.lineages == nil {
		c.lineages = make(map[string]*listing[T])
	}
	if c.lineages[prefix] == nil {
		c.lineages[prefix] = &listing[T]{created: c.Now(), lock: make(chan struct{}, 1)}
	}
	return c.lineages[prefix]
}

// listRecent lists the recent days again, and adds new entries to l. It stops and returns false if a cached entry has
// changed or disappeared.
func (c *Cache[T]) listRecent(ctx context.Context, l *listing[T], prefix string, list Lister[T]) (isIntact bool, _ error) {
	for _, day := range c.recentDays() {
		current, err := collect(list(ctx, prefix+day))
		if err != nil {
			return false, err
		}

		from, _ := c.search(l.entries, prefix+day)
		to, _ := c.search(l.entries, prefix+day+"\xff")
		for _, old := range l.entries[from:to] {
			if i, found := c.search(current, c.Key(old)); !found || !c.Same(old, current[i]) {
				return false, nil
			}
		}

		if len(current) > to-from {
			l.entries = slices.Concat(l.entries[:from], current, l.entries[to:])
			c.observe(prefix, current)
		}
	}

	return true, nil
}

func (c *Cache[T]) search(entries []T, key string) (int, bool) {
	return slices.BinarySearchFunc(entries, key, func(entry T, key string) int { return strings.Compare(c.Key(entry), key) })
}

// recentDays returns the dates that a new backup could have, and the date of the newest known backup.
func (c *Cache[T]) recentDays() []string {
	c.mu.Lock()
	defer c.mu.Unlock()

	days := []string{c.day(-longestSave), c.day(clockSkew)}
	if c.newestDay != "" {
		days = append(days, c.newestDay)
	}

	slices.Sort(days)
	return slices.Compact(days)
}

func (c *Cache[T]) day(fromNow time.Duration) string {
	return c.Now().Add(fromNow).UTC().Format(dayFormat)
}

// observe updates c.newestDay from the entries, ignoring dates in the future. It returns the number of backups in the entries.
func (c *Cache[T]) observe(prefix string, entries []T) (backups int) {
	c.mu.Lock()
	defer c.mu.Unlock()

	previous := ""
	today := c.day(clockSkew)
	for _, entry := range entries {
		id, _, _ := strings.Cut(strings.TrimPrefix(c.Key(entry), prefix), "/")
		if id != previous {
			backups++
		}
		if day, _, _ := strings.Cut(id, "T"); len(day) == len(dayFormat) && day <= today {
			c.newestDay = max(c.newestDay, day)
		}
		previous = id
	}

	return backups
}

func collect[T any](listed iter.Seq2[T, error]) (entries []T, _ error) {
	for entry, err := range listed {
		if err != nil {
			return nil, err
		}
		entries = append(entries, entry)
	}
	return entries, nil
}

func yieldAll[T any](entries []T, yield func(T, error) bool) {
	for _, entry := range entries {
		if !yield(entry, nil) {
			return
		}
	}
}

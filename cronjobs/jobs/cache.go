package jobs

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/hidden"
	"github.com/etcdha/etcdha/status"
	"github.com/etcdha/etcdha/storage"
)

// cache holds the last known contents of a store. Unchanged backups are not read again, so a refresh needs little more
// than one listing.
type cache struct {
	// token is a mutex that allows one refresh at a time. It is a channel, so that a context can cancel the wait.
	token chan struct{}

	mu      sync.Mutex
	store   status.Store             // state of the store, without the list of backups
	backups map[string]*cachedBackup // keyed by "lineage/id"; the map and its values are replaced, never modified

	listings *listings
	owner    atomic.Pointer[ownership] // nil until the store has been read

	withheldSince atomic.Pointer[time.Time] // when the newest backup became unreadable; nil if it is readable

	hidden hidden.View
	search atomic.Pointer[search] // nil before the first search, and if the store is not versioned

	log        atomic.Pointer[cachedLog]    // nil until the change log has been read, and if no capture is configured
	capture    atomic.Pointer[storeCapture] // nil unless this process is capturing into the store
	logChanged atomic.Bool
	logFailed  atomic.Pointer[time.Time] // when a job last found the change log damaged; nil if never
	logSizes   sync.Map                  // maps each earlier [status.Lineage] to the stored size of its change log, in bytes
}

func newCache(name string) *cache {
	v := &cache{token: make(chan struct{}, 1), store: status.Store{Name: name}}
	v.token <- struct{}{}
	return v
}

// backups refreshes the cache of a store and returns its contents. On error, it returns the previously cached contents.
// The backups are sorted by start time. Backups of other clusters with the same name are omitted.
func (w *Worker) backups(ctx context.Context, s *configuredStore) (status.Store, []*cachedBackup, error) {
	err := w.refresh(ctx, s)
	seen, backups := s.cache.contents()
	seen.Tampering = w.tampering(s)
	if err != nil {
		seen.Err, seen.Hint = err.Error(), fail.Hint(err)
	}
	return seen, backups, err
}

// contents returns the cached state of the store, and this cluster's backups sorted by start time.
func (v *cache) contents() (status.Store, []*cachedBackup) {
	v.mu.Lock()
	defer v.mu.Unlock()

	all := slices.SortedFunc(maps.Values(v.backups), func(a, b *cachedBackup) int {
		return cmp.Or(a.Started.Compare(b.Started), strings.Compare(a.lineage, b.lineage), strings.Compare(a.id, b.id))
	})

	store := v.store
	own := v.ownership()
	store.Namesakes = namesakes(own)
	return store, slices.DeleteFunc(all, func(k *cachedBackup) bool { return k.ID == "" || own.IsOther(k.lineage) })
}

// refresh updates the cache of a store, and returns at the latest when ctx ends. A refresh that hangs, for example on a dead
// mount, keeps the cache locked. No further refresh can start then, so hung goroutines do not pile up.
func (w *Worker) refresh(ctx context.Context, s *configuredStore) error {
	return w.withCacheLocked(ctx, s, func() error { return w.readStore(ctx, s) })
}

func (w *Worker) withCacheLocked(ctx context.Context, s *configuredStore, update func() error) error {
	select {
	case <-ctx.Done():
		return noResponseError(ctx)
	case <-s.cache.token:
	}

	_, err := callOrAbandon(ctx, w.Log, 0, func() (struct{}, error) {
		defer func() { s.cache.token <- struct{}{} }()
		return struct{}{}, update()
	})
	return err
}

// readStore reads a store's new and changed backups into its cache. It returns an error if no backup can be read, or if
// ctx ends early. If ctx ends, the backups read so far stay cached, so that the next refresh gets further.
func (w *Worker) readStore(ctx context.Context, s *configuredStore) error {
	c, err := w.openStore(ctx, s)
	if err != nil {
		return err
	}

	listed, err := w.listWithHidden(ctx, c)
	if err != nil {
		return err
	}

	found, err := w.readChanged(ctx, c, listed, s.cache.backups)
	if err == nil {
		err = w.findOwner(ctx, c, found)
	}

	seen := status.Store{Name: s.config.Name, URL: c.Store.String(), Read: w.Now()}
	if e, ok := c.raw.(storage.Expirer); ok {
		seen.Expires = e.Expires()
	}
	return s.cache.update(found, err, seen)
}

// readChanged returns a cache entry for each listed backup. It reuses the entries in before for unchanged backups, and
// reads the rest. If ctx ends, new backups that were not read have nil entries.
func (w *Worker) readChanged(
	ctx context.Context, v *openedStore, listed []snapshot.Listing, before map[string]*cachedBackup,
) ([]*cachedBackup, error) {
	found := make([]*cachedBackup, len(listed))
	var changed []int
	var mayBeBundled []snapshot.Listing // the bundle cannot help with a backup whose last read failed
	for i, l := range listed {
		found[i] = before[l.Lineage+"/"+l.ID]
		if !found[i].needsRead(l) {
			continue
		}

		changed = append(changed, i)
		if found[i] == nil || found[i].err == nil {
			mayBeBundled = append(mayBeBundled, l)
		}
	}
	v.LoadBundle(ctx, mayBeBundled)

	return found, snapshot.ReadEach(ctx, changed, func(ctx context.Context, _, i int) error {
		old := found[i]
		k, err := readSmall(ctx, w, func() *cachedBackup { return w.readBackup(ctx, v, listed[i], old) })
		if err == nil && (k.err == nil || ctx.Err() == nil) {
			found[i] = k
		}
		return ctx.Err()
	})
}

// update replaces the cached backups with found. A non-nil interrupted is the error that ended the refresh early, and
// means that found is incomplete.
func (v *cache) update(found []*cachedBackup, interrupted error, s status.Store) error {
	all := make(map[string]*cachedBackup, len(found))
	var failed []error
	for _, k := range found {
		if k == nil { // the backup has not been read yet
			continue
		}
		all[k.key()] = k
		if k.err != nil {
			failed = append(failed, k.err)
		}
		if k.refused != nil {
			s.Refused = append(s.Refused, *k.refused)
		}
	}

	allFailed := len(failed) > 0 && len(failed) == len(found)
	if interrupted == nil && allFailed && errors.Is(failed[0], storage.ErrUnavailable) {
		return failed[0]
	}

	v.mu.Lock()
	defer v.mu.Unlock()

	v.backups = all
	if interrupted == nil {
		v.store = s
		v.store.Unread = len(failed)
	}
	return interrupted
}

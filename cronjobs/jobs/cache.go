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

	"golang.org/x/sync/errgroup"

	"github.com/etcdha/etcdha/cronjobs/internal/bundle"
	"github.com/etcdha/etcdha/cronjobs/status"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/hidden"
	"github.com/etcdha/etcdha/storage"
)

// cache has the contents of a store. Unchanged backups are not read again, so that a refresh needs little more than
// one listing.
type cache struct {
	token chan struct{} // held by the current refresh; a channel, so that a context can end the wait

	mu    sync.Mutex
	store status.Store      // without its backups
	known map[string]*known // by lineage and id; the map and its values are replaced, never changed

	listings *listings
	owner    atomic.Pointer[ownership] // nil: not read yet

	hidden hidden.View
	search atomic.Pointer[search] // nil: none yet, or the store has no versions

	log        atomic.Pointer[knownLog]  // nil: not read yet, or the store gets no changes
	capturing  atomic.Pointer[capturing] // nil: this process does not capture into the store
	logChanged atomic.Bool
	logFailed  atomic.Pointer[time.Time] // when a job last found the log damaged; nil: never
	logSizes   sync.Map                  // stored bytes of the logs of earlier lineages, by their [status.Lineage]
}

func newCache(name string) *cache {
	v := &cache{token: make(chan struct{}, 1), store: status.Store{Name: name}}
	v.token <- struct{}{}
	return v
}

// backups refreshes the cache of a store, and returns its contents. After an error, these are the earlier ones. The backups
// are sorted by their start, and none is of another cluster with the same name.
func (w *Worker) backups(ctx context.Context, s *shelf) (status.Store, []*known, error) {
	err := w.refresh(ctx, s)
	seen, backups := s.cache.last()
	seen.Tampering = w.tampering(s)
	if err != nil {
		seen.Err, seen.Hint = err.Error(), fail.Hint(err)
	}
	return seen, backups, err
}

func (v *cache) last() (status.Store, []*known) {
	v.mu.Lock()
	defer v.mu.Unlock()
	all := slices.SortedFunc(maps.Values(v.known), func(a, b *known) int {
		return cmp.Or(a.Started.Compare(b.Started), strings.Compare(a.lineage, b.lineage), strings.Compare(a.id, b.id))
	})
	store, own := v.store, v.ownership()
	store.Namesakes = namesakes(own)
	return store, slices.DeleteFunc(all, func(k *known) bool { return k.ID == "" || own.IsOther(k.lineage) })
}

// refresh reads the changes of a store, and waits no longer than ctx. A refresh that hangs, as on a mount, keeps the
// token, so that there is at most one.
func (w *Worker) refresh(ctx context.Context, s *shelf) error {
	return w.refreshIf(ctx, s, func() bool { return true })
}

func (w *Worker) refreshIf(ctx context.Context, s *shelf, isNeeded func() bool) error {
	select {
	case <-ctx.Done():
		return silent(ctx)
	case <-s.cache.token:
	}
	_, err := within(ctx, w.Log, 0, func() (struct{}, error) {
		defer func() { s.cache.token <- struct{}{} }()
		if !isNeeded() {
			return struct{}{}, nil
		}
		return struct{}{}, w.read(ctx, s)
	})
	return err
}

// read reads what has changed. It returns an error if no backup can be read, or if ctx ends before all are read. In the
// second case it keeps what it has read, so that the next refresh gets further.
func (w *Worker) read(ctx context.Context, s *shelf) error {
	c, err := w.vault(ctx, s)
	if err != nil {
		return err
	}
	b := c.useBundle()
	listed, err := w.listWithHidden(ctx, c)
	if err != nil {
		return err
	}
	found, err := w.readChanged(ctx, c, b, listed, s.cache.known)
	if err == nil {
		err = w.findOwner(ctx, c, found)
	}
	seen := status.Store{Name: s.config.Name, URL: c.Store.String(), Read: w.Now()}
	if e, ok := c.plain.(storage.Expirer); ok {
		seen.Expires = e.Expires()
	}
	return s.cache.keep(found, err, seen)
}

// readChanged returns each listed backup, from before if it is unchanged. If ctx ends, the entries of unread backups are nil.
func (w *Worker) readChanged(
	ctx context.Context, v *vault, b *bundle.Store, listed []snapshot.Listing, before map[string]*known,
) ([]*known, error) {
	found := make([]*known, len(listed))
	var changed []int
	unreadable := 0 // no bundle helps with these
	for i, l := range listed {
		found[i] = before[l.Lineage+"/"+l.ID]
		if found[i].changed(l) {
			changed = append(changed, i)
		}
		if found[i] != nil && found[i].err != nil {
			unreadable++
		}
	}
	isBundled := len(changed)-unreadable >= bundle.Worthwhile
	if isBundled {
		w.loadBundle(ctx, b, listed)
	}
	var group errgroup.Group
	group.SetLimit(smallReads)
	for _, i := range changed {
		l, old := listed[i], found[i]
		group.Go(func() error {
			read := func() *known { return w.know(ctx, v, l, old) }
			k, err := small(ctx, w, read)
			if isBundled && err == nil && k.err != nil { // only an original can show damage
				b.Drop(l.ID)
				k, err = small(ctx, w, read)
			}
			if err == nil && (k.err == nil || ctx.Err() == nil) {
				found[i] = k
			}
			return ctx.Err()
		})
	}
	return found, group.Wait()
}

// keep stores what was found. If interrupted is not nil, the refresh was interrupted, and found is incomplete.
func (v *cache) keep(found []*known, interrupted error, s status.Store) error {
	all := make(map[string]*known, len(found))
	var failed []error
	for _, k := range found {
		if k == nil { // not read yet
			continue
		}
		all[k.key()] = k
		if k.err != nil {
			failed = append(failed, k.err)
		}
	}
	if interrupted == nil && len(failed) > 0 && len(failed) == len(found) && errors.Is(failed[0], storage.ErrUnavailable) {
		return failed[0]
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	v.known = all
	if interrupted == nil {
		v.store = s
		v.store.Unread = len(failed)
	}
	return interrupted
}

package hidden

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/storage"
)

// changes is the state of the search in one change log.
type changes struct {
	lineage
	searched bool

	hidden      []time.Time // when each object of the last search was hidden
	lockedUntil time.Time   // of the newest of them; zero if it was not locked then
}

// Changes returns the number of hidden objects in the change logs that are still locked, and says what was done to them.
func (v *View) Changes() (n int, what string) {
	v.mu.Lock()
	defer v.mu.Unlock()
	var times []time.Time
	for _, c := range v.logs {
		if c.lockedUntil.After(v.Now()) {
			times = append(times, c.hidden...)
		}
	}
	if len(times) == 0 {
		return 0, ""
	}
	return len(times), "locked change log segments were deleted or overwritten" + when(times)
}

// ForgetChanges makes the next listing of each change log search it again.
func (v *View) ForgetChanges() {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, c := range v.logs {
		c.searched = false
	}
}

// findChanges adds the hidden objects below prefix, if that is a change log which was not searched yet.
func (v *View) findChanges(ctx context.Context, store storage.Store, prefix string) error {
	v.mu.Lock()
	c, versions := v.logs[prefix], v.versions
	isDue := c != nil && !c.searched
	v.mu.Unlock()
	if !isDue {
		return nil
	}
	parts := strings.Split(prefix, "/")
	found, err := (&changelog.Log{Store: store, Cluster: parts[0], Lineage: parts[1]}).Hidden(ctx, versions, c.since)
	if err != nil {
		return err
	}
	if found, err = v.withoutPruned(ctx, found, c.newest); err != nil {
		return err
	}
	var until time.Time
	if len(found) > 0 {
		until, _ = v.brokenLock(ctx, found[len(found)-1]) // only for the alert: its error must not stop a restore
	}
	v.mu.Lock()
	defer v.mu.Unlock()
	var times []time.Time
	for _, o := range found {
		v.objects[o.Key], times = o, append(times, o.Hidden)
	}
	c.hidden, c.lockedUntil = slices.Clone(times), until
	if c.searched = true; len(found) > 0 {
		v.Log.Warn("captured changes were deleted or overwritten"+when(times)+
			": the store keeps earlier versions of these objects, so etcdha uses the oldest version of each",
			"store", store.String(), "objects", len(found))
	}
	return nil
}

// withoutPruned omits what a prune removes: the oldest changes before the newest backup, after the end of their locks.
func (v *View) withoutPruned(ctx context.Context, found []storage.Version, newest time.Time) ([]storage.Version, error) {
	for !v.All && len(found) > 0 && found[0].Modified.Before(newest) {
		if until, err := v.brokenLock(ctx, found[0]); err != nil || !until.IsZero() {
			return found, err
		}
		found = found[1:]
	}
	return found, nil
}

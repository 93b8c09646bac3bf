package hidden

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/storage"
)

// logSearch is the state of the search for hidden objects in one change log.
type logSearch struct {
	lineage
	searched bool

	// hidden holds the time at which each object found by the last search was deleted or overwritten.
	hidden []time.Time

	// lockedUntil is when the lock of the newest hidden object ends. It is zero if the object was not locked when it was hidden.
	lockedUntil time.Time
}

// Changes returns the number of change log objects that were deleted or overwritten, and a message that says when this
// happened. The objects of a change log are counted only while the newest of those objects is still locked.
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
	return len(times), "locked change log segments were deleted or overwritten" + formatTimeRange(times)
}

// ForgetChanges causes each change log to be searched for hidden objects again when it is next listed.
func (v *View) ForgetChanges() {
	v.mu.Lock()
	defer v.mu.Unlock()
	for _, c := range v.logs {
		c.searched = false
	}
}

// findChanges searches the change log under the given key prefix for deleted or overwritten objects, and records their old
// versions in v. It does nothing unless [View.Find] has selected this log for a search because its objects may be locked.
// It also does nothing if the log was already searched.
func (v *View) findChanges(ctx context.Context, store storage.Store, prefix string) error {
	v.mu.Lock()
	c := v.logs[prefix]
	versions := v.versions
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
		// Ignore the error. The result is used only for an alert, and a failure must not stop a restore.
		until, _ = v.brokenLock(ctx, found[len(found)-1])
	}

	v.mu.Lock()
	defer v.mu.Unlock()

	var times []time.Time
	for _, o := range found {
		v.objects[o.Key] = o
		times = append(times, o.Hidden)
	}
	c.hidden = slices.Clone(times)
	c.lockedUntil = until
	c.searched = true

	if len(found) > 0 {
		v.Log.Warn("captured changes were deleted or overwritten"+formatTimeRange(times)+
			": the store keeps earlier versions of these objects, so etcdha uses the oldest version of each",
			"store", store.String(), "objects", len(found))
	}

	return nil
}

// withoutPruned drops object versions from the start of the list if a regular prune may have deleted them. This is the case for
// a version that predates the newest backup, and was deleted only after its lock had expired.
func (v *View) withoutPruned(ctx context.Context, found []storage.Version, newest time.Time) ([]storage.Version, error) {
	for !v.All && len(found) > 0 && found[0].Modified.Before(newest) {
		if until, err := v.brokenLock(ctx, found[0]); err != nil || !until.IsZero() {
			return found, err
		}
		found = found[1:]
	}
	return found, nil
}

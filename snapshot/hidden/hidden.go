// Package hidden finds backups that were deleted or overwritten in a versioned store, and makes them visible again.
//
// A lock protects a version of an object, but not the object's name: anyone with permission to delete can hide the version
// behind a delete marker. etcdha never modifies its objects, so the oldest version is the original. A prune never deletes
// a locked backup, so a backup that was hidden while locked has been tampered with. The package never modifies the store.
package hidden

import (
	"cmp"
	"context"
	"log/slog"
	"maps"
	"path"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/storage"
)

// View holds the hidden objects of one versioned store: objects that were deleted or overwritten, but still exist as old
// versions. Its methods may be called concurrently.
type View struct {
	All bool // include objects that were not locked, such as pruned backups
	Now func() time.Time
	Log *slog.Logger // receives warnings about hidden change log objects

	// unlocked caches which versions were hidden without a lock, to avoid repeated requests. Each entry consists of the
	// object key and the version id.
	unlocked sync.Map

	mu       sync.Mutex
	versions storage.Versioner
	backups  []Backup
	objects  map[string]storage.Version // deleted or overwritten objects, by key
	logs     map[string]*logSearch      // change logs of the locked lineages, by prefix
}

// Patience is the longest time that a new backup may be delayed by the search for deleted or overwritten objects.
const Patience = 10 * time.Second

// Backup describes a backup in which some objects were deleted or overwritten, and survive only as old versions.
type Backup struct {
	ID string `json:"-"`

	// Deleted is true if the backup was deleted, and false if it was overwritten.
	Deleted bool `json:"deleted"`

	// Time is when the backup was hidden, or zero if the store does not report it.
	Time time.Time `json:"time,omitzero"`

	// LockedUntil is when the backup's lock ends. It is zero if the backup was not locked when it was hidden, or if
	// [View.All] is set.
	LockedUntil time.Time `json:"lockedUntil,omitzero"`

	objects []storage.Version
}

// String describes whether the backup was deleted or overwritten, and when its lock ends.
func (b *Backup) String() string {
	if b.LockedUntil.IsZero() {
		return verb(b.Deleted)
	}
	return verb(b.Deleted) + ", locked until " + b.LockedUntil.UTC().Format(time.DateOnly)
}

// Find searches for the hidden backups of a cluster, or of all clusters if cluster is "". On success, the result
// replaces the previous result. A change log is searched later, when it is first listed.
func (v *View) Find(ctx context.Context, store storage.Versioner, cluster string) error {
	if !v.All {
		if may, err := store.MayLock(ctx); !may || err != nil {
			return err
		}
	}

	dirs, err := lineages(ctx, store, cluster)
	if err != nil {
		return err
	}

	var backups []Backup
	logs := make(map[string]lineage)
	for _, dir := range dirs {
		l, err := v.readLineage(ctx, store, dir)
		if err != nil {
			return err
		}
		backups = append(backups, l.hidden...)
		if l.isLocked {
			logs[dir+changelog.Dir+"/"] = l
		}
	}

	v.replace(store, backups, logs)
	return nil
}

func (v *View) replace(store storage.Versioner, backups []Backup, logs map[string]lineage) {
	v.mu.Lock()
	defer v.mu.Unlock()

	if v.objects == nil {
		v.objects = make(map[string]storage.Version)
		v.logs = make(map[string]*logSearch)
	}

	// v.objects holds old object versions of both backups and change logs. Replace the entries for backups with the new
	// search results, and keep the entries for change logs.
	maps.DeleteFunc(v.objects, func(key string, _ storage.Version) bool { return v.logs[path.Dir(key)+"/"] == nil })
	for _, b := range backups {
		for _, o := range b.objects {
			v.objects[o.Key] = o
		}
	}

	for prefix, l := range logs {
		c := *cmp.Or(v.logs[prefix], new(logSearch))
		// If an earlier search found deleted or overwritten objects in this change log, and they are still locked, keep
		// that search's start time. A newer backup would move the start time forward, but it does not undo the tampering.
		if c.lockedUntil.After(v.Now()) && c.since.Before(l.since) {
			l.since = c.since
		}
		c.lineage = l
		c.searched = c.searched && len(backups) <= len(v.backups)
		v.logs[prefix] = &c
	}

	v.versions = store
	v.backups = backups
}

// Backups returns the deleted or overwritten backups that [View.Find] has found.
func (v *View) Backups() []Backup {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.Clone(v.backups)
}

// Describe returns a message that says how many backups were deleted or overwritten, and when. It returns "" if backups is empty.
func Describe(backups []Backup) string {
	if len(backups) == 0 {
		return ""
	}

	var verbs []string
	var times []time.Time
	for _, b := range backups {
		verbs = append(verbs, verb(b.Deleted))
		times = append(times, b.Time)
	}
	slices.Sort(verbs)

	what := english.Plural(len(backups), "locked backup was", "locked backups were")
	if backups[0].LockedUntil.IsZero() {
		what = english.Plural(len(backups), "backup was", "backups were")
	}
	return what + " " + strings.Join(slices.Compact(verbs), " or ") + formatTimeRange(times)
}

func verb(deleted bool) string {
	if deleted {
		return "deleted"
	}
	return "overwritten"
}

// formatTimeRange formats the range of the nonzero times as " at T" or " between T1 and T2", for the end of a sentence.
func formatTimeRange(times []time.Time) string {
	times = slices.DeleteFunc(times, time.Time.IsZero)
	if len(times) == 0 {
		return ""
	}

	first := slices.MinFunc(times, time.Time.Compare).UTC().Format(time.RFC3339)
	last := slices.MaxFunc(times, time.Time.Compare).UTC().Format(time.RFC3339)
	if first == last {
		return " at " + first
	}
	return " between " + first + " and " + last
}

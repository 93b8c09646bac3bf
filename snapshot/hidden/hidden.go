// Package hidden finds backups that were deleted or overwritten in a store with versions, and shows them again.
//
// A lock protects a version, and not its name: any credential that may delete can put a marker on top of it. Objects of etcdha
// never change, so the oldest version is the original. A prune never deletes a locked backup, so a backup hidden before the end
// of its lock was tampered with. The package changes nothing in the store.
//
// It is not offered to other programs: see docs/testing.md.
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

// View has the hidden objects of one store. Its methods may be called concurrently.
type View struct {
	All bool // also what was not locked, such as pruned backups
	Now func() time.Time
	Log *slog.Logger // is told of hidden changes

	unlocked sync.Map // key and id of versions that were hidden without a lock, to save their requests

	mu       sync.Mutex
	versions storage.Versioner
	backups  []Backup
	objects  map[string]storage.Version // by key
	logs     map[string]*changes        // by prefix; only of locked lineages
}

// Patience is how long a search may delay a new backup.
const Patience = 10 * time.Second

// Backup is a backup with hidden objects.
type Backup struct {
	ID          string    `json:"-"`
	Deleted     bool      `json:"deleted"`              // otherwise overwritten
	Time        time.Time `json:"time,omitzero"`        // when that happened; zero if the store does not say
	LockedUntil time.Time `json:"lockedUntil,omitzero"` // zero if it was not locked then, or with [View.All]

	objects []storage.Version
}

// String says what was done to the backup, and how long its lock lasts.
func (b *Backup) String() string {
	if b.LockedUntil.IsZero() {
		return verb(b.Deleted)
	}
	return verb(b.Deleted) + ", locked until " + b.LockedUntil.UTC().Format(time.DateOnly)
}

// Find looks for the hidden backups of a cluster, or of all clusters for "". It replaces what was found before, unless it
// returns an error. Hidden changes are looked for when their log is first listed.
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
		if backups = append(backups, l.hidden...); l.isLocked {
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
		v.objects, v.logs = make(map[string]storage.Version), make(map[string]*changes)
	}
	maps.DeleteFunc(v.objects, func(key string, _ storage.Version) bool { return v.logs[path.Dir(key)+"/"] == nil })
	for _, b := range backups {
		for _, o := range b.objects {
			v.objects[o.Key] = o
		}
	}
	for prefix, l := range logs {
		c := *cmp.Or(v.logs[prefix], new(changes))
		if c.lockedUntil.After(v.Now()) && c.since.Before(l.since) { // a newer backup does not undo the tampering
			l.since = c.since
		}
		c.lineage, c.searched = l, c.searched && len(backups) <= len(v.backups)
		v.logs[prefix] = &c
	}
	v.versions, v.backups = store, backups
}

// Backups returns the hidden backups.
func (v *View) Backups() []Backup {
	v.mu.Lock()
	defer v.mu.Unlock()
	return slices.Clone(v.backups)
}

// Describe says what was done to some backups, and when. It returns "" for none.
func Describe(backups []Backup) string {
	if len(backups) == 0 {
		return ""
	}
	var verbs []string
	var times []time.Time
	for _, b := range backups {
		verbs, times = append(verbs, verb(b.Deleted)), append(times, b.Time)
	}
	slices.Sort(verbs)
	what := english.Plural(len(backups), "locked backup was", "locked backups were")
	if backups[0].LockedUntil.IsZero() {
		what = english.Plural(len(backups), "backup was", "backups were")
	}
	return what + " " + strings.Join(slices.Compact(verbs), " or ") + when(times)
}

func verb(deleted bool) string {
	if deleted {
		return "deleted"
	}
	return "overwritten"
}

// when returns the range of the known times, as the end of a sentence.
func when(times []time.Time) string {
	if times = slices.DeleteFunc(times, time.Time.IsZero); len(times) == 0 {
		return ""
	}
	first := slices.MinFunc(times, time.Time.Compare).UTC().Format(time.RFC3339)
	last := slices.MaxFunc(times, time.Time.Compare).UTC().Format(time.RFC3339)
	if first == last {
		return " at " + first
	}
	return " between " + first + " and " + last
}

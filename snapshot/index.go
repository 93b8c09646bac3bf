package snapshot

import (
	"context"
	"path"
	"slices"
	"time"

	"github.com/etcdha/etcdha/storage"
)

// Listing is a committed backup as far as the names of its objects describe it. While
// its records are the same, the backup has not changed, because objects are never
// overwritten.
type Listing struct {
	ID, Lineage string
	Records     int    // reports, holds and releases
	Newest      string // key of the last of them, in the order of keys
	Signed      bool   // there is a signature; it has not been checked

	backup  Backup
	objects []storage.Object
}

// Index lists the committed backups in the order of their keys. It needs one listing
// and reads no manifest.
func (c *Catalog) Index(ctx context.Context) ([]Listing, error) {
	all, err := c.entries(ctx, c.prefix())
	return committed(all), err
}

// committed returns the entries that are backups.
func committed(all []*entry) []Listing {
	var listed []Listing
	for _, e := range all {
		if !e.committed() {
			continue
		}
		l := Listing{ID: e.id(), Lineage: e.lineage(), backup: Backup{prefix: e.prefix, reports: e.below(reportsDir), holds: e.below(holdsDir)}}
		l.objects = e.objects
		l.Signed = slices.ContainsFunc(e.objects, func(o storage.Object) bool { return path.Base(o.Key) == signatureName })
		l.Records = len(l.backup.reports) + len(l.backup.holds)
		for _, key := range slices.Concat(l.backup.reports, l.backup.holds) {
			l.Newest = max(l.Newest, key)
		}
		listed = append(listed, l)
	}
	return listed
}

// readNewest reads manifests, the newest first, until enough returns true. It passes
// them to enough in groups: each group is older than the one before it, and is sorted
// oldest first. Backups of the same second are in the same group, because an id has
// its time in seconds.
//
// It reads one backup first, which is usually sufficient, and doubles the size of
// each further group, so that a long search takes few round trips.
func (c *Catalog) readNewest(ctx context.Context, listed []Listing, enough func([]*Backup) (bool, error)) ([]Problem, error) {
	listed = slices.SortedStableFunc(slices.Values(listed), func(a, b Listing) int { return b.began().Compare(a.began()) })
	var problems []Problem
	for size := 1; len(listed) > 0; size *= 2 {
		n := min(size, len(listed))
		for n < len(listed) && listed[n].began().Equal(listed[n-1].began()) {
			n++
		}
		backups, unreadable, err := c.readManifests(ctx, listed[:n])
		if err != nil {
			return nil, err
		}
		problems = append(problems, unreadable...)
		if len(backups) > 0 {
			if done, err := enough(backups); done || err != nil {
				return problems, err
			}
		}
		listed = listed[n:]
	}
	return problems, nil
}

// Read reads the manifest of a backup of an index.
func (c *Catalog) Read(ctx context.Context, l Listing) (*Backup, error) {
	b := l.backup
	if b.Manifest != nil { // see [Catalog.lines]
		return &b, nil
	}
	var err error
	b.Manifest, _, err = c.readManifest(ctx, b.prefix)
	return &b, err
}

// Gone reports whether a backup has been removed since it was listed.
func (c *Catalog) Gone(ctx context.Context, b *Backup) (bool, error) {
	all, err := c.entries(ctx, b.prefix+"/")
	return err == nil && (len(all) == 0 || !all[0].committed()), err
}

// LacksObjects reports whether an object that the manifest names is missing, or has another size. It lists the backup again,
// because a listing is not atomic. A backup that has been removed lacks nothing.
func (c *Catalog) LacksObjects(ctx context.Context, b *Backup) (bool, error) {
	all, err := c.entries(ctx, b.prefix+"/")
	listed := committed(all)
	return err == nil && len(listed) > 0 && !listed[0].HasObjectsOf(b.Manifest), err
}

// ReportedAt returns the time in the name of the newest report of the given kinds,
// whatever its result. It is zero if there is none.
func (b *Backup) ReportedAt(kinds ...string) time.Time {
	var newest time.Time
	for _, key := range b.reports {
		if at, ok := reportTime(key); ok && ofKind(key, kinds) && at.After(newest) {
			newest = at
		}
	}
	return newest
}

// IsHeld is [Backup.Held].
func (l Listing) IsHeld() bool { return l.backup.Held() }

// HasFiles reports whether the backup has an archive of host files.
func (l Listing) HasFiles() bool {
	return slices.ContainsFunc(l.objects, func(o storage.Object) bool { return path.Base(o.Key) == filesName })
}

// HasObjectsOf reports whether the objects that a manifest names are listed with their sizes.
func (l Listing) HasObjectsOf(m *Manifest) bool {
	has := func(name string, size int64) bool {
		return slices.ContainsFunc(l.objects, func(o storage.Object) bool { return path.Base(o.Key) == name && o.Size == size })
	}
	return has(m.Stored.Name, m.Stored.Size) && (m.Files == nil || has(m.Files.Name, m.Files.Size))
}

// Began returns when the backup began, to the second, from its id. ok is false if the id
// has no time.
func (l Listing) Began() (t time.Time, ok bool) { return idTime(l.ID) }

func (l Listing) began() time.Time {
	t, _ := l.Began()
	return t
}

// ReportedAt is [Backup.ReportedAt].
func (l Listing) ReportedAt(kinds ...string) time.Time { return l.backup.ReportedAt(kinds...) }

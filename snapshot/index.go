package snapshot

import (
	"context"
	"path"
	"slices"
	"time"

	"github.com/etcdha/etcdha/storage"
)

// Listing describes a backup using only the names of its objects in the store. Only a backup that has a manifest gets a
// Listing. Objects are never overwritten, so a backup is unchanged as long as the names of its reports and holds are the
// same.
type Listing struct {
	ID, Lineage string
	Records     int    // the number of reports, holds and releases
	Newest      string // the object key of the record that sorts last
	Signed      bool   // a signature exists, but has not been verified

	backup  Backup
	objects []storage.Object
}

// Index lists the committed backups in the order of their keys. It needs one listing
// and reads no manifest.
func (c *Catalog) Index(ctx context.Context) ([]Listing, error) {
	all, err := c.allEntries(ctx)
	return listingsOf(all), err
}

// listingsOf returns a Listing for each entry that has a manifest.
func listingsOf(all []*entry) []Listing {
	var listed []Listing
	for _, e := range all {
		if !e.isCommitted() {
			continue
		}

		l := Listing{ID: e.id(), Lineage: e.lineage(), objects: e.objects}
		l.backup = Backup{prefix: e.prefix, reports: e.keysIn(reportsDir), holds: e.keysIn(holdsDir), entry: e}
		l.Signed = slices.ContainsFunc(e.objects, func(o storage.Object) bool { return path.Base(o.Key) == signatureName })
		l.Records = len(l.backup.reports) + len(l.backup.holds)
		for _, key := range slices.Concat(l.backup.reports, l.backup.holds) {
			l.Newest = max(l.Newest, key)
		}
		listed = append(listed, l)
	}

	return listed
}

// Gone reports whether a backup has been removed since it was listed.
func (c *Catalog) Gone(ctx context.Context, b *Backup) (bool, error) {
	all, err := c.entries(ctx, b.prefix+"/")
	return err == nil && (len(all) == 0 || !all[0].isCommitted()), err
}

// LacksObjects reports whether an object named in the manifest is missing or has the wrong size. It lists the backup's objects
// again, because listings are not atomic and the earlier listing may have missed an object. It returns false if the whole
// backup has been removed.
func (c *Catalog) LacksObjects(ctx context.Context, b *Backup) (bool, error) {
	all, err := c.entries(ctx, b.prefix+"/")
	listed := listingsOf(all)
	return err == nil && len(listed) > 0 && !listed[0].HasObjectsOf(b.Manifest), err
}

// ReportedAt returns the time of the newest report of the given kinds, passed or failed. The time comes from the
// report's name. It is zero if there is no such report.
func (b *Backup) ReportedAt(kinds ...string) time.Time {
	var newest time.Time
	for _, key := range b.reports {
		if at, ok := reportTime(key); ok && isOfKind(key, kinds) && at.After(newest) {
			newest = at
		}
	}
	return newest
}

// IsHeld reports whether a hold protects the backup from pruning.
func (l Listing) IsHeld() bool { return l.backup.Held() }

// HasFiles reports whether the backup has an archive of host files.
func (l Listing) HasFiles() bool {
	return slices.ContainsFunc(l.objects, func(o storage.Object) bool { return path.Base(o.Key) == filesName })
}

// HasObjectsOf reports whether the listing contains every object named in m, with the right size.
func (l Listing) HasObjectsOf(m *Manifest) bool {
	has := func(name string, size int64) bool {
		return slices.ContainsFunc(l.objects, func(o storage.Object) bool { return path.Base(o.Key) == name && o.Size == size })
	}
	return has(m.Stored.Name, m.Stored.Size) && (m.Files == nil || has(m.Files.Name, m.Files.Size))
}

// Began returns the backup's start time as encoded in its id, in whole seconds. ok is false if the id contains no time.
func (l Listing) Began() (t time.Time, ok bool) { return idTime(l.ID) }

func (l Listing) began() time.Time {
	t, _ := l.Began()
	return t
}

// ReportedAt returns the time of the newest report of the given kinds; see [Backup.ReportedAt].
func (l Listing) ReportedAt(kinds ...string) time.Time { return l.backup.ReportedAt(kinds...) }

package hidden

import (
	"cmp"
	"context"
	"regexp"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/clutter"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage"
)

// Names of directories and files in a store; see docs/store-format.md.
const (
	snapshotsDir = "snapshots/"
	manifestName = "manifest.json"
)

var lineageDir = regexp.MustCompile(`/[0-9a-f]+-[0-9a-f]{8}/$`)

const (
	// maxClusters limits how many top-level directories are searched if no cluster name is given. The bucket may be
	// shared with other applications.
	maxClusters = 200

	// clockSkew is the maximum difference between a host's clock and the store's clock. S3 refuses requests with a larger skew.
	clockSkew = 15 * time.Minute
)

// lineages returns the lineage directories of a cluster. If cluster is "", it returns the directories of all clusters.
func lineages(ctx context.Context, store storage.Versioner, cluster string) (dirs []string, _ error) {
	clusters := 0
	for dir, err := range store.VersionDirs(ctx, strings.TrimPrefix(cluster+"/", "/")) {
		switch name := strings.TrimSuffix(dir, "/"); {
		case err != nil, clusters == maxClusters:
			return dirs, err
		case lineageDir.MatchString(dir):
			dirs = append(dirs, dir)
		case storage.CheckElement(name) == nil:
			below, err := lineages(ctx, store, name)
			if err != nil {
				return nil, err
			}
			dirs = append(dirs, below...)
			clusters++
		}
	}

	return dirs, nil
}

// backupVersions holds all versions of the objects of one backup.
type backupVersions struct {
	id       string
	manifest []storage.Version
	others   [][]storage.Version
}

// isIntact reports whether each object has only its current version. Such a backup hides nothing.
func (b *backupVersions) isIntact() bool {
	wasChanged := func(versions []storage.Version) bool { return len(versions) != 1 || !versions[0].Current }
	return !wasChanged(b.manifest) && !slices.ContainsFunc(b.others, wasChanged)
}

// listBackups returns the backups below prefix that have a current or hidden manifest, oldest first. Of the intact backups it returns at
// most the newest, so that its memory does not grow with the store.
func listBackups(ctx context.Context, store storage.Versioner, prefix string) (all []*backupVersions, _ error) {
	add := func(b *backupVersions) {
		if b.manifest == nil {
			return
		}
		if n := len(all); n > 0 && all[n-1].isIntact() {
			all = all[:n-1]
		}
		all = append(all, b)
	}

	b := new(backupVersions)
	for versions, err := range store.Versions(ctx, prefix, "") {
		if err != nil {
			return nil, err
		}

		id, name, _ := strings.Cut(strings.TrimPrefix(versions[0].Key, prefix), "/")
		if clutter.Is(name) {
			continue
		}

		if b.id != id {
			add(b)
			b = &backupVersions{id: id}
		}
		if name == manifestName {
			b.manifest = versions
		} else {
			b.others = append(b.others, versions)
		}
	}

	add(b)
	return all, nil
}

// lineage is the result of searching the object versions of one lineage.
type lineage struct {
	hidden   []Backup
	isLocked bool      // true if the change log must be searched, too
	since    time.Time // start of the period to search in the change log
	newest   time.Time // start time of the newest backup
}

// readLineage finds the deleted or overwritten backups of the lineage (cluster history) in dir. It also decides from which
// time on the lineage's change log must be searched for deleted or overwritten objects. That search starts at the newest
// backup that readLineage found to be deleted or overwritten or, if there is none, at the newest backup. Earlier changes
// are not searched, because a regular prune may have removed them.
func (v *View) readLineage(ctx context.Context, store storage.Versioner, dir string) (l lineage, _ error) {
	all, err := listBackups(ctx, store, dir+snapshotsDir)
	if err != nil || len(all) == 0 {
		return l, err
	}

	found := make([]Backup, len(all))
	err = snapshot.ReadEach(ctx, all, func(ctx context.Context, i int, b *backupVersions) (err error) {
		found[i], err = v.findHiddenObjects(ctx, b)
		return err
	})
	if err != nil {
		return l, err
	}
	l.hidden = slices.DeleteFunc(found, func(b Backup) bool { return len(b.objects) == 0 })

	newest := all[len(all)-1]
	l.newest = startTime(newest.id)
	switch {
	case v.All:
		l.isLocked = true
	case len(l.hidden) > 0:
		l.isLocked = true
		l.since = startTime(l.hidden[len(l.hidden)-1].ID).Add(-clockSkew)
	case newest.manifest[len(newest.manifest)-1].Current:
		until, err := newest.manifest[0].LockedUntil(ctx)
		l.isLocked = !until.IsZero()
		l.since = l.newest.Add(-clockSkew)
		return l, err
	}

	return l, nil
}

func startTime(id string) time.Time {
	at, _ := snapshot.Listing{ID: id}.Began()
	return at
}

// findHiddenObjects returns a Backup that lists the deleted or overwritten objects among the versions in s. The list is
// empty if the backup is intact, or if a regular prune removed it.
func (v *View) findHiddenObjects(ctx context.Context, s *backupVersions) (Backup, error) {
	b := Backup{ID: s.id}
	if err := v.addHidden(ctx, &b, s.manifest, time.Time{}); err != nil {
		return b, err
	}

	// A backup is committed when its manifest is written, so the manifest's modification time is the commit time. Use that
	// time only if the manifest has exactly one version and this version is current, because servers disagree on the times
	// of noncurrent versions.
	var commit time.Time
	if manifest := s.manifest[len(s.manifest)-1]; len(b.objects) == 0 {
		if !manifest.Current {
			return b, nil
		}
		if len(s.manifest) == 1 {
			commit = manifest.Modified
		}
	}

	for _, versions := range s.others {
		if err := v.addHidden(ctx, &b, versions, commit); err != nil {
			return b, err
		}
	}

	return b, nil
}

// addHidden takes all versions of one object of backup b. It adds the oldest version to b if that version was deleted or
// overwritten while it was locked. If b already lists such an object, the version need not have been locked, because a
// restore needs all objects of the backup.
//
// commit is the time at which the backup's manifest was written. Versions that were deleted or overwritten before then are
// skipped, because they belong to an earlier attempt to store the backup.
func (v *View) addHidden(ctx context.Context, b *Backup, versions []storage.Version, commit time.Time) error {
	for _, o := range versions {
		if !o.Hidden.IsZero() && o.Hidden.Before(commit) {
			continue
		}
		if o.IsShown(versions) {
			return nil
		}

		if len(b.objects) == 0 {
			until, err := v.brokenLock(ctx, o)
			if err != nil {
				return err
			}
			if until.IsZero() && !v.All {
				continue
			}
			b.Deleted = o.Deleted
			b.Time = o.Hidden
			b.LockedUntil = until
		}

		b.objects = append(b.objects, o)
		return nil
	}

	return nil
}

// brokenLock returns the expiry time of the lock on version o, if o was deleted or overwritten before that time. Otherwise
// it returns zero.
func (v *View) brokenLock(ctx context.Context, o storage.Version) (time.Time, error) {
	name := o.Key + " " + o.ID
	if _, known := v.unlocked.Load(name); known || v.All {
		return time.Time{}, nil
	}

	until, err := o.LockedUntil(ctx)
	if err != nil || until.After(cmp.Or(o.Hidden, v.Now())) {
		return until, err
	}

	v.unlocked.Store(name, nil)
	return time.Time{}, nil
}

package snapshot

import (
	"context"
	"errors"
	"path"
	"slices"

	"golang.org/x/sync/errgroup"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/storage"
)

// This file reads the manifests of listed backups. A reader first narrows the listing by the times and revisions in the ids. It then
// takes what the bundle has, and reads the rest at the same time.

// ReadEach calls read for all items, up to [storage.ParallelReads] at the same time. The first error cancels the other calls.
func ReadEach[T any](ctx context.Context, items []T, read func(ctx context.Context, i int, item T) error) error {
	group, ctx := errgroup.WithContext(ctx)
	group.SetLimit(storage.ParallelReads)
	for i, item := range items {
		group.Go(func() (err error) {
			defer fail.Catch(&err)
			return read(ctx, i, item)
		})
	}
	return group.Wait()
}

// List returns the readable backups, oldest first, and a Problem for each unreadable backup. It takes the records of older backups
// from the store's bundle, so it can miss damage that has left the size and the time of a record unchanged.
func (c *Catalog) List(ctx context.Context) ([]*Backup, []Problem, error) {
	listed, err := c.Index(ctx)
	if err != nil {
		return nil, nil, err
	}
	return c.readAll(ctx, listed)
}

// readAll reads the manifests of a listing, from the bundle where possible.
func (c *Catalog) readAll(ctx context.Context, listed []Listing) ([]*Backup, []Problem, error) {
	c.LoadBundle(ctx, listed)
	return c.readOrFail(ctx, listed)
}

// ReadOriginals is like [Catalog.List] for the given backups, but never uses the bundle. Neither do later reads of their reports.
// It is for callers that look for damage, or that decide what to delete.
func (c *Catalog) ReadOriginals(ctx context.Context, listed []Listing) ([]*Backup, []Problem, error) {
	unread := make([]*entry, len(listed))
	for i, l := range listed {
		unread[i] = &entry{prefix: l.backup.prefix, objects: l.objects}
	}
	return c.readOrFail(ctx, listingsOf(unread))
}

// readOrFail is like readManifests, but fails if the store delivers none of the manifests.
func (c *Catalog) readOrFail(ctx context.Context, listed []Listing) ([]*Backup, []Problem, error) {
	backups, problems, err := c.readManifests(ctx, listed)
	if err == nil && len(backups) == 0 {
		err = unavailableError(problems)
	}
	if err != nil {
		return nil, nil, err
	}
	return backups, problems, nil
}

// readNewest reads manifests from newest to oldest, and passes the backups to the callback until it returns true; see readInGroups.
func (c *Catalog) readNewest(ctx context.Context, listed []Listing, enough func([]*Backup) (bool, error)) ([]Problem, error) {
	listed = slices.SortedStableFunc(slices.Values(listed), func(a, b Listing) int { return b.began().Compare(a.began()) })
	return c.readInGroups(ctx, listed, enough)
}

// readInGroups reads manifests in the order of the listing, and passes the backups to the callback in groups until it returns true.
// Within a group, the backups are sorted oldest first. Neighbors that started in the same second are always in the same group,
// because their ids do not show their order.
//
// The first group has one backup, which is usually sufficient. The group size then doubles each time, so that a long search
// takes few round trips.
func (c *Catalog) readInGroups(ctx context.Context, listed []Listing, enough func([]*Backup) (bool, error)) ([]Problem, error) {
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

// readManifests reads the listed backups. It returns the readable backups, oldest first, and a Problem for each of the rest.
func (c *Catalog) readManifests(ctx context.Context, listed []Listing) ([]*Backup, []Problem, error) {
	backups := make([]*Backup, len(listed))
	problems := make([]Problem, len(listed))

	err := ReadEach(ctx, listed, func(ctx context.Context, i int, l Listing) error {
		b, err := c.Read(ctx, l)
		switch {
		case err == nil:
			backups[i] = b
		case ctx.Err() != nil:
			return err
		default:
			problems[i] = Problem{ID: l.ID, Lineage: l.Lineage, Err: err}
		}
		return nil
	})
	if err != nil {
		return nil, nil, err
	}

	backups = slices.DeleteFunc(backups, func(b *Backup) bool { return b == nil })
	slices.SortFunc(backups, byStart)
	return backups, slices.DeleteFunc(problems, func(p Problem) bool { return p.Err == nil }), nil
}

// unavailableError returns the first error among problems that is [storage.ErrUnavailable], or nil. Such an error can mean that
// the store lists its objects but cannot deliver their content.
//
// A caller that lists backups should return this error only if no backup was readable. A missing permission or a bad disk can
// make a single object unreadable, and that must not hide the other backups.
func unavailableError(problems []Problem) error {
	for _, p := range problems {
		if errors.Is(p.Err, storage.ErrUnavailable) {
			return p.Err
		}
	}
	return nil
}

// Read reads the manifest of a backup that [Catalog.Index] has listed. It reads a manifest only once for each listing.
func (c *Catalog) Read(ctx context.Context, l Listing) (*Backup, error) {
	b := l.backup
	if b.Manifest == nil {
		b.Manifest = c.cachedManifest(b.entry)
	}
	if b.Manifest != nil {
		return &b, nil
	}

	var err error
	b.Manifest, _, err = c.readManifest(ctx, b.prefix)
	if err == nil {
		b.entry.cached.Store(&cachedRecords{manifest: b.Manifest, isVerified: len(c.VerifyKeys) > 0})
	}
	return &b, err
}

// cachedRecords holds the records of a backup that have passed their checks. It is never modified.
type cachedRecords struct {
	manifest   *Manifest
	isVerified bool               // the signature of the manifest was checked
	reports    map[string]*Report // the reports that the bundle has, by object key
}

// cachedManifest returns the manifest that was read for an entry, or nil. A catalog with verify keys takes only a verified one.
func (c *Catalog) cachedManifest(e *entry) *Manifest {
	cached := e.cached.Load()
	if cached == nil || len(c.VerifyKeys) > 0 && !cached.isVerified {
		return nil
	}
	return cached.manifest
}

// cachedReport returns the copy of a report that [Catalog.LoadBundle] has found, or nil.
func (b *Backup) cachedReport(key string) *Report {
	if b.entry == nil {
		return nil
	}
	if cached := b.entry.cached.Load(); cached != nil {
		return cached.reports[key]
	}
	return nil
}

// readManifest reads the original of a manifest. It also returns the bytes as they are stored.
func (c *Catalog) readManifest(ctx context.Context, prefix string) (*Manifest, []byte, error) {
	return c.loadManifest(prefix, func(key string) ([]byte, error) { return c.readSmall(ctx, key) })
}

// loadManifest parses and checks the manifest of a backup. read returns the content of an object.
func (c *Catalog) loadManifest(prefix string, read func(key string) ([]byte, error)) (*Manifest, []byte, error) {
	data, err := read(path.Join(prefix, manifestName))
	if err != nil {
		return nil, nil, err
	}

	m, err := parseManifest(data, path.Base(prefix))
	if err != nil {
		return nil, nil, err
	}
	if backupPrefix(m.Cluster.Name, m.Cluster.Lineage, m.ID) != prefix {
		return nil, nil, fail.Verificationf("the manifest belongs to %s/%s, but is stored under %s",
			m.Cluster.Name, m.Cluster.Lineage, prefix)
	}

	if len(c.VerifyKeys) == 0 {
		return m, data, nil
	}

	signature, err := read(path.Join(prefix, signatureName))
	if errors.Is(err, storage.ErrNotExist) {
		return nil, nil, fail.As(fail.ErrVerification, errUnsigned)
	}
	if err != nil {
		return nil, nil, err
	}
	return m, data, checkSignature(c.VerifyKeys, data, signature)
}

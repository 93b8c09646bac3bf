package snapshot

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/storage"
)

// FindCopies reports for each listed backup whether another store has it with all its records, so that [Catalog.CopyWith] would add
// nothing. It lists that store once. It reads a manifest there only if the objects have other names or sizes, as after an encryption.
// It therefore finds no damage that has left the size of an object unchanged.
func (c *Catalog) FindCopies(ctx context.Context, backups []*Backup, to storage.Store, o CopyOptions) ([]bool, error) {
	target := &Catalog{Store: to, Cluster: c.Cluster, Lineage: c.Lineage, VerifyKeys: c.VerifyKeys, Now: c.Now}
	listed, err := target.Index(ctx)
	if err != nil {
		return nil, err
	}

	byPrefix := make(map[string]Listing)
	for _, l := range listed {
		byPrefix[l.backup.prefix] = l
	}

	isPresent := make([]bool, len(backups))
	return isPresent, ReadEach(ctx, backups, func(ctx context.Context, i int, b *Backup) error {
		l, isListed := byPrefix[b.prefix]
		isPresent[i] = isListed && target.isCompleteCopy(ctx, l, b, o)
		return ctx.Err()
	})
}

// isCompleteCopy reports whether the listed backup is a copy of b that needs no work. On any doubt, it leaves the decision to the copy.
func (c *Catalog) isCompleteCopy(ctx context.Context, l Listing, b *Backup, o CopyOptions) bool {
	lacks := func(key string) bool {
		return !slices.ContainsFunc(l.objects, func(object storage.Object) bool { return object.Key == key })
	}
	if slices.ContainsFunc(slices.Concat(b.reports, b.holds), lacks) {
		return false
	}

	existing := b
	if !slices.Equal(ownObjects(l.objects), ownObjects(b.entry.objects)) {
		var err error
		if existing, err = c.Read(ctx, l); err != nil {
			return false
		}
	}

	isSame := existing.DB == b.DB && l.HasObjectsOf(existing.Manifest)
	hasLeftover := slices.ContainsFunc(l.objects, func(object storage.Object) bool {
		name := path.Base(object.Key)
		return strings.HasPrefix(name, dataStem) && name != existing.Stored.Name
	})
	return isSame && !hasLeftover && !o.needsEncryption(existing)
}

// ownObjects returns the keys and sizes of the objects that a save writes. Records and the runbook are added later.
func ownObjects(objects []storage.Object) (own []storage.Object) {
	for _, o := range objects {
		dir := path.Base(path.Dir(o.Key))
		if dir != reportsDir && dir != holdsDir && path.Base(o.Key) != runbookName {
			own = append(own, storage.Object{Key: o.Key, Size: o.Size})
		}
	}
	return own
}

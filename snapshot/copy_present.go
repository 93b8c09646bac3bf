package snapshot

import (
	"context"
	"path"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/storage"
)

// FindCopies reports for each backup whether another store has it with all its records, so that [Catalog.Copy] would add
// nothing. It lists that store once, and reads the original manifests there. Of the other objects, it compares only names and sizes.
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

	existing, err := c.Read(ctx, l)
	if err != nil {
		return false
	}

	isSame := existing.DB == b.DB && l.HasObjectsOf(existing.Manifest)
	hasLeftover := slices.ContainsFunc(l.objects, func(object storage.Object) bool {
		name := path.Base(object.Key)
		return strings.HasPrefix(name, dataStem) && name != existing.Stored.Name
	})
	return isSame && !hasLeftover && !o.needsEncryption(existing)
}

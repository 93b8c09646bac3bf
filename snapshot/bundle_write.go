package snapshot

import (
	"context"
	"errors"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/snapshot/bundle"
	"github.com/etcdha/etcdha/storage"
)

// bundleBatch is the number of records that are held in memory, and read at the same time, while a bundle is written. Nobody waits
// for a bundle, and a pod has little memory, so it is far below [storage.ParallelReads].
const bundleBatch = 32

// RenewBundle writes a new bundle for all lineages of the cluster, if enough records have been added since the last one. It returns
// the obsolete bundles, which the caller should delete. It streams the listing and the records to limit its memory use.
func (c *Catalog) RenewBundle(ctx context.Context, now time.Time) (obsolete []storage.Object, _ error) {
	everything := *c
	everything.Lineage = ""

	bundles, isOutdated, err := everything.checkBundles(ctx)
	if err != nil {
		return nil, err
	}
	if !isOutdated {
		return bundles[:max(0, len(bundles)-1)], nil
	}

	err = everything.writeBundle(ctx, bundles, now)
	switch {
	case errors.Is(err, storage.ErrExist): // a concurrent job has saved the bundle
		return nil, nil
	case err != nil:
		return nil, err
	}
	return bundles, nil
}

// checkBundles lists the bundles, and reports whether the newest one lacks enough records to be rewritten. A store with few backups
// needs no bundle, and costs no request for one.
func (c *Catalog) checkBundles(ctx context.Context) (bundles []storage.Object, isOutdated bool, _ error) {
	backups := 0
	var newest []time.Time // the latest modification times of the records, oldest first
	for e, err := range c.scanEntries(ctx, c.prefix()) {
		if err != nil {
			return nil, false, err
		}

		if e.isCommitted() {
			backups++
		}
		for _, o := range e.bundled() {
			newest = append(newest, o.Modified)
		}
		slices.SortFunc(newest, time.Time.Compare)
		newest = newest[max(0, len(newest)-bundle.Worthwhile):]
	}
	if backups < bundle.Worthwhile || len(newest) < bundle.Worthwhile {
		return nil, false, nil
	}

	bundles, err := bundle.List(ctx, c.Store, c.Cluster)
	return bundles, len(bundles) == 0 || newest[0].After(bundles[len(bundles)-1].Modified), err
}

// writeBundle writes a bundle. It takes each record from the newest of the older bundles, or else reads the original.
func (c *Catalog) writeBundle(ctx context.Context, older []storage.Object, now time.Time) error {
	w, err := bundle.NewWriter()
	if err != nil {
		return err
	}
	copies := bundle.OpenNewest(ctx, c.Store, older)
	defer func() { _ = copies.Close() }() // the originals replace a damaged bundle

	var batch []storage.Object
	for e, err := range c.scanEntries(ctx, c.prefix()) {
		if err != nil {
			return err
		}

		batch = append(batch, e.bundled()...)
		if len(batch) < bundleBatch {
			continue
		}
		if err := c.addToBundle(ctx, w, batch, copies); err != nil {
			return err
		}
		batch = nil
	}

	if err := c.addToBundle(ctx, w, batch, copies); err != nil {
		return err
	}
	return w.Save(ctx, c.Store, c.Cluster, now)
}

// addToBundle adds records to a bundle. It skips damaged and unreadable records.
func (c *Catalog) addToBundle(ctx context.Context, w *bundle.Writer, records []storage.Object, copies *bundle.Reader) error {
	content := make([][]byte, len(records))
	for i, o := range records {
		content[i] = copies.Copy(o)
	}

	err := ReadEach(ctx, records, func(ctx context.Context, i int, o storage.Object) error {
		if !isIntact(o, content[i]) {
			content[i], _ = c.readSmall(ctx, o.Key) // whoever needs the record reads it again, and reports the error
		}
		return ctx.Err()
	})
	if err != nil {
		return err
	}

	for i, o := range records {
		if !isIntact(o, content[i]) {
			continue
		}
		if err := w.Add(o, content[i]); err != nil {
			return err
		}
	}
	return nil
}

// isIntact reports whether data has the listed size of a record, and matches its checksum. A signature has no checksum.
func isIntact(o storage.Object, data []byte) bool {
	_, matches := recordBody(data)
	return int64(len(data)) == o.Size && (matches || path.Base(o.Key) == signatureName)
}

// bundled returns the objects of an entry that belong into a bundle, in the order of their keys. These are the manifest, its signature,
// and the newest report of each kind, which decides the status of the backup.
func (e *entry) bundled() (objects []storage.Object) {
	if !e.isCommitted() {
		return nil
	}

	newest := make(map[string]string) // maps the label of a report to a key
	for _, key := range e.keysIn(reportsDir) {
		newest[reportLabel(key)] = key
	}

	for _, o := range e.objects {
		isManifest := o.Key == path.Join(e.prefix, manifestName) || o.Key == path.Join(e.prefix, signatureName)
		isDeciding := isManifest || newest[reportLabel(o.Key)] == o.Key
		if isDeciding && o.Size <= bundle.MaxRecord {
			objects = append(objects, o)
		}
	}
	return objects
}

// reportLabel returns the part of a report's name that follows the time.
func reportLabel(key string) string {
	_, label, _ := strings.Cut(path.Base(key), "-")
	return label
}

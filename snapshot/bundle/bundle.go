// Package bundle defines the format of a bundle: one object with copies of the manifests, signatures and reports of a cluster. A
// process can read all these records with one request instead of thousands.
//
// A bundle is only a cache. The store's listing determines which backups exist. A copy is returned only if the original is listed
// with the same size and modification time. The copies are exact, so readers verify checksums and signatures as usual. See
// docs/store-format.md for the format.
package bundle

import (
	"context"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/storage"
)

const (
	// Worthwhile is the minimum number of small requests that a bundle must save to be worth reading or rewriting.
	Worthwhile = 16

	// MaxRecord is the maximum size of an object in a bundle, in bytes. Most objects are about 2 KiB.
	MaxRecord = 64 << 10

	// maxArchive is the maximum unpacked size of a bundle, in bytes. It is enough for 100,000 backups.
	maxArchive = 1 << 30

	// window is the zstd window size, in bytes.
	window = 1 << 20

	nameFormat = "20060102T150405Z.tar.zst"
)

func dir(cluster string) string { return cluster + "/jobs/bundle/" }

// List returns the bundles of a cluster, oldest first by their modification time in the store.
func List(ctx context.Context, store storage.Store, cluster string) (all []storage.Object, _ error) {
	for o, err := range store.List(ctx, dir(cluster)) {
		if err != nil {
			return nil, err
		}
		if _, err := time.Parse(nameFormat, strings.TrimPrefix(o.Key, dir(cluster))); err == nil {
			all = append(all, o)
		}
	}

	slices.SortStableFunc(all, func(a, b storage.Object) int { return a.Modified.Compare(b.Modified) })
	return all, nil
}

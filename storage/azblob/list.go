package azblob

import (
	"context"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"

	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/internal/bucket"
)

// pageSize is the number of blobs per page of a listing. Azure's default of 5000 could exceed our size limit for responses.
const pageSize = 1000

// List implements [storage.Store]. It skips blobs whose names are not valid keys, and the directories of a hierarchical
// namespace.
func (s *store) List(ctx context.Context, prefix string) iter.Seq2[storage.Object, error] {
	return bucket.Objects(s.files(ctx, prefix))
}

// Browse implements [storage.Browser].
func (s *store) Browse(ctx context.Context) iter.Seq2[storage.File, error] { return s.files(ctx, "") }

func (s *store) files(ctx context.Context, prefix string) iter.Seq2[storage.File, error] {
	return func(yield func(storage.File, error) bool) {
		if !bucket.CanBeginKey(prefix) {
			return
		}

		marker := ""
		for {
			page, err := s.listPage(ctx, prefix, marker, pageSize, container.ListBlobsInclude{})
			if err != nil {
				yield(storage.File{}, fmt.Errorf("list %q: %w", prefix, storageError(ctx, err)))
				return
			}

			for _, item := range value(page.Segment).BlobItems {
				p := value(item.Properties)
				name, ok := strings.CutPrefix(value(item.Name), bucket.Name(s.prefix, ""))
				if ok && value(p.ResourceType) != "directory" && !yield(s.source(name, "").File(value(p.ContentLength), value(p.LastModified)), nil) {
					return
				}
			}

			marker = value(page.NextMarker)
			if marker == "" {
				return
			}
		}
	}
}

// listPage requests one page of a listing. A page may be empty even if more pages follow.
func (s *store) listPage(
	ctx context.Context, prefix, marker string, size int32, include container.ListBlobsInclude,
) (container.ListBlobsFlatResponse, error) {
	o := &container.ListBlobsFlatOptions{
		Prefix:     nilIfZero(bucket.Name(s.prefix, prefix)),
		Marker:     nilIfZero(marker),
		MaxResults: &size,
		Include:    include,
	}
	page, err := s.client.NewListBlobsFlatPager(o).NextPage(ctx)
	if err != nil {
		return page, err
	}
	return page, s.checkPage(page.ContainerName, marker, page.NextMarker)
}

// checkPage checks that a response lists this store's container, and that its marker advances. An unrelated response
// would make the store appear empty.
func (s *store) checkPage(listed *string, marker string, next *string) error {
	switch {
	case value(listed) != s.container:
		return protocol.Foreign("it is not a listing of container " + s.container)
	case marker != "" && value(next) == marker:
		return protocol.Foreign("the listing cannot be continued: its next-page marker is missing or repeated")
	}
	return nil
}

// ListDir implements [storage.DirLister].
func (s *store) ListDir(ctx context.Context, dir string) iter.Seq2[string, error] {
	return s.listDir(ctx, dir, container.ListBlobsInclude{})
}

func (s *store) listDir(ctx context.Context, dir string, include container.ListBlobsInclude) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		marker := ""
		for {
			o := &container.ListBlobsHierarchyOptions{
				Prefix:     nilIfZero(bucket.Name(s.prefix, dir)),
				Marker:     nilIfZero(marker),
				MaxResults: new(int32(pageSize)),
				Include:    include,
			}
			page, err := s.client.NewListBlobsHierarchyPager("/", o).NextPage(ctx)
			if err == nil {
				err = s.checkPage(page.ContainerName, marker, page.NextMarker)
			}
			if err != nil {
				yield("", fmt.Errorf("list %q: %w", dir, storageError(ctx, err)))
				return
			}

			var names []string
			for _, item := range value(page.Segment).BlobItems {
				names = append(names, value(item.Name))
			}
			for _, p := range value(page.Segment).BlobPrefixes {
				names = append(names, value(p.Name))
			}

			for _, entry := range bucket.Entries(s.prefix, names) {
				if entry != dir && !yield(entry, nil) {
					return
				}
			}

			marker = value(page.NextMarker)
			if marker == "" {
				return
			}
		}
	}
}

// Now returns the server's time in whole seconds, taken from the Date header of a listing.
func (s *store) Now(ctx context.Context) (time.Time, error) {
	page, err := s.listPage(ctx, "", "", 1, container.ListBlobsInclude{})
	switch {
	case err != nil:
		return time.Time{}, fmt.Errorf("cannot get the server's time: %w", storageError(ctx, err))
	case page.Date == nil:
		return time.Time{}, fmt.Errorf("%w: the server's response has no Date header", storage.ErrUnavailable)
	}
	return *page.Date, nil
}

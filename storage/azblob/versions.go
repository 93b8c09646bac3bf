package azblob

import (
	"context"
	"fmt"
	"iter"
	"strings"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore/policy"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/container"

	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/internal/bucket"
)

// MayLock implements [storage.Versioner]. It does not retry, so that callers do not wait twice for a server that is down.
func (s *store) MayLock(ctx context.Context) (bool, error) {
	if s.lockMode != "" {
		return true, nil
	}

	p, err := s.client.GetProperties(policy.WithRetryOptions(ctx, policy.RetryOptions{MaxRetries: -1}), nil)
	if code(err) != "" { // a SAS limited to one container may not make this request, so assume that locks are possible
		return true, nil
	}
	return value(p.IsImmutableStorageWithVersioningEnabled), storageError(ctx, err)
}

// VersionDirs implements [storage.Versioner].
func (s *store) VersionDirs(ctx context.Context, dir string) iter.Seq2[string, error] {
	return func(yield func(string, error) bool) {
		for name, err := range s.listDir(ctx, dir, container.ListBlobsInclude{Versions: true}) {
			if (err != nil || strings.HasSuffix(name, "/")) && !yield(name, err) {
				return
			}
		}
	}
}

// Versions implements [storage.Versioner]. Azure already lists a blob's versions oldest first. The start key is
// ignored, because Azure cannot start a listing at a given name.
func (s *store) Versions(ctx context.Context, prefix, _ string) iter.Seq2[[]storage.Version, error] {
	return func(yield func([]storage.Version, error) bool) {
		var all []storage.Version
		for v, err := range s.versions(ctx, prefix) {
			switch n := len(all); {
			case err != nil:
				yield(nil, err)
				return
			case n == 0:
			case all[0].Key == v.Key:
				all[n-1].Deleted = false
				all[n-1].Hidden = v.Modified
			case !yield(all, nil):
				return
			default:
				all = nil
			}
			all = append(all, v)
		}

		if len(all) > 0 {
			yield(all, nil)
		}
	}
}

func (s *store) versions(ctx context.Context, prefix string) iter.Seq2[storage.Version, error] {
	return func(yield func(storage.Version, error) bool) {
		marker := ""
		for {
			page, err := s.listPage(ctx, prefix, marker, pageSize, container.ListBlobsInclude{
				Versions:           true,
				ImmutabilityPolicy: true,
				LegalHold:          true,
			})
			if err != nil {
				yield(storage.Version{}, fmt.Errorf("list versions: %w", storageError(ctx, err)))
				return
			}

			for _, item := range value(page.Segment).BlobItems {
				if key, ok := bucket.Key(s.prefix, value(item.Name)); ok && !yield(s.versionOf(key, item), nil) {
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

// versionOf converts a listed blob to a [storage.Version]. It marks every noncurrent version as deleted; Versions
// corrects this for overwritten versions. Azure does not record the time of a deletion.
func (s *store) versionOf(key string, item *container.BlobItem) storage.Version {
	p := value(item.Properties)
	id := value(item.VersionID)
	until := value(p.ImmutabilityPolicyExpiresOn)
	current := id == "" || value(item.IsCurrentVersion)
	if value(p.LegalHold) {
		until = storage.Forever
	}

	return storage.Version{
		File: s.source(key, id).File(value(p.ContentLength), value(p.LastModified)),
		ID:   id, ETag: string(value(p.ETag)), Current: current, Deleted: !current,
		LockedUntil: func(context.Context) (time.Time, error) { return until, nil },
	}
}

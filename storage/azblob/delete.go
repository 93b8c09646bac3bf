package azblob

import (
	"context"
	"errors"
	"fmt"
	"path"

	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"

	"github.com/etcdha/etcdha/storage"
)

// Delete removes a blob unless it is locked. It checks for a lock first, because an account with versioning may accept the
// deletion of an immutable blob, and turn the blob into an old version. This check cannot see an immutability policy on the
// whole container. Such a policy shows only when the server refuses the deletion.
func (s *store) Delete(ctx context.Context, key string) error {
	switch lock, err := s.Lock(ctx, key); {
	case errors.Is(err, storage.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("delete %s: %w", key, err)
	case lock != "":
		return fmt.Errorf("delete %s: %w: %s", key, storage.ErrLocked, lock)
	}

	if err := s.deleteOne(ctx, key); err != nil {
		return err
	}

	// In a hierarchical namespace, remove empty parent directories, which would otherwise stay in listings. Azure
	// refuses to delete a directory that is not empty.
	for dir := path.Dir(key); dir != "." && s.sender.hierarchical.Load(); dir = path.Dir(dir) {
		if _, err := s.blob(dir).Delete(ctx, nil); err != nil {
			break
		}
	}
	return nil
}

// DeleteAll implements [storage.BatchDeleter]. It sends one request per blob. Azure does not charge for these requests.
func (s *store) DeleteAll(ctx context.Context, keys []string) error {
	for _, key := range keys {
		if err := storage.CheckKey(key); err != nil {
			return err
		}

		err := s.deleteOne(ctx, key)
		if errors.Is(err, storage.ErrLocked) && s.lockMode != "" {
			err = s.hide(ctx, key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// hide turns an immutable blob into an old version. Azure refuses to delete such a blob, so hide overwrites it with an
// empty version and deletes that version.
func (s *store) hide(ctx context.Context, key string) error {
	if _, err := s.blob(key).UploadBuffer(ctx, nil, nil); err != nil && code(err) != codeImmutable {
		return fmt.Errorf("delete %s: %w", key, storageError(ctx, err))
	}
	return s.deleteOne(ctx, key)
}

func (s *store) deleteOne(ctx context.Context, key string) error {
	_, err := s.blob(key).Delete(ctx, &blob.DeleteOptions{DeleteSnapshots: new(blob.DeleteSnapshotsOptionTypeInclude)})
	switch {
	case err == nil, code(err) == codeNotFound:
		return nil
	case code(err) == codeImmutable, code(err) == codeLegalHold:
		return fmt.Errorf("delete %s: %w: %s", key, storage.ErrLocked, code(err))
	default:
		return fmt.Errorf("delete %s: %w", key, storageError(ctx, err))
	}
}

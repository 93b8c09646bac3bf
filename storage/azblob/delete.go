package azblob

import (
	"context"
	"errors"
	"fmt"
	"path"

	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"

	"github.com/etcdha/etcdha/storage"
)

// Delete checks for a lock first: in an account with versions, a server may hide an immutable blob without an error. A
// policy of the whole container shows only when the server refuses.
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
	// With a hierarchical namespace, empty directories would stay in all listings. Azure deletes only empty directories.
	for dir := path.Dir(key); dir != "." && s.sender.hierarchical.Load(); dir = path.Dir(dir) {
		if _, err := s.blob(dir).Delete(ctx, nil); err != nil {
			break
		}
	}
	return nil
}

// DeleteAll implements [storage.BatchDeleter]. It takes one request a blob, for which Azure does not charge.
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

// hide makes an immutable blob an old version. Azure does not delete it, but accepts a new version, which can be deleted.
func (s *store) hide(ctx context.Context, key string) error {
	if _, err := s.blob(key).UploadBuffer(ctx, nil, nil); err != nil && code(err) != codeImmutable {
		return fmt.Errorf("delete %s: %w", key, failed(ctx, err))
	}
	return s.deleteOne(ctx, key)
}

func (s *store) deleteOne(ctx context.Context, key string) error {
	switch _, err := s.blob(key).Delete(ctx, &blob.DeleteOptions{DeleteSnapshots: new(blob.DeleteSnapshotsOptionTypeInclude)}); {
	case err == nil, code(err) == codeNotFound:
		return nil
	case code(err) == codeImmutable, code(err) == codeLegalHold:
		return fmt.Errorf("delete %s: %w: %s", key, storage.ErrLocked, code(err))
	default:
		return fmt.Errorf("delete %s: %w", key, failed(ctx, err))
	}
}

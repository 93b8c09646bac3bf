package s3

import (
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/etcdha/etcdha/storage"
)

// Delete removes an object unless it is locked. It checks for a lock first, because a versioned bucket would hide a
// locked object without an error. A versioned bucket keeps deleted objects as old versions until a lifecycle rule
// removes them.
func (s *Store) Delete(ctx context.Context, key string) error {
	if err := storage.CheckKey(key); err != nil {
		return err
	}

	switch lock, err := s.describeLock(ctx, key); {
	case errors.Is(err, storage.ErrNotExist):
		return nil
	case err != nil:
		return fmt.Errorf("delete %s: %w", key, err)
	case lock != "":
		return fmt.Errorf("delete %s: %w: %s", key, storage.ErrLocked, lock)
	}

	return s.deleteOne(ctx, key)
}

func (s *Store) deleteOne(ctx context.Context, key string) error {
	name := s.prefixed(key)
	_, err := s.client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &s.Bucket, Key: &name})
	if err = storageError(ctx, err); err != nil && !errors.Is(err, storage.ErrNotExist) {
		return fmt.Errorf("delete %s: %w", key, err)
	}
	return nil
}

// maxBatch is the maximum number of keys in a DeleteObjects request.
const maxBatch = 1000

// DeleteAll implements [storage.BatchDeleter].
func (s *Store) DeleteAll(ctx context.Context, keys []string) error {
	for batch := range slices.Chunk(keys, maxBatch) {
		request := new(types.Delete)
		for _, key := range batch {
			if err := storage.CheckKey(key); err != nil {
				return err
			}
			request.Objects = append(request.Objects, types.ObjectIdentifier{Key: new(s.prefixed(key))})
		}

		out, err := s.client.DeleteObjects(ctx, &s3.DeleteObjectsInput{Bucket: &s.Bucket, Delete: request})
		if err == nil && len(out.Deleted) == len(batch) {
			continue
		}

		// Fall back to single deletes. Some servers do not support DeleteObjects, or require a different checksum for it.
		for _, key := range batch {
			if err := s.deleteOne(ctx, key); err != nil {
				return err
			}
		}
	}
	return nil
}

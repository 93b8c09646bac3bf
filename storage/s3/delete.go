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

// Delete checks for a lock first: in a bucket with versions, a server hides a
// locked object without an error. Such a bucket keeps deleted objects as old
// versions until a lifecycle rule removes them.
func (s *Store) Delete(ctx context.Context, key string) error {
	if err := storage.CheckKey(key); err != nil {
		return err
	}
	switch lock, err := s.lock(ctx, key); {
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
	if err = failed(ctx, err); err != nil && !errors.Is(err, storage.ErrNotExist) {
		return fmt.Errorf("delete %s: %w", key, err)
	}
	return nil
}

// maxBatch is the limit of DeleteObjects.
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
		for _, key := range batch { // some servers lack the request, or want another checksum of it
			if err := s.deleteOne(ctx, key); err != nil {
				return err
			}
		}
	}
	return nil
}

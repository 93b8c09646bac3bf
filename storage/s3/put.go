package s3

import (
	"context"
	"fmt"
	"io"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/internal/bucket"
)

// Put creates the object with one PutObject or CompleteMultipartUpload request,
// which fails if the key exists. Then it checks that the server did everything
// that was requested.
func (s *Store) Put(ctx context.Context, key string, r io.Reader) error {
	if err := storage.CheckKey(key); err != nil {
		return err
	}
	if err := s.put(ctx, key, r); err != nil {
		return fmt.Errorf("put %s: %w", key, err)
	}
	return nil
}

func (s *Store) put(ctx context.Context, key string, r io.Reader) error {
	if _, ok := r.(storage.Appended); ok {
		return s.putAppended(ctx, key, r)
	}

	if err := s.checkAbsent(ctx, key); err != nil {
		return err
	}

	u, err := s.newUpload(ctx, key, r)
	if err != nil {
		return err
	}
	return u.finish(ctx, u.send(ctx))
}

// finish returns the final result of an upload, and cleans up after a failure.
func (u *upload) finish(ctx context.Context, sendErr error) error {
	err := u.outcome(ctx, sendErr)
	if sendErr != nil || err != nil || u.mayHaveOrphans {
		clean, cancel := bucket.CleanUp(ctx)
		defer cancel()
		u.abort(clean)
		if err != nil && (!u.in.Lasting || ctx.Err() == nil) {
			u.discard(clean)
		}
	}
	return err
}

// checkAbsent returns [storage.ErrExist] if the object exists, which avoids a useless upload. It uses a listing instead
// of HEAD, because a HEAD response has no body. The body of an error names the problem, such as a wrong bucket, access
// key or clock.
func (s *Store) checkAbsent(ctx context.Context, key string) error {
	name := s.prefixed(key)
	page, err := s.listPage(ctx, &s3.ListObjectsV2Input{Prefix: &name, MaxKeys: aws.Int32(1)})
	if err != nil {
		return storageError(ctx, err)
	}

	if len(page.Contents) > 0 && aws.ToString(page.Contents[0].Key) == name {
		return storage.ErrExist
	}
	return nil
}

// outcome determines whether a Put succeeded by inspecting the stored object. The upload's error alone is not reliable:
// if a successful response was lost, the retry fails because the object already exists.
func (u *upload) outcome(ctx context.Context, sendErr error) error {
	switch {
	case u.in.Err != nil:
		return u.in.Err
	case sendErr != nil && (!u.commitSent || ctx.Err() != nil):
		return storageError(ctx, sendErr)
	}

	object, err := u.head(ctx, u.key)
	switch {
	case sendErr == nil && err != nil:
		return fmt.Errorf("cannot check the object after uploading it: %w", err)
	case err == nil && u.owns(object.Metadata):
		return u.confirm(ctx, object)
	case err == nil, code(sendErr) == codeExists:
		return storage.ErrExist
	}
	return storageError(ctx, sendErr)
}

// owns reports whether this upload created the object with this metadata.
func (u *upload) owns(metadata map[string]string) bool { return metadata[idName] == u.in.ID }

// discard removes the object that a failed Put may have created. If the bucket is versioned and the object is locked, the
// object survives as an old version.
//
// discard first checks that this upload created the object, because some servers let another writer replace it. The check
// uses GET instead of HEAD, because the Put may have failed precisely because HEAD requests fail.
func (u *upload) discard(ctx context.Context) {
	if !u.commitSent {
		return
	}

	object, err := u.client.GetObject(ctx, &s3.GetObjectInput{Bucket: &u.Bucket, Key: &u.name})
	if err != nil {
		return
	}
	_ = object.Body.Close()
	if !u.owns(object.Metadata) {
		return
	}

	if object.VersionId != nil {
		if _, err := u.client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &u.Bucket, Key: &u.name, VersionId: object.VersionId}); err == nil {
			return
		}
	}

	// Ignore the error, because Put is already failing.
	_, _ = u.client.DeleteObject(ctx, &s3.DeleteObjectInput{Bucket: &u.Bucket, Key: &u.name})
}

// head returns the metadata of an object, or [storage.ErrNotExist].
func (s *Store) head(ctx context.Context, key string) (*s3.HeadObjectOutput, error) {
	name := s.prefixed(key)
	object, err := withFallbacks(s, readFallbacks, func(missing missingFeatures) (*s3.HeadObjectOutput, error) {
		return s.client.HeadObject(ctx, &s3.HeadObjectInput{Bucket: &s.Bucket, Key: &name, ChecksumMode: s.checksumMode(missing)})
	})
	return object, storageError(ctx, err)
}

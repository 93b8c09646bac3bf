package s3

import (
	"cmp"
	"context"
	"fmt"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/etcdha/etcdha/storage"
)

// Lock describes an object's retention period and legal hold. It returns "" if the object is not locked.
func (s *Store) Lock(ctx context.Context, key string) (string, error) {
	if err := storage.CheckKey(key); err != nil {
		return "", err
	}

	lock, err := s.describeLock(ctx, key)
	if err != nil {
		return "", fmt.Errorf("cannot read the lock status of %s: %w", key, err)
	}
	return lock, nil
}

// describeLock describes an object's active locks. It uses the server's clock, because the server decides when a lock expires.
func (s *Store) describeLock(ctx context.Context, key string) (string, error) {
	object, err := s.head(ctx, key)
	if err != nil {
		return "", err
	}

	now, ok := awsmiddleware.GetServerTime(object.ResultMetadata)
	if !ok {
		now = s.now()
	}

	var locks []string
	if until := aws.ToTime(object.ObjectLockRetainUntilDate); until.After(now) {
		locks = append(locks, fmt.Sprintf("%s until %s", object.ObjectLockMode, until.UTC().Format(time.RFC3339)))
	}
	if object.ObjectLockLegalHoldStatus == types.ObjectLockLegalHoldStatusOn {
		locks = append(locks, "legal hold")
	}
	return strings.Join(locks, ", "), nil
}

// ExtendLock implements [storage.LockExtender].
func (s *Store) ExtendLock(ctx context.Context, key string) error {
	if s.LockMode == "" {
		return nil
	}

	until := s.lockEnd()
	object, err := s.head(ctx, key)
	if err != nil || !aws.ToTime(object.ObjectLockRetainUntilDate).Before(until) {
		return err
	}

	mode := cmp.Or(object.ObjectLockMode, s.LockMode) // keep an existing mode, because changing it needs other permissions
	return s.setLock(ctx, key, object.VersionId, mode, until)
}

// setLock locks the current version of an object, and verifies that the server applied the lock.
func (s *Store) setLock(ctx context.Context, key string, version *string, mode types.ObjectLockMode, until time.Time) error {
	_, err := s.client.PutObjectRetention(ctx, &s3.PutObjectRetentionInput{Bucket: &s.Bucket, Key: new(s.prefixed(key)), VersionId: version,
		Retention: &types.ObjectLockRetention{Mode: types.ObjectLockRetentionMode(mode), RetainUntilDate: &until}})
	if err != nil {
		return storageError(ctx, err)
	}

	object, err := s.head(ctx, key)
	if err != nil {
		return err
	}
	return confirmLock(object, mode, until)
}

// lockEnd returns the expiry time of a lock that starts now.
func (s *Store) lockEnd() time.Time { return s.now().UTC().Add(s.LockFor).Truncate(time.Second) }

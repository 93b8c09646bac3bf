package s3

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/internal/bucket"
)

// Probe tests everything that the settings request, and reports what the server
// does by default. It also compares the clocks.
func (s *Store) Probe(ctx context.Context, prefix string) []storage.Finding {
	tests := []bucket.Test{
		{Name: "checksums", Asked: s.named, Try: s.probeChecksum},
		{Name: "conditional put", Try: s.probeCondition},
		{Name: "abort", Asked: true, Try: s.probeAbort},
		{Name: "multipart", Asked: true, Try: s.probeMultipart},
		{Name: "encryption", Asked: s.SSE != "", Try: s.probeEncryption},
		{Name: "object lock", Asked: s.LockMode != "", Try: s.probeLock},
		bucket.ClockTest(s, s.now),
	}
	if s.StorageClass != "" {
		tests = append(tests, bucket.Test{Name: "storage class", Asked: true, Try: s.probeClass})
	}
	return bucket.Probe(ctx, prefix, s.now, tests)
}

// probeChecksum sends bytes with a wrong checksum. The server must refuse them.
func (s *Store) probeChecksum(ctx context.Context, key string) (string, error) {
	name := s.prefixed(key)
	changed := func(ifNoneMatch *string) error {
		_, err := s.client.PutObject(ctx, &s3.PutObjectInput{
			Bucket: &s.Bucket, Key: &name, Body: strings.NewReader("changed on the way"), ChecksumCRC32: aws.String(formatSum(0x01020304)), IfNoneMatch: ifNoneMatch,
		})
		return err
	}
	err := changed(nil)          // some servers refuse a condition
	if code(err) == codeDenied { // a bucket policy can require one
		err = changed(aws.String("*"))
	}
	switch {
	case err == nil:
		return "", errors.Join(errors.New("the server accepted an upload with a wrong checksum"), s.Delete(ctx, key))
	case slices.Contains(refusals, code(err)):
		return fmt.Sprintf("a corrupted upload is refused: %s", code(err)), nil
	case isRefused(err):
		return "", fmt.Errorf("the server does not support checksums: %w", &answer{err})
	}
	return "", failed(ctx, err)
}

// refusals are the error codes for a wrong checksum.
var refusals = []string{"BadDigest", "InvalidDigest", "XAmzContentChecksumMismatch"}

// probeCondition tries to replace an object.
func (s *Store) probeCondition(ctx context.Context, key string) (string, error) {
	if err := s.unprotected().Put(ctx, key, strings.NewReader("was there first")); err != nil {
		return "", err
	}
	defer func() { _ = s.Delete(ctx, key) }() // other checks report locks and missing rights
	name := s.prefixed(key)
	_, err := s.client.PutObject(ctx, &s3.PutObjectInput{Bucket: &s.Bucket, Key: &name, Body: strings.NewReader("came later"), IfNoneMatch: aws.String("*")})
	switch {
	case code(err) == codeExists:
		return "an object is created only if it does not exist yet", nil
	case err == nil:
		return "", errors.New("the server ignores If-None-Match (conditional writes): " + withoutCondition)
	case isRefused(err):
		return "", errors.New("the server does not support conditional writes: " + withoutCondition)
	}
	return "", failed(ctx, err)
}

const withoutCondition = "instead, etcdha checks for an existing object before and after each write. " +
	"A collision is unlikely, because backups have unique names"

// unprotected returns the store without encryption and lock, which have their own
// findings.
func (s *Store) unprotected() *Store {
	store := *s
	store.SSE, store.SSEKMSKeyID, store.LockMode, store.LockFor = "", "", "", 0
	return &store
}

// probeAbort aborts an upload and checks that nothing is left of it.
func (s *Store) probeAbort(ctx context.Context, key string) (string, error) {
	name := s.prefixed(key)
	begun, err := s.client.CreateMultipartUpload(ctx, &s3.CreateMultipartUploadInput{Bucket: &s.Bucket, Key: &name})
	if err != nil {
		return "", failed(ctx, err)
	}
	_, err = s.client.UploadPart(ctx, &s3.UploadPartInput{
		Bucket: &s.Bucket, Key: &name, UploadId: begun.UploadId, PartNumber: aws.Int32(1), Body: strings.NewReader("a part"),
	})
	if err = errors.Join(failed(ctx, err), s.abortUpload(ctx, name, begun.UploadId)); err != nil {
		return "", err
	}
	for u, err := range s.uploads(ctx, name) {
		if err != nil {
			return "", err
		}
		return "", fmt.Errorf("upload %s is still there after it was aborted", aws.ToString(u.UploadId))
	}
	return "an aborted upload leaves nothing behind", nil
}

func (s *Store) probeEncryption(ctx context.Context, key string) (string, error) {
	alone := *s // the lock has its own finding
	alone.LockMode, alone.LockFor = "", 0
	object, err := alone.putAndHead(ctx, key)
	if err != nil {
		return "", err
	}
	if object.ServerSideEncryption == "" {
		return "", errors.New("the server reports no encryption for a test object; sse is not set for this store, so none was requested")
	}
	text := string(object.ServerSideEncryption)
	if id := aws.ToString(object.SSEKMSKeyId); id != "" {
		text += " with key " + id
	}
	if s.SSE == "" {
		return text + ", by the server's default", nil
	}
	return text + ", as requested", nil
}

func (s *Store) probeLock(ctx context.Context, key string) (string, error) {
	alone := *s
	alone.SSE, alone.SSEKMSKeyID = "", ""
	if _, err := alone.putAndHead(ctx, key); err != nil {
		return "", err
	}
	if s.LockMode != "" {
		if err := alone.putInParts(ctx, key+"-parts"); err != nil {
			return "", fmt.Errorf("multipart upload: %w", err)
		}
	}
	lock, err := s.lock(ctx, key)
	switch {
	case err != nil:
		return "", err
	case lock != "" && s.LockMode == "":
		return lock + ", by the bucket's default", nil
	case lock == "":
		return "", errors.New("lock-mode is not set for this store, and the bucket has no default lock")
	}
	return lock + ": the test objects cannot be deleted until then", nil
}

// putAndHead puts a small object and returns its metadata. Put itself checks what
// was requested.
func (s *Store) putAndHead(ctx context.Context, key string) (*s3.HeadObjectOutput, error) {
	if err := s.Put(ctx, key, strings.NewReader(key)); err != nil {
		return nil, err
	}
	return s.head(ctx, key)
}

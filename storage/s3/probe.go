package s3

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/internal/bucket"
)

// Probe tests every feature that the settings request, reports the server's defaults, and compares the clocks. The
// tests send the same kind of requests as a backup, because a bucket policy may reject any other kind.
func (s *Store) Probe(ctx context.Context, prefix string) []storage.Finding {
	tests := []bucket.Test{
		{Name: "checksums", Asked: s.needChecksum, Try: s.probeChecksum},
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

// smallUpload prepares the upload of a short text, and returns the upload with its content already read.
func (s *Store) smallUpload(ctx context.Context, key, text string) (u *upload, content []byte, err error) {
	u, err = s.newUpload(ctx, key, strings.NewReader(text))
	if err == nil {
		content, _, err = u.in.First()
	}
	return u, content, err
}

// putChanged uploads a small test object, and lets the callback modify the request first. It does not retry with fewer features
// if the server rejects the request, and it returns the raw SDK error.
func (s *Store) putChanged(ctx context.Context, key string, change func(*s3.PutObjectInput)) error {
	u, content, err := s.smallUpload(ctx, key, "came later")
	if err != nil {
		return err
	}

	in := u.wholeInput(ctx, content, s.server.knownMissing())
	change(in)
	_, err = s.client.PutObject(ctx, in)
	return err
}

// removeProbe deletes a test object and ignores errors. Other checks report locks and missing permissions.
func (s *Store) removeProbe(ctx context.Context, key string) { _ = s.Delete(ctx, key) }

// probeChecksum sends bytes with a wrong checksum. The server must refuse them.
func (s *Store) probeChecksum(ctx context.Context, key string) (string, error) {
	changed := func(ifNoneMatch *string) error {
		return s.putChanged(ctx, key, func(in *s3.PutObjectInput) {
			in.ChecksumCRC32 = aws.String(formatSum(0x01020304))
			in.IfNoneMatch = ifNoneMatch
		})
	}

	err := changed(s.server.knownMissing().ifNoneMatch())
	if isRefused(err) && !slices.Contains(badChecksumCodes, code(err)) { // retry without If-None-Match, which some servers reject
		err = changed(nil)
	}

	switch {
	case err == nil:
		s.removeProbe(ctx, key)
		return "", errors.New("the server accepted an upload with a wrong checksum")
	case slices.Contains(badChecksumCodes, code(err)):
		return fmt.Sprintf("a corrupted upload is refused: %s", code(err)), nil
	case isRefused(err):
		return "", fmt.Errorf("the server does not support checksums: %w", &briefError{err})
	}
	return "", storageError(ctx, err)
}

// badChecksumCodes lists the error codes for a wrong checksum.
var badChecksumCodes = []string{"BadDigest", "InvalidDigest", "XAmzContentChecksumMismatch"}

// probeCondition tests whether If-None-Match prevents overwriting an object.
func (s *Store) probeCondition(ctx context.Context, key string) (string, error) {
	if err := s.Put(ctx, key, strings.NewReader("was there first")); err != nil {
		return "", err
	}
	defer s.removeProbe(ctx, key)

	err := s.putChanged(ctx, key, func(in *s3.PutObjectInput) { in.IfNoneMatch = aws.String("*") })
	switch {
	case code(err) == codeExists:
		return "an object is created only if it does not exist yet", nil
	case err == nil:
		return "", errors.New("the server ignores If-None-Match (conditional writes): " + withoutCondition)
	case isRefused(err):
		return "", errors.New("the server does not support conditional writes: " + withoutCondition)
	}
	return "", storageError(ctx, err)
}

const withoutCondition = "instead, etcdha checks for an existing object before and after each write. " +
	"A collision is unlikely, because backups have unique names"

// probeAbort tests whether abandoned uploads can be removed. The permissions that this needs are optional.
func (s *Store) probeAbort(ctx context.Context, key string) (string, error) {
	err := s.abortTestUpload(ctx, key)
	if errors.Is(err, storage.ErrOptionalRight) {
		return "", bucket.Optional{Err: err}
	}
	if err != nil {
		return "", err
	}
	return "an aborted upload leaves nothing behind", nil
}

// abortTestUpload aborts an upload and checks that nothing is left of it.
func (s *Store) abortTestUpload(ctx context.Context, key string) error {
	u, content, err := s.smallUpload(ctx, key, "a part")
	if err != nil {
		return err
	}
	if err := u.begin(ctx); err != nil {
		return storageError(ctx, err)
	}

	sendErr := u.sendPart(ctx, content, &types.CompletedPart{PartNumber: aws.Int32(1)})
	abortErr := s.abortUpload(ctx, u.name, u.multipartID)
	if err := cmp.Or(storageError(ctx, sendErr), abortErr); err != nil {
		return err
	}

	for left, err := range s.uploads(ctx, u.name) {
		if err != nil {
			return err
		}
		return fmt.Errorf("upload %s is still there after it was aborted", aws.ToString(left.UploadId))
	}
	return nil
}

func (s *Store) probeEncryption(ctx context.Context, key string) (string, error) {
	object, err := s.putAndHead(ctx, key)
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
	if _, err := s.putAndHead(ctx, key); err != nil {
		return "", err
	}
	if s.LockMode != "" {
		if err := s.putInParts(ctx, key+"-parts"); err != nil {
			return "", fmt.Errorf("multipart upload: %w", err)
		}
	}

	lock, err := s.describeLock(ctx, key)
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

// putAndHead uploads a small object and returns its metadata. The caller need not check that the server applied the
// configured encryption and lock, because Put fails otherwise.
func (s *Store) putAndHead(ctx context.Context, key string) (*s3.HeadObjectOutput, error) {
	if err := s.Put(ctx, key, strings.NewReader(key)); err != nil {
		return nil, err
	}
	return s.head(ctx, key)
}

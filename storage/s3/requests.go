package s3

import (
	"context"
	"encoding/base64"
	"hash/crc32"
	"io"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/retry"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"
	"github.com/aws/smithy-go/middleware"

	"github.com/etcdha/etcdha/storage/internal/bucket"
)

// putWhole creates the object with one request.
func (u *upload) putWhole(ctx context.Context, content []byte) (*s3.PutObjectOutput, error) {
	u.commitSent = true
	lingering, cancel := bucket.Lingering(ctx)
	defer cancel()

	return withFallbacks(u.Store, putFallbacks, func(missing missingFeatures) (*s3.PutObjectOutput, error) {
		return u.client.PutObject(lingering, u.wholeInput(ctx, content, missing))
	})
}

func (u *upload) wholeInput(ctx context.Context, content []byte, missing missingFeatures) *s3.PutObjectInput {
	in := &s3.PutObjectInput{
		Bucket: &u.Bucket, Key: &u.name, Body: newBody(ctx, content), IfNoneMatch: missing.ifNoneMatch(), Metadata: u.metadata(),
		ServerSideEncryption: u.SSE, SSEKMSKeyId: nilIfZero(u.SSEKMSKeyID), StorageClass: u.class(),
		ObjectLockMode: u.LockMode, ObjectLockRetainUntilDate: nilIfZero(u.lockUntil),
	}
	if u.usesChecksum(missing) {
		in.ChecksumCRC32 = aws.String(u.sum())
	}
	return in
}

// begin starts a multipart upload. It also records whether the server may have started extra uploads with unknown IDs.
// Such orphans arise when a response is lost and the request is retried.
func (u *upload) begin(ctx context.Context) error {
	ctx, cancel := bucket.Lingering(ctx)
	defer cancel()

	out, err := withFallbacks(u.Store, createFallbacks, func(missing missingFeatures) (*s3.CreateMultipartUploadOutput, error) {
		in := &s3.CreateMultipartUploadInput{
			Bucket: &u.Bucket, Key: &u.name, Metadata: u.metadata(),
			ServerSideEncryption: u.SSE, SSEKMSKeyId: nilIfZero(u.SSEKMSKeyID), StorageClass: u.class(),
			ObjectLockMode: u.LockMode, ObjectLockRetainUntilDate: nilIfZero(u.lockUntil),
		}
		if u.usesChecksum(missing) {
			in.ChecksumAlgorithm = types.ChecksumAlgorithmCrc32
			if !missing.wholeSum {
				in.ChecksumType = types.ChecksumTypeFullObject
			}
		}
		return u.client.CreateMultipartUpload(ctx, in)
	})
	if err == nil && aws.ToString(out.UploadId) == "" {
		err = protocol.Foreign("it has no upload id")
	}
	if err != nil {
		u.mayHaveOrphans = true
		return err
	}

	attempts, ok := retry.GetAttemptResults(out.ResultMetadata)
	u.mayHaveOrphans = ok && len(attempts.Results) > 1
	u.multipartID = out.UploadId
	return nil
}

// sendPart uploads content under part.PartNumber, and stores the returned ETag and checksum in part.
func (u *upload) sendPart(ctx context.Context, content []byte, part *types.CompletedPart) error {
	lingering, cancel := bucket.Lingering(ctx)
	defer cancel()

	sum := formatSum(crc32.ChecksumIEEE(content))
	out, err := withFallbacks(u.Store, partFallbacks, func(missing missingFeatures) (*s3.UploadPartOutput, error) {
		in := &s3.UploadPartInput{
			Bucket:     &u.Bucket,
			Key:        &u.name,
			UploadId:   u.multipartID,
			PartNumber: part.PartNumber,
			Body:       newBody(ctx, content),
		}
		if u.usesChecksum(missing) {
			in.ChecksumCRC32 = &sum
		}
		return u.client.UploadPart(lingering, in)
	})
	if err == nil {
		part.ETag = out.ETag
		part.ChecksumCRC32 = out.ChecksumCRC32
	}
	return err
}

// complete finishes a multipart upload, which creates the object from its parts.
func (u *upload) complete(ctx context.Context, parts []*types.CompletedPart) error {
	u.commitSent = true
	ctx, cancel := bucket.Lingering(ctx)
	defer cancel()

	_, err := withFallbacks(u.Store, completeFallbacks, func(missing missingFeatures) (*s3.CompleteMultipartUploadOutput, error) {
		all := &types.CompletedMultipartUpload{}
		in := &s3.CompleteMultipartUploadInput{
			Bucket:          &u.Bucket,
			Key:             &u.name,
			UploadId:        u.multipartID,
			MultipartUpload: all,
			IfNoneMatch:     missing.ifNoneMatch(),
		}
		for _, part := range parts {
			all.Parts = append(all.Parts, *part)
			if !u.usesChecksum(missing) {
				all.Parts[len(all.Parts)-1].ChecksumCRC32 = nil
			}
		}

		switch {
		case !u.usesChecksum(missing):
		case missing.wholeSum:
			in.ChecksumCRC32 = sumOfSums(parts)
		default:
			in.ChecksumType = types.ChecksumTypeFullObject
			in.ChecksumCRC32 = aws.String(u.sum())
		}
		return u.client.CompleteMultipartUpload(ctx, in)
	})

	return err
}

// sumOfSums returns the CRC-32 of the parts' CRC-32s, or nil if the server did not return them.
func sumOfSums(parts []*types.CompletedPart) *string {
	var sums []byte
	for _, p := range parts {
		sum, err := base64.StdEncoding.DecodeString(aws.ToString(p.ChecksumCRC32))
		if err != nil || len(sum) != crc32.Size {
			return nil
		}
		sums = append(sums, sum...)
	}

	return aws.String(formatSum(crc32.ChecksumIEEE(sums)))
}

func (u *upload) metadata() map[string]string { return map[string]string{idName: u.in.ID} }

// nilIfZero returns a pointer to value, or nil for the zero value. The SDK would send an empty header for a pointer to
// a zero value.
func nilIfZero[T comparable](value T) *T {
	if value == *new(T) {
		return nil
	}
	return &value
}

// withoutLateAttempts adds middleware that stops retries once the caller's context is done. See [bucket.Late].
func withoutLateAttempts(stack *middleware.Stack) error {
	return stack.Finalize.Insert(middleware.FinalizeMiddlewareFunc("WithoutLateAttempts", rejectLateAttempt), "Retry", middleware.After)
}

func rejectLateAttempt(ctx context.Context, in middleware.FinalizeInput, next middleware.FinalizeHandler) (
	out middleware.FinalizeOutput, metadata middleware.Metadata, err error,
) {
	if late := bucket.Late(ctx); late != nil {
		return out, metadata, &aws.RequestCanceledError{Err: late} // the SDK does not retry this error
	}
	return next.HandleFinalize(ctx, in)
}

// newBody returns a request body whose reads fail once ctx is done. The request itself is sent with a different context,
// which is canceled some seconds after ctx; see [bucket.Lingering].
func newBody(ctx context.Context, content []byte) io.ReadSeeker {
	return bucket.Body(ctx, content, func() error {
		if ctx.Err() != nil {
			return &aws.RequestCanceledError{Err: ctx.Err()} // the SDK does not retry this error
		}
		return nil
	})
}

package s3

import (
	"context"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/internal/bucket"
)

// Open returns a reader for an object. If a connection breaks, the reader resumes where it stopped, provided that the
// object is unchanged. At the end, the reader verifies the content against the server's checksum.
func (s *Store) Open(ctx context.Context, key string) (io.ReadCloser, error) {
	return s.source(key, nil).Open(ctx)
}

// ReadRange implements [storage.Ranger]. It sends a single request unless the connection breaks.
func (s *Store) ReadRange(ctx context.Context, key string, p []byte, offset int64) error {
	return s.source(key, nil).ReadRange(ctx, p, offset)
}

// source returns a [bucket.Source] that downloads one version of an object. A nil version selects the current version.
func (s *Store) source(key string, version *string) bucket.Source {
	return bucket.Source{
		Key: key, Attempts: s.Retries, Failed: storageError, Delay: s.client.Options().Retryer.RetryDelay,
		Get: func(ctx context.Context, from, end int64, etag *string) (bucket.Response, error) {
			return s.get(ctx, s.prefixed(key), version, byteRange(from, end), etag)
		},
	}
}

func (s *Store) get(ctx context.Context, name string, version, part, etag *string) (bucket.Response, error) {
	out, err := withFallbacks(s, readFallbacks, func(missing missingFeatures) (*s3.GetObjectOutput, error) {
		in := &s3.GetObjectInput{Bucket: &s.Bucket, Key: &name, VersionId: version, IfMatch: etag, Range: part}
		if part == nil { // only whole objects have a checksum, not byte ranges
			in.ChecksumMode = s.checksumMode(missing)
		}
		return s.client.GetObject(ctx, in)
	})
	switch {
	case code(err) == codeExists && etag != nil:
		return bucket.Response{}, bucket.ErrReplaced
	case err != nil:
		return bucket.Response{}, storageError(ctx, err)
	case aws.ToString(out.ETag) == `""` && aws.ToInt64(out.ContentLength) == 0: // SeaweedFS serves a directory as an empty object
		_ = out.Body.Close()
		return bucket.Response{}, storage.ErrNotExist
	}

	response := bucket.Response{
		Body:         out.Body,
		Length:       aws.ToInt64(out.ContentLength),
		ETag:         out.ETag,
		ContentRange: aws.ToString(out.ContentRange),
	}
	if stored := aws.ToString(out.ChecksumCRC32); stored != "" && out.ChecksumType == types.ChecksumTypeFullObject {
		crc := crc32.NewIEEE()
		response.Checksum = &bucket.Checksum{Writer: crc, Name: "CRC-32", Stored: stored, Sum: func() string { return formatSum(crc.Sum32()) }}
	}
	return response, nil
}

// byteRange returns a Range header, or nil for the whole object.
func byteRange(from, end int64) *string {
	switch {
	case end > 0:
		return new(fmt.Sprintf("bytes=%d-%d", from, end-1))
	case from > 0:
		return new(fmt.Sprintf("bytes=%d-", from))
	}
	return nil
}

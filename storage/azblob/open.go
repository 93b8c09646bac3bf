package azblob

import (
	"context"
	"crypto/md5"
	"encoding/hex"
	"io"
	"time"

	"github.com/Azure/azure-sdk-for-go/sdk/azcore"
	"github.com/Azure/azure-sdk-for-go/sdk/storage/azblob/blob"

	"github.com/etcdha/etcdha/storage/internal/bucket"
)

// Open returns a reader for a blob. The reader resumes after a broken connection, and verifies the content against the
// server's MD5.
func (s *store) Open(ctx context.Context, key string) (io.ReadCloser, error) {
	return s.source(key, "").Open(ctx)
}

// ReadRange implements [storage.Ranger].
func (s *store) ReadRange(ctx context.Context, key string, p []byte, offset int64) error {
	return s.source(key, "").ReadRange(ctx, p, offset)
}

// source returns a [bucket.Source] that downloads one version of a blob. An empty version selects the current version.
func (s *store) source(key, version string) bucket.Source {
	return bucket.Source{
		Key: key, Attempts: s.retries, Failed: storageError,
		Delay: func(broken int, _ error) (time.Duration, error) {
			return min(firstWait<<min(broken-1, 10), s.retryWait), nil // the shift must not overflow
		},
		Get: func(ctx context.Context, from, end int64, etag *string) (bucket.Response, error) {
			return s.get(ctx, key, version, blob.HTTPRange{Offset: from, Count: max(end-from, 0)}, (*azcore.ETag)(etag))
		},
	}
}

func (s *store) get(ctx context.Context, key, version string, part blob.HTTPRange, etag *azcore.ETag) (bucket.Response, error) {
	client := s.blob(key)
	if version != "" {
		var err error
		client, err = client.WithVersionID(version)
		if err != nil {
			return bucket.Response{}, err
		}
	}

	out, err := client.DownloadStream(ctx, &blob.DownloadStreamOptions{Range: part, AccessConditions: ifMatch(etag)})
	switch {
	case code(err) == codeCondition && etag != nil:
		return bucket.Response{}, bucket.ErrReplaced
	case err != nil:
		return bucket.Response{}, storageError(ctx, err)
	}

	response := bucket.Response{
		Body:         out.Body,
		Length:       value(out.ContentLength),
		ETag:         (*string)(out.ETag),
		ContentRange: value(out.ContentRange),
	}
	if s.usesChecksum() && len(out.ContentMD5) > 0 {
		sum := md5.New()
		response.Checksum = &bucket.Checksum{
			Writer: sum, Name: "MD5", Stored: hex.EncodeToString(out.ContentMD5), Sum: func() string { return hex.EncodeToString(sum.Sum(nil)) },
		}
	}
	return response, nil
}

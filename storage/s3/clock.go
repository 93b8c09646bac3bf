package s3

import (
	"context"
	"fmt"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	awsmiddleware "github.com/aws/aws-sdk-go-v2/aws/middleware"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/etcdha/etcdha/storage"
)

// Now returns the server's time in whole seconds, taken from the Date header of a listing. It returns
// [storage.ErrUnavailable] if the header is missing.
func (s *Store) Now(ctx context.Context) (time.Time, error) {
	name := s.prefixed("")
	out, err := s.listPage(ctx, &s3.ListObjectsV2Input{Prefix: &name, MaxKeys: aws.Int32(1)})
	if err != nil {
		return time.Time{}, fmt.Errorf("cannot get the server's time: %w", storageError(ctx, err))
	}

	at, ok := awsmiddleware.GetServerTime(out.ResultMetadata)
	if !ok {
		return time.Time{}, fmt.Errorf("%w: the server's response has no Date header", storage.ErrUnavailable)
	}
	return at, nil
}

package s3

import (
	"context"
	"io"
	"iter"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"

	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/internal/bucket"
)

// OpenForeign is like [Store.Open], but for an object written by another program, whose name need not be a valid key.
// It also returns the object's size in bytes. It does not need permission to list the bucket.
func (s *Store) OpenForeign(ctx context.Context, name string) (r io.ReadCloser, size int64, err error) {
	source := s.source(name, nil)
	get := source.Get
	source.Get = func(ctx context.Context, from, end int64, etag *string) (bucket.Response, error) {
		response, err := get(ctx, from, end, etag)
		if from == 0 {
			size = response.Length
		}
		return response, err
	}

	r, err = source.File(0, time.Time{}).Open(ctx)
	return r, size, err
}

// ListForeign is like [Store.List], but includes objects whose names are not valid keys.
func (s *Store) ListForeign(ctx context.Context, prefix string) iter.Seq2[storage.Object, error] {
	return func(yield func(storage.Object, error) bool) {
		for page, err := range s.pages(ctx, prefix, "") {
			if err != nil {
				yield(storage.Object{}, err)
				return
			}

			for _, o := range page.Contents {
				name := strings.TrimPrefix(aws.ToString(o.Key), s.prefixed(""))
				if !yield(storage.Object{Key: name, Size: aws.ToInt64(o.Size), Modified: aws.ToTime(o.LastModified)}, nil) {
					return
				}
			}
		}
	}
}

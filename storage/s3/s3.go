// Package s3 keeps objects in a bucket of Amazon S3 or of a server that speaks
// its protocol.
//
// Each object is created by one conditional request, so it is always complete and never
// overwrites another object. Every upload stores a unique ID in the object's metadata. If
// a response is lost, the ID shows which upload created the object. Before Put returns,
// it verifies the requested encryption, lock and checksum, and fails if the server
// ignored any of them.
package s3

import (
	"cmp"
	"context"
	"io"
	"log/slog"
	"net/url"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/internal/bucket"
)

// Opener opens stores on S3.
type Opener struct {
	Now    func() time.Time
	Random io.Reader    // used to generate upload IDs
	Log    *slog.Logger // receives warnings about features that the server lacks; may be nil

	// These fields are static credentials; SessionToken is optional. If AccessKey is empty, the SDK looks for
	// credentials in the standard AWS locations.
	AccessKey, SecretKey, SessionToken string

	retryWait time.Duration // maximum delay between retries; 0 means the default
}

// Open opens the store at u; see [Parse]. It sends no request yet. It never
// creates a bucket: a backup tool should not choose the owner, region and policy.
func (o Opener) Open(ctx context.Context, u *url.URL, _ bool) (storage.Store, error) {
	settings, err := Parse(u)
	if err != nil {
		return nil, err
	}

	client, err := o.newClient(ctx, settings)
	if err != nil {
		return nil, err
	}

	return &Store{
		Settings: settings, client: client, server: serverOf(aws.ToString(client.Options().BaseEndpoint), settings.Bucket),
		now: o.Now, log: cmp.Or(o.Log, slog.New(slog.DiscardHandler)), uploader: bucket.NewUploader(o.Random, settings.RateLimit),
	}, nil
}

// Store keeps objects under a prefix of an S3 bucket. It implements [storage.Store].
type Store struct {
	Settings
	client   *s3.Client
	server   *server
	log      *slog.Logger
	now      func() time.Time
	uploader *bucket.Uploader

	rightWarning sync.Once
}

var (
	_ storage.Store        = (*Store)(nil)
	_ storage.DirLister    = (*Store)(nil)
	_ storage.BatchDeleter = (*Store)(nil)
	_ storage.Browser      = (*Store)(nil)
	_ storage.Versioner    = (*Store)(nil)
	_ storage.LockExtender = (*Store)(nil)
	_ storage.Ranger       = (*Store)(nil)
	_ storage.Locker       = (*Store)(nil)
	_ storage.Sweeper      = (*Store)(nil)
	_ storage.Clock        = (*Store)(nil)
	_ storage.Prober       = (*Store)(nil)
)

// String returns the store's URL. It contains the bucket, the prefix and any custom endpoint.
func (s *Store) String() string {
	return s.place().String()
}

// key removes the store's prefix from an object name. It returns false if the name is outside the prefix or the result
// is not a valid key.
func (s *Store) key(name *string) (string, bool) { return bucket.Key(s.Prefix, aws.ToString(name)) }

// Package s3 keeps objects in a bucket of Amazon S3 or of a server that speaks
// its protocol.
//
// One conditional request creates an object, so that the object is complete and
// replaces no other. Every upload stores its own id in the object's metadata. If
// the response to that request is lost, the id shows which upload created the
// object. Before Put returns, it reads back the encryption, lock and checksum that
// were requested. It is an error if the server ignored one of them.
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
	Random io.Reader    // for the ids of uploads
	Log    *slog.Logger // is told which features a server lacks; may be nil

	// Credentials; SessionToken is optional. If AccessKey is "", the SDK looks for
	// credentials in the usual places of AWS tools.
	AccessKey, SecretKey, SessionToken string

	retryWait time.Duration // longest wait; 0 means the default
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

// Store is a prefix of a bucket. See [storage.Store].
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

// String returns the URL of bucket and prefix, with the endpoint if it is not AWS.
func (s *Store) String() string {
	return s.place().String()
}

// key removes the store's prefix from the name of an object. It returns false if
// no Put of this store can have created the object.
func (s *Store) key(name *string) (string, bool) { return bucket.Key(s.Prefix, aws.ToString(name)) }

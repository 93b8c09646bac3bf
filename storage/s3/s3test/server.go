// Package s3test runs real S3 servers for tests, and a proxy that causes faults.
package s3test

import (
	"crypto/rand"
	"crypto/tls"
	"io"
	"net/http"
	"net/url"
	"os"
	"strings"
	"sync"
	"testing"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/credentials"
	"github.com/aws/aws-sdk-go-v2/service/s3"
	"github.com/aws/aws-sdk-go-v2/service/s3/types"

	"github.com/etcdha/etcdha/internal/testing/pkitest"
)

// region is the one that the server signs for.
const region = "us-east-1"

// Server is an S3 server on 127.0.0.1, with its own TLS certificate and credentials.
// It keeps its data in a temporary directory, and stops when the test ends or is killed.
type Server struct {
	Endpoint  string // https://127.0.0.1:port
	CAFile    string // of the server, and of every [Proxy] of it; the server keeps its data beside it
	AccessKey string
	SecretKey string

	ca    *pkitest.CA
	cert  tls.Certificate // in server.crt of the CA
	log   *logBuffer
	ended []<-chan struct{} // one for each process
}

// Name is another name in the certificates of the servers. No resolver knows it, so that requests for it need
// a proxy.
const Name = "s3.invalid"

// transport returns a transport that trusts only this server and does not decompress bodies.
func (s *Server) transport() *http.Transport {
	return &http.Transport{
		TLSClientConfig:    &tls.Config{RootCAs: s.ca.Pool, MinVersion: tls.VersionTLS12},
		DisableCompression: true,
	}
}

// All servers of a process have the same keys, because parallel tests share one environment.
var accessKey, secretKey = "AK" + rand.Text()[:18], rand.Text() + rand.Text()

// Env returns the environment of a client. It hides the AWS configuration of the
// user who runs the test.
func Env() []string {
	return []string{
		"AWS_ACCESS_KEY_ID=" + accessKey, "AWS_SECRET_ACCESS_KEY=" + secretKey, "AWS_REGION=" + region,
		"AWS_CONFIG_FILE=" + os.DevNull, "AWS_SHARED_CREDENTIALS_FILE=" + os.DevNull, "AWS_EC2_METADATA_DISABLED=true",
		"AWS_PROFILE=", "AWS_SESSION_TOKEN=", "AWS_CA_BUNDLE=", "AWS_ENDPOINT_URL=", "AWS_ENDPOINT_URL_S3=", "HTTPS_PROXY=", "https_proxy=",
		"HTTP_PROXY=", "http_proxy=", "NO_PROXY=", "no_proxy=",
		// Reading the system's CAs takes longer than most commands. Go ignores a directory that does not exist.
		"SSL_CERT_FILE=" + os.DevNull, "SSL_CERT_DIR=/nonexistent",
	}
}

// Setenv sets Env for the test process itself. Call it in TestMain.
func Setenv() {
	for _, pair := range Env() {
		name, value, _ := strings.Cut(pair, "=")
		_ = os.Setenv(name, value) // fails only for an invalid name
	}
}

// URL returns the URL of a store in a bucket. settings are name=value pairs for its query.
func (s *Server) URL(bucket, prefix string, settings ...string) *url.URL {
	return s.urlAt(s.Endpoint, bucket, prefix, settings)
}

func (s *Server) urlAt(endpoint, bucket, prefix string, settings []string) *url.URL {
	query := url.Values{"endpoint": {endpoint}, "ca-file": {s.CAFile}, "path-style": {"true"}}
	for _, pair := range settings {
		name, value, _ := strings.Cut(pair, "=")
		query.Set(name, value)
	}
	return &url.URL{Scheme: "s3", Host: bucket, Path: "/" + prefix, RawQuery: query.Encode()}
}

// Client returns a client of the SDK, to check what a store did.
func (s *Server) Client() *s3.Client {
	return s3.New(s3.Options{
		Region:       region,
		BaseEndpoint: &s.Endpoint,
		UsePathStyle: true,
		Credentials:  credentials.NewStaticCredentialsProvider(s.AccessKey, s.SecretKey, ""),
		HTTPClient:   &http.Client{Transport: s.transport()},
	})
}

// MakeBucket creates a bucket without versions and Object Lock.
func (s *Server) MakeBucket(t testing.TB, name string) { t.Helper(); s.makeBucket(t, name, false) }

// MakeLockBucket creates a bucket with versions and Object Lock.
func (s *Server) MakeLockBucket(t testing.TB, name string) { t.Helper(); s.makeBucket(t, name, true) }

func (s *Server) makeBucket(t testing.TB, name string, lock bool) {
	t.Helper()
	in := &s3.CreateBucketInput{Bucket: &name, ObjectLockEnabledForBucket: aws.Bool(lock)}
	if _, err := s.Client().CreateBucket(t.Context(), in); err != nil {
		t.Fatalf("make bucket %s: %v", name, err)
	}
}

// Uploads returns the keys of all open multipart uploads.
func (s *Server) Uploads(t testing.TB, bucket string) []string {
	t.Helper()
	var keys []string
	pages := s3.NewListMultipartUploadsPaginator(s.Client(), &s3.ListMultipartUploadsInput{Bucket: &bucket})
	for pages.HasMorePages() {
		page, err := pages.NextPage(t.Context())
		if err != nil {
			t.Fatalf("list uploads of %s: %v", bucket, err)
		}
		for _, u := range page.Uploads {
			keys = append(keys, aws.ToString(u.Key))
		}
	}
	return keys
}

// Objects returns the objects of a bucket, sorted by key.
func (s *Server) Objects(t testing.TB, bucket string) []types.Object {
	t.Helper()
	var objects []types.Object
	pages := s3.NewListObjectsV2Paginator(s.Client(), &s3.ListObjectsV2Input{Bucket: &bucket})
	for pages.HasMorePages() {
		page, err := pages.NextPage(t.Context())
		if err != nil {
			t.Fatalf("list %s: %v", bucket, err)
		}
		objects = append(objects, page.Contents...)
	}
	return objects
}

// logBuffer has the output of the server, for the error if it does not start.
type logBuffer struct {
	mu   sync.Mutex
	text strings.Builder
}

var _ io.Writer = (*logBuffer)(nil)

func (l *logBuffer) Write(p []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(p)
}

func (l *logBuffer) String() string {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.String()
}

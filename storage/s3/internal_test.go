package s3

import (
	"errors"
	"net/url"
	"strings"
	"testing"

	smithyhttp "github.com/aws/smithy-go/transport/http"

	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/internal/bucket"
)

// A key can be given by its id, its ARN or an alias. The server returns the ARN.
func TestSameKey(t *testing.T) {
	const arn = "arn:aws:kms:eu-central-1:111122223333:key/1234abcd"
	for asked, want := range map[string]bool{
		"1234abcd": true, arn: true, "alias/backups": true, "arn:aws:kms:eu-central-1:111122223333:alias/backups": true,
		"abcd": false, "": false, "arn:aws:kms:eu-west-1:111122223333:key/1234abcd": false, arn + "e": false,
	} {
		if is := sameKey(asked, arn); is != want {
			t.Errorf("sameKey(%q): %v, want %v", asked, is, want)
		}
		if sameKey(asked, "") {
			t.Errorf("sameKey(%q) is true without a key", asked)
		}
	}
	if !sameKey("backups", "backups") || !sameKey("backups", "arn:aws:kms:backups") {
		t.Error("a key name in another format does not match itself")
	}
}

// Ceph lists the bucket of a tenant by its own name, and an access point that of the bucket behind it.
func TestBucketOfAListing(t *testing.T) {
	for _, c := range []struct {
		bucket, listed string
		want           bool
	}{
		{"backups", "backups", true},
		{"tenant:backups", "backups", true},
		{"tenant:backups", "tenant:backups", true},
		{"point-s3alias", "backups", true},
		{"tenant:backups", "ups", false},
		{"tenant:backups", "", false},
		{"backups", "others", false},
	} {
		s := &Store{Settings: Settings{Bucket: c.bucket}}
		if err := s.checkBucket(&c.listed); (err == nil) != c.want {
			t.Errorf("a listing of %q for %s: %v", c.listed, c.bucket, err)
		}
	}
}

// The transport repeats the URL of a proxy that it cannot read.
func TestMalformedProxyIsNotRepeated(t *testing.T) {
	refused := &url.Error{
		Op:  "Get",
		URL: "https://s3.example.com",
		Err: errors.New(`invalid proxy address "http://user:hunter2@:bad": no port`),
	}
	if err := storageError(t.Context(), refused); strings.Contains(err.Error(), "hunter2") || !errors.Is(err, storage.ErrUnavailable) {
		t.Errorf("the error is %v", err)
	}
}

// The SDK would retry every error of a connection.
func TestCommandThatGaveUpDoesNotRetry(t *testing.T) {
	err := &smithyhttp.RequestSendError{Err: &url.Error{Op: "Get", Err: bucket.ErrGaveUp}}
	if newRetryer(5, bucket.MaxRetryWait).IsErrorRetryable(err) {
		t.Errorf("%v is retried", err)
	}
}

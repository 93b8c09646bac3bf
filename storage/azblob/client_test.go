package azblob

import (
	"net/url"
	"testing"

	"github.com/etcdha/etcdha/storage/internal/bucket"
)

func TestCommandThatGaveUpDoesNotRetry(t *testing.T) {
	if err := (&url.Error{Op: "Get", Err: bucket.ErrGaveUp}); shouldRetry(nil, err) {
		t.Errorf("%v is retried", err)
	}
}

package s3_test

import (
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestEndpointEndsWithTheBucket(t *testing.T) {
	server := startServer(t)
	for _, end := range []string{"/" + bucket, "/" + bucket + "/", "/" + bucket + "/etcd"} {
		s := open(t, server.URL(bucket, newPrefix(), "endpoint="+server.Endpoint+end))

		for _, err := range []error{listError(t, s), s.Put(t.Context(), "object", strings.NewReader("content"))} {
			unavailable(t, err, true)
			expect.Contains(t, err, "the endpoint contains the name of the bucket")
			if hint := fail.Hint(err).Text; !strings.HasSuffix(hint, " "+server.Endpoint) {
				t.Errorf("the hint lacks the endpoint that works: %s", hint)
			}
		}
	}
	if objects := server.Objects(t, bucket); len(objects) > 0 {
		t.Errorf("the bucket has %d objects", len(objects))
	}
}

// The test's server is the proxy, because no resolver knows the name.
func TestEndpointBeginsWithTheBucket(t *testing.T) {
	proxy := serverSaying(t, http.StatusNotFound, "<Error><Code>NoSuchKey</Code></Error>")
	u := &url.URL{Scheme: "s3", Host: bucket, RawQuery: "path-style=true&endpoint=http://" + bucket + ".s3.invalid&proxy=" + proxy}

	err := listError(t, open(t, u))
	unavailable(t, err, true)
	expect.Contains(t, fail.Hint(err), "use http://s3.invalid")
}

// A server may really be at a path with the name of the bucket. Its errors keep their own hints.
func TestServerAtAPathLikeTheBucket(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/backups/backups" || r.FormValue("prefix") != "allowed/" {
			http.Error(w, "<Error><Code>AccessDenied</Code></Error>", http.StatusForbidden)
			return
		}
		_, _ = w.Write([]byte("<ListBucketResult><Name>backups</Name></ListBucketResult>"))
	}))
	defer server.Close()
	u := &url.URL{Scheme: "s3", Host: bucket, Path: "/allowed", RawQuery: "path-style=true&endpoint=" + server.URL + "/backups"}
	expect.NoError(t, listError(t, open(t, u)))

	u.Path = "/other"
	expect.Contains(t, fail.Hint(listError(t, open(t, u))), "from the endpoint", "lack a required permission")
}

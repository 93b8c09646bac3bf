package s3_test

import (
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/url"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/storage"
)

const (
	loginPage = `<!DOCTYPE html><html><head><title>Log in</title></head><body><form></form></body></html>`
	buckets   = `<?xml version="1.0" ` +
		`encoding="UTF-8"?><ListAllMyBucketsResult><Owner/><Buckets><Bucket><Name>backups</Name></Bucket></Buckets></ListAllMyBucketsResult>`
	noObjects = `<?xml version="1.0" ` +
		`encoding="UTF-8"?><ListBucketResult><Name>%s</Name><KeyCount>0</KeyCount><IsTruncated>%t</IsTruncated></ListBucketResult>`
)

func answer(status int, contentType, body string) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		_, _ = io.Copy(io.Discard, r.Body)
		if contentType != "" {
			w.Header().Set("Content-Type", contentType)
		}
		w.WriteHeader(status)
		_, _ = io.WriteString(w, body)
	}
}

// answering returns a store whose server always responds in the same way.
func answering(t *testing.T, handler http.HandlerFunc) storage.Store {
	t.Helper()
	server := httptest.NewServer(handler)
	t.Cleanup(server.Close)
	query := url.Values{"endpoint": {server.URL}, "path-style": {"true"}, "retries": {"1"}}
	return open(t, &url.URL{Scheme: "s3", Host: bucket, RawQuery: query.Encode()})
}

// A response that does not come from an S3 server is an error that says so. It never looks like an empty
// store.
func TestResponsesThatAreNotFromS3(t *testing.T) {
	elsewhere := httptest.NewServer(answer(http.StatusOK, "application/xml", fmt.Sprintf(noObjects, bucket, false)))
	defer elsewhere.Close()
	redirect := func(status int) http.HandlerFunc {
		return func(w http.ResponseWriter, r *http.Request) {
			http.Redirect(w, r, elsewhere.URL+r.URL.Path+"?token=hunter2", status)
		}
	}
	for _, c := range []struct {
		name      string
		handler   http.HandlerFunc
		complaint string
	}{
		{"login page", answer(http.StatusOK, "text/html; charset=utf-8", loginPage), "it is a web page"},
		{"page that says it is XML", answer(http.StatusOK, "application/xml", loginPage), ""},
		{"page of a proxy that refuses", answer(http.StatusForbidden, "text/html", loginPage), "it is a web page (HTTP status 403)"},
		{"redirect to a login page", redirect(http.StatusFound), "it redirects to " + elsewhere.URL},
		{"redirect that keeps the method", redirect(http.StatusTemporaryRedirect), "it redirects to " + elsewhere.URL},
		{"list of buckets", answer(http.StatusOK, "application/xml", buckets), "it is not a listing of bucket backups"},
		{
			"another bucket",
			answer(http.StatusOK, "application/xml", fmt.Sprintf(noObjects, "others", false)),
			`it is a listing of bucket "others"`,
		},
		{"a listing that cannot be continued", answer(http.StatusOK, "application/xml", fmt.Sprintf(noObjects, bucket, true)), ""},
		{"plain words", answer(http.StatusOK, "text/plain", "blocked"), "it is not a listing"},
		{"nothing", answer(http.StatusOK, "", ""), "it is not a listing"},
	} {
		t.Run(c.name, func(t *testing.T) {
			s := answering(t, c.handler)
			err := listError(t, s)
			expect.ErrorIs(t, err, storage.ErrUnavailable)
			expect.Contains(t, err, "the response is not from an S3 server", c.complaint)
			expect.Contains(t, fail.Hint(err), "a proxy or a login page")
			if strings.Contains(err.Error(), "hunter2") {
				t.Errorf("the error of list contains a secret: %v", err)
			}
			if _, err := s.Open(t.Context(), "object"); !errors.Is(err, storage.ErrUnavailable) {
				t.Errorf("open: %v; want %v", err, storage.ErrUnavailable)
			}
			if c.name == "a listing that cannot be continued" {
				return // a Put needs only one key
			}
			for _, size := range []int{10, part + 1} {
				if err := s.Put(t.Context(), "object", strings.NewReader(strings.Repeat("x", size))); !errors.Is(err, storage.ErrUnavailable) {
					t.Errorf("put %d bytes: %v; want %v", size, err, storage.ErrUnavailable)
				}
			}
		})
	}
}

// A proxy can let a listing pass, and respond to the other requests itself.
func TestWebPageDuringAnUpload(t *testing.T) {
	server := startServer(t)
	proxy := server.NewProxy(t)
	for _, p := range puts {
		for _, step := range p.steps {
			t.Run(p.name+"/"+step.name, func(t *testing.T) {
				proxy.Answer(func(r *http.Response) {
					if step.match(r.Request) {
						r.Body.Close()
						r.StatusCode, r.Header = http.StatusOK, http.Header{"Content-Type": {"text/html"}}
						r.Body, r.ContentLength = io.NopCloser(strings.NewReader(loginPage)), int64(len(loginPage))
						if r.Request.Method == http.MethodHead {
							r.Body = http.NoBody
						}
					}
				})
				s := open(t, proxy.URL(bucket, newPrefix(), "retries=1"))
				err := s.Put(t.Context(), "object", strings.NewReader(string(random(1, p.size))))
				if known := step.name == create.name || step.name == complete.name; known { // the confirmation shows the result
					if err != nil {
						t.Errorf("put: %v", err)
					}
				} else if !errors.Is(err, storage.ErrUnavailable) || !strings.Contains(err.Error(), "it is a web page") {
					t.Errorf("put: %v; want %v for a web page", err, storage.ErrUnavailable)
				}
			})
		}
	}
}

// An endless response ends with an error soon, whatever its content.
func TestEndlessResponses(t *testing.T) {
	for _, status := range []int{http.StatusOK, http.StatusBadRequest} {
		var sent atomic.Int64
		s := answering(t, func(w http.ResponseWriter, _ *http.Request) {
			w.Header().Set("Content-Type", "application/xml")
			w.WriteHeader(status)
			for block := strings.Repeat("<ListBucketResult>", 1000); ; {
				n, err := io.WriteString(w, block)
				if sent.Add(int64(n)); err != nil {
					return
				}
			}
		})
		err := listError(t, s)
		expect.ErrorIs(t, err, storage.ErrUnavailable)
		expect.Contains(t, err, "response is too long")
		expect.Equal(t, "has a hint", !fail.Hint(err).IsZero(), true)
		if n := sent.Load(); n > 64<<20 { // includes the buffers of two sockets, which nobody reads
			t.Errorf("%d MiB of the response were sent", n>>20)
		}
	}
}

// A redirect is followed only if it leads from HTTP to HTTPS on the same host.
func TestRedirectToTLS(t *testing.T) {
	server := startServer(t)
	prefix := newPrefix()
	put(t, open(t, server.URL(bucket, prefix)), "object", []byte("content"))
	front := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.Redirect(w, r, server.Endpoint+r.URL.RequestURI(), http.StatusPermanentRedirect)
	}))
	defer front.Close()
	s := open(t, server.URL(bucket, prefix, "endpoint="+front.URL))
	err := listError(t, s) // the signature is invalid, because the ports differ
	if err == nil || !strings.Contains(err.Error(), "SignatureDoesNotMatch") {
		t.Errorf("list: %v; want the error of the server", err)
	}
}

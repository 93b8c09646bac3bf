package s3_test

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/s3/s3test"
)

// The error of an unusable store has the reason and a hint.
func TestUnusableStores(t *testing.T) {
	server := startServer(t)
	other := s3test.Start(t, need.Built(t, "versitygw"))
	closed := server.URL(bucket, "prefix", "endpoint=https://127.0.0.1:1", "retries=1")
	plain := httptest.NewServer(http.NotFoundHandler())
	defer plain.Close()
	passing := []string{"nobody answers", "proxy is down"}

	for _, c := range []struct {
		name            string
		env             [2]string
		url             *url.URL
		complaint, hint string
	}{
		{"wrong CA", [2]string{}, server.URL(bucket, "prefix", "ca-file="+other.CAFile), "unknown authority", "set ca-file or AWS_CA_BUNDLE"},
		{"wrong secret", [2]string{"AWS_SECRET_ACCESS_KEY", "thewrongsecret"},
			server.URL(bucket, "prefix"), "SignatureDoesNotMatch", "check AWS_ACCESS_KEY_ID"},
		{"wrong key", [2]string{"AWS_ACCESS_KEY_ID", "AKWRONG"}, server.URL(bucket, "prefix"), "InvalidAccessKeyId", "check AWS_ACCESS_KEY_ID"},
		{"no credentials", [2]string{"AWS_ACCESS_KEY_ID", ""}, server.URL(bucket, "prefix"), "credentials", "AWS_ACCESS_KEY_ID"},
		{"no such bucket", [2]string{}, server.URL("nowhere", "prefix"), "NoSuchBucket", "create it, or check its name"},
		{"nobody answers", [2]string{}, closed, "connection refused", "check the endpoint"},
		{"no TLS", [2]string{}, server.URL(bucket, "prefix", "endpoint=https"+strings.TrimPrefix(plain.URL, "http"), "retries=1"),
			"HTTP response to HTTPS client", "http://"},
		{"proxy is down", [2]string{}, server.URL(bucket, "prefix", "proxy=http://127.0.0.1:1", "retries=1", "endpoint=https://s3.invalid"),
			"proxyconnect", "check the endpoint"},
	} {
		t.Run(c.name, func(t *testing.T) {
			if c.env[0] != "" {
				t.Setenv(c.env[0], c.env[1])
			}
			s := open(t, c.url)
			for what, err := range map[string]error{
				"put":    s.Put(t.Context(), "object", strings.NewReader("content")),
				"open":   func() error { _, err := s.Open(t.Context(), "object"); return err }(),
				"list":   listError(t, s),
				"delete": s.Delete(t.Context(), "object"),
			} {
				if what == "delete" && c.name == "no such bucket" {
					continue // the response to HEAD is the same for a missing bucket and a missing object
				}
				if !errors.Is(err, storage.ErrUnavailable) {
					t.Errorf("%s: %v; want %v", what, err, storage.ErrUnavailable)
					continue
				}
				unavailable(t, err, !slices.Contains(passing, c.name))
				if what != "delete" {
					t.Run(what, func(t *testing.T) {
						expect.Contains(t, err, c.complaint)
						expect.Contains(t, fail.Hint(err), c.hint)
					})
				}
				for _, secret := range []string{"thewrongsecret", server.SecretKey, server.AccessKey} {
					if strings.Contains(err.Error()+fail.Hint(err).Text, secret) {
						t.Errorf("%s: the error contains a secret: %v", what, err)
					}
				}
			}
		})
	}
}

// A proxy that changes the Host header breaks the signature. The error looks like one for a wrong key.
func TestAProxyThatChangesTheHost(t *testing.T) {
	server := startServer(t)
	proxy := server.NewProxy(t)
	proxy.Speak(s3test.Dialect{Hear: func(r *http.Request) (int, string) { r.Host = "s3.internal"; return 0, "" }})
	err := listError(t, open(t, proxy.URL(bucket, newPrefix())))
	expect.ErrorIs(t, err, storage.ErrUnavailable)
	expect.Contains(t, err, "SignatureDoesNotMatch")
	expect.Contains(t, fail.Hint(err), "preserve the Host header")
}

func listError(t *testing.T, s storage.Store) error {
	t.Helper()
	for _, err := range s.List(t.Context(), "") {
		if err != nil {
			return err
		}
	}
	return nil
}

// The CA comes from the configured file or from the variable that all AWS tools use.
func TestTrustedAuthorities(t *testing.T) {
	server := startServer(t)
	t.Setenv("AWS_CA_BUNDLE", server.CAFile)
	u := server.URL(bucket, newPrefix())
	query := u.Query()
	query.Del("ca-file")
	u.RawQuery = query.Encode()
	put(t, open(t, u), "object", []byte("content"))

	empty := filepath.Join(t.TempDir(), "empty.pem")
	if err := os.WriteFile(empty, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for file, complaint := range map[string]string{empty: "is empty, but should contain a certificate",
		empty + ".missing": "no such file"} {
		_, err := opener.Open(t.Context(), server.URL(bucket, "prefix", "ca-file="+file), false)
		if !errors.Is(err, fail.ErrUsage) || !strings.Contains(err.Error(), complaint) {
			t.Errorf("open with %s: %v; want %q", filepath.Base(file), err, complaint)
		}
	}
}

// Without an endpoint, the region has no default.
func TestRegionIsNotKnown(t *testing.T) {
	server := startServer(t)
	t.Setenv("AWS_REGION", "")
	put(t, open(t, server.URL(bucket, newPrefix())), "object", nil) // an endpoint needs no region
	_, err := opener.Open(t.Context(), &url.URL{Scheme: "s3", Host: bucket}, false)
	if !errors.Is(err, fail.ErrUsage) || !strings.Contains(fail.Hint(err).Text, "set the region") {
		t.Errorf("open without a region: %v", err)
	}
}

// String returns the location of the store. It opens the store again if no other settings are needed.
func TestStringOfAStore(t *testing.T) {
	server := startServer(t)
	is := open(t, server.URL(bucket, "a/b/", "lock-mode=GOVERNANCE", "lock-for=1d", "timeout=2s")).String()
	if want := "s3://backups/a/b?endpoint=" + server.Endpoint; is != want {
		t.Errorf("the store has the URL %q, want %q", is, want)
	}
}

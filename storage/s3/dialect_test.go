package s3_test

import (
	"bytes"
	"errors"
	"net/http"
	"net/http/httptest"
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/s3"
	"github.com/etcdha/etcdha/storage/s3/s3test"
)

// speaking returns a proxy that makes the server behave like one of another make. At the end of the test, the process
// forgets what it lacks, because the proxy of a later test can get the same port.
func speaking(t *testing.T, server *s3test.Server, d s3test.Dialect) *s3test.Proxy {
	t.Helper()
	proxy := server.NewProxy(t)
	proxy.Speak(d)
	t.Cleanup(func() { s3.ForgetServer(strings.TrimPrefix(strings.TrimPrefix(proxy.Endpoint, "https://"), "http://")) })
	return proxy
}

// With nothing but endpoint and keys, a store works on every kind of server.
func TestEveryKindOfServer(t *testing.T) {
	server := startServer(t)
	for _, d := range rounds.Of(s3test.Dialects, s3test.Dialects[:2]) {
		t.Run(d.Name, func(t *testing.T) {
			proxy := speaking(t, server, d)
			prefix := newPrefix()
			s := open(t, proxy.URL(bucket, prefix))
			small, large := random(1, 1000), random(1, part+1000)
			put(t, s, "small", small)
			put(t, s, "large", large)
			holds(t, s, "small", small)
			holds(t, s, "large", large)
			for _, key := range []string{"small", "large"} {
				if err := s.Put(t.Context(), key, bytes.NewReader(random(2, 1000))); !errors.Is(err, storage.ErrExist) {
					t.Errorf("second put of %s: %v; want %v", key, err, storage.ErrExist)
				}
			}
			proxy.Plan()
			put(t, s, "again", large)
			if is := len(proxy.Requests()); is != len(puts[1].steps) {
				t.Errorf("unsupported requests were repeated: %q", proxy.Requests())
			}
			put(t, open(t, proxy.URL(bucket, newPrefix())), "elsewhere", small) // on the same server
			for _, key := range list(t, s) {
				if err := s.Delete(t.Context(), key); err != nil {
					t.Errorf("delete %s: %v", key, err)
				}
			}
			if keys, uploads := list(t, s), leaked(t, server, prefix); len(keys)+len(uploads) > 0 {
				t.Errorf("objects left: %q, uploads left: %q", keys, uploads)
			}
		})
	}
}

// Without TLS, bodies are signed, which reads each of them twice.
func TestAServerWithoutTLS(t *testing.T) {
	server := startServer(t)
	proxy := server.NewProxy(t)
	front := httptest.NewServer(proxy)
	defer front.Close()
	s := open(t, server.URL(bucket, newPrefix(), "endpoint="+front.URL, "checksum=crc32"))
	for _, p := range puts {
		put(t, s, p.name, random(1, p.size))
		holds(t, s, p.name, random(1, p.size))
	}
}

// Probe reports what a server lacks, and none of it is a failure.
func TestProbeOfEveryKindOfServer(t *testing.T) {
	server := startServer(t)
	lacks := map[string][]string{
		"Google Cloud Storage":          {"checksums", "conditional put", "multipart"},
		"Backblaze B2":                  {"conditional put", "multipart"},
		"Backblaze B2 before checksums": {"checksums", "conditional put", "multipart"},
		"ONTAP":                         {"checksums"},
		"Garage":                        {"conditional put", "multipart"},
		"OVH before conditional writes": {"conditional put", "multipart"},
	}
	for _, d := range s3test.Dialects {
		proxy := speaking(t, server, d)
		var is []string
		for name, f := range probed(t, open(t, proxy.URL(bucket, newPrefix()))) {
			if f.Asked && f.Err != nil {
				t.Errorf("%s: %s: %v", d.Name, name, f.Err)
			}
			if f.Err != nil && name != "encryption" && name != "object lock" {
				is = append(is, name)
			}
		}
		if slices.Sort(is); !slices.Equal(is, lacks[d.Name]) {
			t.Errorf("%s lacks %q, want %q", d.Name, is, lacks[d.Name])
		}
	}
}

// A requested checksum is never omitted, even if the server lacks it.
func TestRequestedChecksumIsNeverOmitted(t *testing.T) {
	server := startServer(t)
	without := []string{"Google Cloud Storage", "Backblaze B2 before checksums", "ONTAP"}
	for _, d := range s3test.Dialects {
		proxy := speaking(t, server, d)
		prefix := newPrefix()
		err := open(t, proxy.URL(bucket, prefix, "checksum=crc32")).Put(t.Context(), "object", strings.NewReader("content"))
		has := !slices.Contains(without, d.Name)
		if has != (err == nil) {
			t.Errorf("%s: put: %v", d.Name, err)
		}
		if !has {
			absent(t, open(t, server.URL(bucket, prefix)), "object")
		}
	}
}

// A single damaged request does not change what the store assumes about the server.
func TestDamagedRequestIsRepeated(t *testing.T) {
	server := startServer(t)
	proxy := server.NewProxy(t)
	s := open(t, proxy.URL(bucket, newPrefix()))

	for _, p := range puts {
		for _, step := range []step{create, first, complete} {
			proxy.Plan(s3test.Fault{Kind: s3test.CorruptRequest, Match: step.match})
			put(t, s, p.name+"-"+strings.Fields(step.name)[0], random(1, p.size))
		}
	}

	conditional := false
	proxy.Plan(s3test.Fault{Kind: s3test.None, Match: func(r *http.Request) bool {
		hasHeaders := r.Header.Get("If-None-Match") == "*" && r.Header.Get("X-Amz-Checksum-Crc32") != ""
		conditional = conditional || create.match(r) && hasHeaders
		return false
	}})

	put(t, s, "object", []byte("content"))
	if !conditional {
		t.Error("a create was sent without its condition or checksum")
	}
}

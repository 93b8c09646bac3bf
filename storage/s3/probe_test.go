package s3_test

import (
	"errors"
	"io"
	"maps"
	"net/http"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/s3/s3test"
)

// probed returns the findings of a store's own probe.
func probed(t *testing.T, s storage.Store) map[string]storage.Finding {
	t.Helper()
	found := make(map[string]storage.Finding)
	for _, f := range s.(storage.Prober).Probe(t.Context(), "check/own") {
		if _, twice := found[f.Name]; twice {
			t.Errorf("got the finding %q twice, want it once", f.Name)
		}
		if f.Detail == "" && f.Err == nil {
			t.Errorf("got the finding %+v, want a detail or an error in it", f)
		}
		found[f.Name] = f
	}
	is := slices.Sorted(maps.Keys(found))
	want := []string{"abort", "checksums", "clock", "conditional put", "encryption", "multipart", "object lock"}
	if !slices.Equal(is, want) {
		t.Errorf("found %q, want %q", is, want)
	}
	return found
}

// finds checks that a finding has the complaint, or none if that is "", and whether its feature was
// requested.
func finds(t *testing.T, f storage.Finding, asked bool, complaint string) {
	t.Helper()
	is := ""
	if f.Err != nil {
		is = f.Err.Error()
	}
	expect.Equal(t, f.Name+": requested", f.Asked, asked)
	if complaint == "" {
		expect.Equal(t, f.Name+": complaint", is, "")
	} else if !strings.Contains(is, complaint) {
		t.Errorf("%s: got the complaint %q, want %q", f.Name, is, complaint)
	}
}

// The server does everything that is required, and reports correctly what it lacks.
func TestProbeOfAWorkingServer(t *testing.T) {
	server := startServer(t)
	prefix := newPrefix()
	s := open(t, server.URL(bucket, prefix, "checksum=crc32"))

	found := probed(t, s)

	for name, detail := range map[string]string{
		"checksums": "a corrupted upload is refused",
		"abort":     "an aborted upload leaves nothing behind",
		"multipart": "a multipart upload never replaces an object, and a corrupted upload is refused",
		"clock":     "within",
	} {
		finds(t, found[name], true, "")
		if !strings.HasPrefix(found[name].Detail, detail) {
			t.Errorf("%s: %q, want %q", name, found[name].Detail, detail)
		}
	}
	finds(t, found["conditional put"], false, "")
	finds(t, found["encryption"], false, "sse is not set")
	finds(t, found["object lock"], false, "lock-mode is not set")

	if uploads := leaked(t, server, prefix); len(uploads) > 0 {
		t.Errorf("uploads left: %q", uploads)
	}
	for _, key := range list(t, s) {
		if strings.Contains(key, "multipart") || strings.Contains(key, "checksums") {
			t.Errorf("%s was not removed", key)
		}
	}
}

// Probe does not test checksums that are switched off.
func TestProbeWithoutChecksums(t *testing.T) {
	server := startServer(t)
	found := probed(t, open(t, server.URL(bucket, newPrefix(), "checksum=none")))
	finds(t, found["multipart"], true, "")
	if is := found["multipart"].Detail; is != "a multipart upload never replaces an object" {
		t.Errorf("multipart: %q", is)
	}
	finds(t, found["checksums"], false, "")
}

// A setting that the server ignores fails each test that stores an object, as it fails a backup.
func TestProbeOfAServerThatIgnoresEncryption(t *testing.T) {
	server := startServer(t)
	found := probed(t, open(t, server.URL(bucket, newPrefix(), "sse=AES256", "checksum=crc32")))
	finds(t, found["encryption"], true, "requested sse=AES256, but the server stored the object unencrypted")
	for _, name := range []string{"checksums", "abort", "clock"} {
		finds(t, found[name], true, "")
	}
	finds(t, found["multipart"], true, "requested sse=AES256")
}

func TestProbeOfObjectLock(t *testing.T) {
	server := startServer(t)
	server.MakeLockBucket(t, "locked")
	settings := []string{"lock-mode=GOVERNANCE", "lock-for=1h", "checksum=crc32"}
	s := open(t, server.URL("locked", newPrefix(), settings...))

	found := probed(t, s)
	for _, name := range []string{"object lock", "multipart", "checksums", "abort", "clock"} {
		finds(t, found[name], true, "")
	}
	if is := found["object lock"].Detail; !strings.HasPrefix(is, "GOVERNANCE until 2") {
		t.Errorf("object lock: %q", is)
	}

	for _, key := range list(t, s) { // only locked objects may stay
		if lock(t, s, key) == "" {
			t.Errorf("%s was not removed", key)
		}
	}

	found = probed(t, open(t, server.URL(bucket, newPrefix(), settings...)))
	finds(t, found["object lock"], true, "did not lock the object")
	finds(t, found["multipart"], true, "did not lock the object")
}

// A bucket with a default retention refuses uploads without a checksum, and a policy can require any header of a backup.
func TestProbesSendWhatABackupSends(t *testing.T) {
	server := startServer(t)
	server.MakeLockBucket(t, "rules")
	proxy := server.NewProxy(t)
	proxy.Speak(s3test.Dialect{Name: "a bucket with rules", Hear: func(r *http.Request) (int, string) {
		isPut, query := r.Method == http.MethodPut, r.URL.Query()
		if isPut && r.Header.Get("X-Amz-Checksum-Crc32") == "" {
			return http.StatusBadRequest, "InvalidRequest"
		}
		isWhole, isBegin := isPut && !query.Has("uploadId"), r.Method == http.MethodPost && query.Has("uploads")
		if (isWhole || isBegin) && r.Header.Get("X-Amz-Object-Lock-Mode") == "" {
			return http.StatusForbidden, "AccessDenied"
		}
		return 0, ""
	}})

	for name, f := range probed(t, open(t, proxy.URL("rules", newPrefix(), "lock-mode=GOVERNANCE", "lock-for=1h"))) {
		if f.Err != nil && name != "encryption" {
			t.Errorf("%s: %v", name, f.Err)
		}
	}
}

// The bucket policy in docs/permissions.md denies every upload that could replace an object.
func TestProbeUnderAPolicy(t *testing.T) {
	server := startServer(t)
	proxy := server.NewProxy(t)
	proxy.Speak(s3test.Dialect{Name: "a bucket policy", Hear: func(r *http.Request) (int, string) {
		if (create.match(r) || complete.match(r)) && r.Header.Get("If-None-Match") == "" {
			return http.StatusForbidden, "AccessDenied"
		}
		return 0, ""
	}})
	found := probed(t, open(t, proxy.URL(bucket, newPrefix(), "checksum=crc32")))
	for _, name := range []string{"checksums", "abort", "multipart", "clock"} {
		finds(t, found[name], true, "")
	}
	finds(t, found["conditional put"], false, "")
}

func TestProbeOfTheClock(t *testing.T) {
	server := startServer(t)
	for ahead, complaint := range map[time.Duration]string{
		0: "", time.Minute: "", -time.Minute: "", time.Hour: " apart", -time.Hour: " apart", 6 * time.Minute: " apart",
	} {
		u := server.URL(bucket, newPrefix())
		finds(t, probed(t, openAt(t, u, time.Now().Add(ahead)))["clock"], true, complaint)
	}
}

// Probe detects a server that accepts what it must refuse. The proxy turns each
// refusal into a success.
func TestProbeOfAServerThatRefusesNothing(t *testing.T) {
	server := startServer(t)
	for _, c := range []struct {
		name, check, complaint string
		asked                  bool
		takes                  func(*http.Request) bool
	}{
		{"a small object with a wrong checksum", "checksums", "accepted an upload with a wrong checksum", true, func(r *http.Request) bool {
			return create.match(r) && strings.HasSuffix(r.URL.Path, "/checksums")
		}},
		{"a large object with a wrong checksum", "multipart", "accepts an upload that does not match its checksum", true,
			func(r *http.Request) bool {
				return complete.match(r) && strings.HasSuffix(r.URL.Path, "/multipart-checksum")
			}},
		{"a large object in the place of another", "multipart", "replaces an existing object", false, func(r *http.Request) bool {
			return complete.match(r) && strings.HasSuffix(r.URL.Path, "/multipart")
		}},
	} {
		t.Run(c.name, func(t *testing.T) {
			proxy := server.NewProxy(t)
			proxy.Answer(func(r *http.Response) {
				if c.takes(r.Request) {
					accept(r)
				}
			})
			for name, f := range probed(t, open(t, proxy.URL(bucket, newPrefix(), "checksum=crc32"))) {
				switch name {
				case c.check:
					finds(t, f, c.asked, c.complaint)
				case "checksums", "abort", "multipart", "clock":
					finds(t, f, true, "")
				}
			}
		})
	}
}

// accept turns a refusal into the response to a completed upload.
func accept(r *http.Response) {
	const done = `<?xml version="1.0" encoding="UTF-8"?><CompleteMultipartUploadResult><ETag>"0"</ETag></CompleteMultipartUploadResult>`
	r.StatusCode, r.Status = http.StatusOK, ""
	r.Body.Close()
	r.Body, r.ContentLength = io.NopCloser(strings.NewReader(done)), int64(len(done))
	r.Header = http.Header{"Content-Type": {"application/xml"}}
}

// A server can refuse an upload and still change the object.
func TestProbeOfAServerThatStoresARefusedUpload(t *testing.T) {
	server := startServer(t)
	proxy := server.NewProxy(t)
	proxy.Plan(s3test.Fault{Kind: s3test.CorruptAnswer, Match: func(r *http.Request) bool {
		return r.Method == http.MethodGet && strings.HasSuffix(r.URL.Path, "/multipart")
	}})
	found := probed(t, open(t, proxy.URL(bucket, newPrefix(), "checksum=none")))
	finds(t, found["multipart"], true, "refused to overwrite a test object with a multipart upload, but the object changed anyway")
}

// Now returns the server's time, whatever the local clock says.
func TestNowIsTheTimeOfTheServer(t *testing.T) {
	server := startServer(t)
	proxy := server.NewProxy(t)
	u := proxy.URL(bucket, newPrefix())
	now := func() (time.Time, error) {
		return openAt(t, u, time.Now().AddDate(1, 0, 0)).(storage.Clock).Now(t.Context())
	}

	if at, err := now(); err != nil || !justNow(at) {
		t.Errorf("Now returned %v (%v), want about %v", at, err, time.Now())
	}

	proxy.Answer(func(r *http.Response) { r.Header.Set("Date", "none") })
	if at, err := now(); !errors.Is(err, storage.ErrUnavailable) || !at.IsZero() {
		t.Errorf("server without a date: %v, %v", at, err)
	}

	proxy.Answer(nil)
	proxy.Plan(s3test.Fault{Kind: s3test.SlowDown, Times: -1})
	if at, err := now(); !errors.Is(err, storage.ErrUnavailable) || !at.IsZero() {
		t.Errorf("server that does not respond: %v, %v", at, err)
	}
}

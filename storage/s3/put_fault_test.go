package s3_test

import (
	"bytes"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/s3/s3test"
)

// step is a request of a Put.
type step struct {
	name  string
	match func(*http.Request) bool
}

var (
	look     = step{"look whether it exists", s3test.Matching(http.MethodGet, "list-type")}
	create   = step{"PutObject", s3test.Matching(http.MethodPut, "PutObject")}
	begin    = step{"CreateMultipartUpload", s3test.Matching(http.MethodPost, "uploads")}
	first    = step{"UploadPart 1", func(r *http.Request) bool { return r.URL.Query().Get("partNumber") == "1" }}
	second   = step{"UploadPart 2", func(r *http.Request) bool { return r.URL.Query().Get("partNumber") == "2" }}
	complete = step{"CompleteMultipartUpload", func(r *http.Request) bool {
		return r.Method == http.MethodPost && r.URL.Query().Has("uploadId")
	}}
	confirm = step{"confirm", s3test.Matching(http.MethodHead, "")}
)

// puts are the two ways to create an object, with their requests.
var puts = []struct {
	name  string
	size  int
	steps []step
}{
	{"small", 1000, []step{look, create, confirm}},
	{"multipart", part + 1000, []step{look, begin, first, second, complete, confirm}},
}

// faultsAt returns the kinds of faults for a step of a Put. With -short, each step gets every third kind.
func faultsAt(step int, all []s3test.Kind) (kinds []s3test.Kind) {
	for i, kind := range all {
		if (step+i)%rounds.Of(1, 3) == 0 {
			kinds = append(kinds, kind)
		}
	}
	return kinds
}

// A Put sends exactly the requests above.
func TestRequestsOfAPut(t *testing.T) {
	server := startServer(t)
	proxy := server.NewProxy(t)
	for _, p := range puts {
		proxy.Plan()
		put(t, open(t, proxy.URL(bucket, newPrefix())), "object", random(1, p.size))
		if requests := proxy.Requests(); len(requests) != len(p.steps) {
			t.Errorf("a %s put makes the requests %q, want %d requests", p.name, requests, len(p.steps))
		}
	}
}

// A Put that a concurrent put or delete has disturbed is repeated.
func TestPutAfterAConflict(t *testing.T) {
	server := startServer(t)
	for _, conflict := range []string{"ConditionalRequestConflict", "ExistingObjectIsDirectory"} {
		var refused atomic.Bool
		proxy := speaking(t, server, s3test.Dialect{Hear: func(r *http.Request) (int, string) {
			if create.match(r) && !refused.Swap(true) {
				return http.StatusConflict, conflict
			}
			return 0, ""
		}})
		s := open(t, proxy.URL(bucket, newPrefix()))
		put(t, s, "object", []byte(conflict))
		holds(t, s, "object", []byte(conflict))
		if !refused.Load() {
			t.Errorf("no request got %s", conflict)
		}
	}
}

// A Put with a fault in any one request succeeds or returns the reason.
func TestPutWithOneFault(t *testing.T) {
	t.Parallel()
	server := startServer(t)
	for _, p := range puts {
		for i, step := range p.steps {
			for _, kind := range faultsAt(i, s3test.Kinds) {
				if kind == s3test.CorruptAnswer {
					continue // only TLS protects these bytes; the content of objects also has checksums
				}
				t.Run(p.name+"/"+step.name+"/"+string(kind), func(t *testing.T) {
					t.Parallel()
					fault := s3test.Fault{Kind: kind, Match: step.match}
					err := putBroken(t, server, p.size, fault)
					if err != nil && kind != s3test.CorruptRequest {
						t.Errorf("put with one fault: %v", err)
					}
				})
			}
		}
	}
}

// A permanent fault is an error, unless the response is not needed.
func TestPutWithAPermanentFault_long(t *testing.T) {
	t.Parallel()
	server := startServer(t)
	for _, p := range puts {
		for _, step := range p.steps {
			for _, kind := range []s3test.Kind{s3test.ResetBefore, s3test.ResetAfter, s3test.Stall, s3test.SlowDown} {
				t.Run(p.name+"/"+step.name+"/"+string(kind), func(t *testing.T) {
					t.Parallel()
					err := putBroken(t, server, p.size, s3test.Fault{Kind: kind, Match: step.match, Times: -1})
					known := step.name == create.name || step.name == complete.name // the confirmation shows the result
					if made := kind == s3test.ResetAfter && known; made != (err == nil) {
						t.Errorf("put: %v", err)
					}
				})
			}
		}
	}
}

// putBroken puts an object with a fault. It checks that the object is complete or missing, that no upload is
// left, and that a second Put works.
func putBroken(t *testing.T, server *s3test.Server, size int, fault s3test.Fault) error {
	t.Helper()
	prefix, content := newPrefix(), random(1, size)
	proxy := server.NewProxy(t)
	proxy.Plan(fault)

	broken := open(t, proxy.URL(bucket, prefix, "retries=3"))
	err := broken.Put(proxy.Impatient(t.Context()), "object", sized{bytes.NewReader(content), int64(size)})

	sound := open(t, server.URL(bucket, prefix))
	if uploads := leaked(t, server, prefix); len(uploads) > 0 {
		t.Errorf("after %v: uploads left: %q", err, uploads)
	}

	if err == nil {
		holds(t, sound, "object", content)
		if err := sound.Put(t.Context(), "object", bytes.NewReader(content)); !errors.Is(err, storage.ErrExist) {
			t.Errorf("second put: %v; want %v", err, storage.ErrExist)
		}
		return nil
	}

	if !errors.Is(err, storage.ErrUnavailable) && !errors.Is(err, fail.ErrVerification) {
		t.Errorf("put: %v; want %v", err, storage.ErrUnavailable)
	}
	absent(t, sound, "object")
	put(t, sound, "object", content)
	holds(t, sound, "object", content)
	return err
}

// If both the reader and a request fail, Put returns the reader's error.
func TestReaderErrorTakesPrecedence(t *testing.T) {
	server := startServer(t)
	errReader := errors.New("the reader has failed")
	for _, kind := range []s3test.Kind{s3test.None, s3test.ResetBefore, s3test.SlowDown, s3test.ResetAfter} {
		t.Run(string(kind), func(t *testing.T) {
			t.Parallel()
			prefix := newPrefix()
			proxy := server.NewProxy(t)
			proxy.Plan(s3test.Fault{Kind: kind, Match: s3test.Matching(http.MethodDelete, "")})
			s := open(t, proxy.URL(bucket, prefix))
			r := io.MultiReader(bytes.NewReader(random(1, 2*part)), failing{errReader})
			if err := s.Put(t.Context(), "object", r); !errors.Is(err, errReader) {
				t.Errorf("put: %v; want %v", err, errReader)
			}
			if uploads := leaked(t, server, prefix); len(uploads) > 0 {
				t.Errorf("uploads left: %q", uploads)
			}
			absent(t, open(t, server.URL(bucket, prefix)), "object")
		})
	}
}

// sized is a reader that announces its size.
type sized struct {
	io.Reader
	size int64
}

func (s sized) MaxSize() int64 { return s.size }

type failing struct{ err error }

func (f failing) Read([]byte) (int, error) { return 0, f.err }

// An error that passes turns off no feature. One that names a missing feature does, and is logged.
func TestFeaturesAreLearntFromRefusalsOnly(t *testing.T) {
	server := startServer(t)
	for code, isMissing := range map[string]bool{
		"KMS.ThrottlingException": false,
		"ExpiredToken":            false,
		"BadRequest":              false,
		"NotImplemented":          true,
	} {
		var puts atomic.Int64
		var protected atomic.Bool
		proxy := speaking(t, server, s3test.Dialect{Hear: func(r *http.Request) (int, string) {
			if r.Method != http.MethodPut {
				return 0, ""
			}
			protected.Store(r.Header.Get("If-None-Match") != "" && r.Header.Get("X-Amz-Checksum-Crc32") != "")
			if puts.Add(1) <= 3 {
				return http.StatusBadRequest, code
			}
			return 0, ""
		}})
		var log strings.Builder
		logging := opener
		logging.Log = slog.New(slog.NewTextHandler(&log, nil))
		s, err := logging.Open(t.Context(), proxy.URL(bucket, newPrefix()), true)
		must.Do(err)
		for i := range 3 {
			_ = s.Put(t.Context(), fmt.Sprint(i), strings.NewReader("early"))
		}
		put(t, s, "late", []byte("late"))
		if protected.Load() == isMissing || strings.Contains(log.String(), "feature=If-None-Match") != isMissing {
			t.Errorf("after %s, protected is %t, and the log has %q", code, protected.Load(), &log)
		}
	}
}

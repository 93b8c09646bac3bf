package s3_test

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"runtime"
	"testing"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	sdk "github.com/aws/aws-sdk-go-v2/service/s3"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/s3/s3test"
)

// A large object needs only the memory of a few parts.
func TestMemoryOfALargePut_long(t *testing.T) {
	const (
		size      = 1 << 30
		announced = 8 << 30
		most      = 128 << 20
	)

	server := startServer(t)
	s := open(t, server.URL(bucket, newPrefix()))
	runtime.GC()
	g := &generator{left: size}
	before := g.inUse()

	if err := s.Put(t.Context(), "object", sized{g, announced}); err != nil {
		t.Fatal(err)
	}

	if grown := int64(g.peak) - int64(before); grown > most {
		t.Errorf("the heap has grown by %d MiB, want %d at most", grown>>20, most>>20)
	} else {
		t.Logf("the heap has grown by %d MiB", grown>>20)
	}
	if objects := server.Objects(t, bucket); len(objects) != 1 || aws.ToInt64(objects[0].Size) != size {
		t.Errorf("the bucket holds %v", objects)
	}
}

// generator is a reader that measures the memory in use at intervals.
type generator struct {
	left, read int64
	peak       uint64
}

func (g *generator) Read(p []byte) (int, error) {
	if g.left == 0 {
		return 0, io.EOF
	}
	n := min(int64(len(p)), g.left, 64<<10)
	for i := range p[:n] {
		p[i] = byte(i)
	}
	if g.read += n; g.read%(1<<20) == 0 {
		g.peak = max(g.peak, g.inUse())
	}
	g.left -= n
	return int(n), nil
}

func (g *generator) inUse() uint64 {
	var m runtime.MemStats
	runtime.ReadMemStats(&m)
	return m.HeapInuse
}

// A killed Put leaves parts that are not listed. A sweep removes those below its prefix that did not change
// for long enough.
func TestLeftoversAreSwept(t *testing.T) {
	server := startServer(t)
	for _, key := range []string{"prefix/killed", "prefix/killed", "prefix/no key", "prefixed/other", "other"} {
		upload, err := server.Client().CreateMultipartUpload(t.Context(), &sdk.CreateMultipartUploadInput{Bucket: aws.String(bucket), Key: &key})
		if err != nil {
			t.Fatal(err)
		}
		if _, err := server.Client().UploadPart(t.Context(), &sdk.UploadPartInput{
			Bucket: upload.Bucket, Key: &key, UploadId: upload.UploadId, PartNumber: aws.Int32(1), Body: bytes.NewReader(random(1, 1000)),
		}); err != nil {
			t.Fatal(err)
		}
	}

	s := open(t, server.URL(bucket, "prefix"))
	sweeper := s.(storage.Sweeper)
	for before, want := range map[time.Time]int{time.Now().Add(-time.Hour): 0, time.Now().Add(time.Hour): 2} {
		found, err := sweeper.Leftovers(t.Context(), before)
		if err != nil || len(found) != want {
			t.Fatalf("before %v: %v, %v; want %d", before, found, err, want)
		}
		for _, l := range found {
			expect.Equal(t, "name of the leftover", l.Name, "killed")
			if age := time.Since(l.Since); age.Abs() > time.Minute {
				t.Errorf("got a leftover of age %v, want at most a minute", age)
			}
			if err := errors.Join(l.Remove(t.Context()), l.Remove(t.Context())); err != nil { // two sweeps may run at the same time
				t.Errorf("remove: %v", err)
			}
		}
	}

	if is := server.Uploads(t, bucket); len(is) != 3 {
		t.Errorf("uploads left after the sweep: %q", is)
	}
	if keys := list(t, s); len(keys) > 0 {
		t.Errorf("the store lists %q", keys)
	}
}

// The limit counts what is sent, also a second time. A Put that waits for it ends with its context.
func TestRateLimit(t *testing.T) {
	t.Parallel()
	server := startServer(t)
	proxy := server.NewProxy(t)
	proxy.Plan(s3test.Fault{Kind: s3test.ResetAfter, Nth: 1, Times: 1, Match: create.match})
	s := open(t, proxy.URL(bucket, newPrefix(), "rate-limit=100KiB"))
	start := time.Now()
	content := random(1, 30<<10)
	put(t, s, "object", content)
	if took := time.Since(start); took < 450*time.Millisecond { // the bytes of the first 100 ms pass at once
		t.Errorf("30 KiB were uploaded twice within %v", took)
	}
	holds(t, s, "object", content)

	ctx, cancel := context.WithCancel(t.Context())
	r := io.MultiReader(bytes.NewReader(random(1, 10<<10)), cancelling{cancel}, endless{})
	if err := s.Put(ctx, "cancelled", r); !errors.Is(err, context.Canceled) {
		t.Errorf("put: %v; want %v", err, context.Canceled)
	}
	soon, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if err := s.Put(soon, "late", endless{}); !errors.Is(err, context.DeadlineExceeded) {
		t.Errorf("put: %v; want %v", err, context.DeadlineExceeded)
	}
	for _, key := range []string{"cancelled", "late"} {
		absent(t, s, key)
	}
}

type endless struct{}

func (endless) Read(p []byte) (int, error) { return len(p), nil }

type cancelling struct{ cancel context.CancelFunc }

func (c cancelling) Read([]byte) (int, error) { c.cancel(); return 0, io.EOF }

// A cancelled Put leaves nothing, whichever request was running.
func TestCancelledAtAnyStep(t *testing.T) {
	t.Parallel()
	server := startServer(t)
	for _, p := range puts {
		for i, step := range p.steps {
			for _, kind := range faultsAt(i, []s3test.Kind{s3test.Stall, s3test.StallAnswer, s3test.LateRequest}) {
				t.Run(p.name+"/"+step.name+"/"+string(kind), func(t *testing.T) {
					t.Parallel()
					prefix := newPrefix()
					proxy := server.NewProxy(t)
					ctx, cancel := context.WithCancel(proxy.Impatient(t.Context()))
					defer cancel()
					proxy.Plan(s3test.Fault{Kind: kind, Match: step.match, Then: cancel})
					s := open(t, proxy.URL(bucket, prefix))
					if err := s.Put(ctx, "object", sized{bytes.NewReader(random(1, p.size)), int64(p.size)}); !errors.Is(err, context.Canceled) {
						t.Errorf("put: %v; want %v", err, context.Canceled)
					}
					proxy.Wait()
					absent(t, open(t, server.URL(bucket, prefix)), "object")
					if uploads := leaked(t, server, prefix); len(uploads) > 0 {
						t.Errorf("uploads left: %q", uploads)
					}
				})
			}
		}
	}
}

// A request that got no response is not repeated after its Put was cancelled: the server could act on it after the clean-up.
func TestCancelledPutRepeatsNothing(t *testing.T) {
	rounds.FullOnly(t)
	t.Parallel()
	server := startServer(t)
	for _, p := range puts {
		for _, step := range p.steps {
			proxy := server.NewProxy(t)
			ctx, cancel := context.WithCancel(proxy.Impatient(t.Context()))
			sent := 0
			match := func(r *http.Request) bool {
				if step.match(r) {
					sent++
				}
				return step.match(r)
			}
			proxy.Plan(s3test.Fault{Kind: s3test.Stall, Match: match, Then: cancel})
			s := open(t, proxy.URL(bucket, newPrefix()))
			if err := s.Put(ctx, "object", bytes.NewReader(random(1, p.size))); !errors.Is(err, context.Canceled) {
				t.Errorf("%s: put: %v; want %v", step.name, err, context.Canceled)
			}
			if proxy.Wait(); sent != 1 {
				t.Errorf("%s was sent %d times", step.name, sent)
			}
		}
	}
}

package s3_test

import (
	"bytes"
	"context"
	crand "crypto/rand"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/url"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/internal/testing/rounds"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/s3"
	"github.com/etcdha/etcdha/storage/s3/s3test"
	"github.com/etcdha/etcdha/storage/storagetest"
)

const bucket = "backups"

// part is the size of the parts if no large size was announced.
const part = 8 << 20

func TestS3KeepsTheContract(t *testing.T) {
	server := startServer(t)
	storagetest.Run(t, func(t *testing.T) storage.Store { return open(t, server.URL(bucket, newPrefix())) })
	if uploads := server.Uploads(t, bucket); len(uploads) > 0 {
		t.Errorf("uploads left: %q", uploads)
	}
}

// A store without a prefix is a whole bucket, which may contain other objects.
func TestAWholeBucket(t *testing.T) {
	server := startServer(t)
	s := open(t, server.URL(bucket, ""))
	put(t, s, "cluster/object", []byte("content"))
	other := open(t, server.URL(bucket, "clust"))
	put(t, other, "object", []byte("of another prefix"))
	putForeign(t, server, "cluster/a file", "cluster/.hidden", "ä", "cluster//object")
	if is, want := list(t, s), []string{"clust/object", "cluster/object"}; !slices.Equal(is, want) {
		t.Errorf("the bucket lists %q, want %q", is, want)
	}
	if is, want := list(t, other), []string{"object"}; !slices.Equal(is, want) {
		t.Errorf("the prefix lists %q, want %q", is, want)
	}
}

// Buckets have names that Amazon no longer allows. They are in the path of a request, because no host can have such a name.
func TestOldNamesOfBuckets(t *testing.T) {
	rounds.FullOnly(t)
	server := s3test.Start(t, need.Built(t, "versitygw"))
	for _, name := range []string{"Old_Backups", "backups..2012", "tenant:backups", strings.Repeat("b", 200)} {
		server.MakeBucket(t, name)
		s := open(t, server.URL(name, "etcd", "path-style=false"))
		put(t, s, "cluster/object", bytes.Repeat([]byte("content"), part/7+1)) // in parts
		if is := list(t, s); !slices.Equal(is, []string{"cluster/object"}) {
			t.Errorf("%s lists %q", name, is)
		}
		if err := s.Delete(t.Context(), "cluster/object"); err != nil {
			t.Errorf("delete in %s: %v", name, err)
		}
	}
}

// Listed objects have the time of their Put, by the server's clock.
func TestObjectsAreDated(t *testing.T) {
	server := startServer(t)
	s := open(t, server.URL(bucket, newPrefix()))
	put(t, s, "object", nil)
	for o, err := range s.List(t.Context(), "") {
		if err != nil || !justNow(o.Modified) {
			t.Errorf("the object put at %v is listed as %v (%v)", time.Now(), o, err)
		}
	}
}

// justNow allows for a server that reads its clock once a second, and for a busy machine.
func justNow(at time.Time) bool { return time.Since(at).Abs() < time.Minute }

func startServer(t *testing.T) *s3test.Server {
	t.Helper()
	server := s3test.Start(t, need.Built(t, "versitygw"))
	server.MakeBucket(t, bucket)
	return server
}

var prefixes atomic.Int64

// newPrefix returns a new prefix, which separates the tests in a shared bucket.
func newPrefix() string { return fmt.Sprintf("prefix-%d/below", prefixes.Add(1)) }

// opener waits less between attempts than a real one.
var opener = s3.Opener{Now: time.Now, Random: crand.Reader}.WithRetryWait(10 * time.Millisecond)

func open(t testing.TB, u *url.URL) storage.Store {
	t.Helper()
	s, err := opener.Open(t.Context(), u, true)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

func put(t testing.TB, s storage.Store, key string, content []byte) {
	t.Helper()
	if err := s.Put(t.Context(), key, bytes.NewReader(content)); err != nil {
		t.Fatal(err)
	}
}

func read(ctx context.Context, s storage.Store, key string) ([]byte, error) {
	r, err := s.Open(ctx, key)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(r)
}

// holds checks that the object exists with the content.
func holds(t testing.TB, s storage.Store, key string, want []byte) {
	t.Helper()
	r, err := s.Open(t.Context(), key)
	if err != nil {
		t.Error(err)
		return
	}
	defer r.Close()

	left, block := want, make([]byte, 64<<10)
	for err == nil {
		var n int
		n, err = r.Read(block)
		if !bytes.HasPrefix(left, block[:n]) {
			t.Errorf("%s differs after byte %d", key, len(want)-len(left))
			return
		}
		left = left[n:]
	}

	if !errors.Is(err, io.EOF) || len(left) > 0 {
		t.Errorf("%s ends with %v after %d bytes; want %d", key, err, len(want)-len(left), len(want))
	}
}

// absent checks that the object does not exist.
func absent(t testing.TB, s storage.Store, key string) {
	t.Helper()
	if is, err := read(t.Context(), s, key); !errors.Is(err, storage.ErrNotExist) {
		t.Errorf("%s holds %d bytes, %v; want %v", key, len(is), err, storage.ErrNotExist)
	}
	if keys := list(t, s); slices.Contains(keys, key) {
		t.Errorf("%s is listed", key)
	}
}

func list(t testing.TB, s storage.Store) []string {
	t.Helper()
	var keys []string
	for o, err := range s.List(t.Context(), "") {
		if err != nil {
			t.Fatal(err)
		}
		keys = append(keys, o.Key)
	}
	return keys
}

// random returns content that cannot be compressed. Callers must not modify it.
func random(seed byte, size int) []byte {
	made.Lock()
	defer made.Unlock()
	content, ok := made.content[[2]int{int(seed), size}]
	if !ok {
		content = make([]byte, size)
		_, _ = rand.NewChaCha8([32]byte{seed}).Read(content) // never fails
		made.content[[2]int{int(seed), size}] = content
	}
	return content
}

// made has the content that many tests put, by seed and size.
var made = struct {
	sync.Mutex
	content map[[2]int][]byte
}{content: map[[2]int][]byte{}}

// leaked returns the unfinished uploads below a prefix.
func leaked(t testing.TB, server *s3test.Server, prefix string) []string {
	t.Helper()
	return slices.DeleteFunc(server.Uploads(t, bucket), func(key string) bool { return !strings.HasPrefix(key, prefix+"/") })
}

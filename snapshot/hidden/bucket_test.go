package hidden

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"log/slog"
	"maps"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot/changelog"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/file"
	"github.com/etcdha/etcdha/storage/seal"
)

const (
	day       = 24 * time.Hour
	lineageID = "c1-0123abcd"
)

// bucket adds the versions and locks of S3 to a directory. A test sets its clock, so that locks can end.
type bucket struct {
	storage.Store
	t       *testing.T
	now     time.Time
	lockFor time.Duration // 0: no Object Lock
	listErr error         // of a listing of versions

	mu           sync.Mutex // for concurrent writes
	versions     map[string][]storage.Version
	lockRequests atomic.Int64
	end          changelog.Header
	warnings     bytes.Buffer
}

func newBucket(t *testing.T, lockFor time.Duration) *bucket {
	store, err := file.Open(t.Context(), &url.URL{Scheme: "file", Path: t.TempDir()}, false)
	expect.NoError(t, err)
	now := time.Date(2026, time.March, 1, 0, 0, 0, 0, time.UTC)
	return &bucket{Store: store, t: t, now: now, lockFor: lockFor, versions: map[string][]storage.Version{}}
}

func (b *bucket) Put(ctx context.Context, key string, r io.Reader) error {
	var content strings.Builder
	if err := b.Store.Put(ctx, key, io.TeeReader(r, &content)); err != nil {
		return err
	}

	b.mu.Lock()
	defer b.mu.Unlock()
	var until time.Time
	if b.lockFor > 0 {
		until = b.now.Add(b.lockFor)
	}

	v := storage.Version{ID: strconv.Itoa(len(b.versions[key])), ETag: content.String(), Current: true}
	v.Object = storage.Object{Key: key, Size: int64(content.Len()), Modified: b.now}
	v.Open = func(context.Context) (io.ReadCloser, error) {
		return io.NopCloser(strings.NewReader(content.String())), nil
	}
	v.LockedUntil = func(context.Context) (time.Time, error) {
		b.lockRequests.Add(1)
		return until, nil
	}

	b.versions[key] = append(b.versions[key], v)
	return nil
}

func (b *bucket) Delete(ctx context.Context, key string) error { return b.hide(ctx, key, true) }

func (b *bucket) hide(ctx context.Context, key string, deleted bool) error {
	b.mu.Lock()
	defer b.mu.Unlock()
	for i := range b.versions[key] {
		if v := &b.versions[key][i]; v.Current {
			v.Current, v.Deleted, v.Hidden = false, deleted, b.now
		}
	}
	return b.Store.Delete(ctx, key)
}

func (b *bucket) MayLock(context.Context) (bool, error) { return b.lockFor > 0, nil }

func (b *bucket) keys(prefix string) []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(b.versions)), func(key string) bool { return !strings.HasPrefix(key, prefix) })
}

func (b *bucket) Versions(_ context.Context, prefix, _ string) iter.Seq2[[]storage.Version, error] {
	return func(yield func([]storage.Version, error) bool) {
		for _, key := range b.keys(prefix) {
			if !yield(slices.Clone(b.versions[key]), b.listErr) {
				return
			}
		}
	}
}

func (b *bucket) VersionDirs(_ context.Context, dir string) iter.Seq2[string, error] {
	var dirs []string
	for _, key := range b.keys(dir) {
		if name, _, isDir := strings.Cut(key[len(dir):], "/"); isDir {
			dirs = append(dirs, dir+name+"/")
		}
	}
	return func(yield func(string, error) bool) {
		for _, name := range slices.Compact(dirs) {
			if !yield(name, nil) {
				return
			}
		}
	}
}

func (b *bucket) pass(d time.Duration) { b.now = b.now.Add(d) }

// write creates or overwrites an object.
func (b *bucket) write(key, content string) {
	expect.NoError(b.t, b.hide(b.t.Context(), key, false))
	expect.NoError(b.t, b.Put(b.t.Context(), key, strings.NewReader(content)))
}

func (b *bucket) deleteBelow(prefix string) {
	expect.NoError(b.t, storage.DeleteAll(b.t.Context(), b, b.keys(prefix)))
}

// backupDir returns the directory of a backup that begins now.
func (b *bucket) backupDir(cluster string) string {
	return cluster + "/" + lineageID + "/snapshots/" + b.now.Format("20060102T150405Z") + "-r1-0a1b/"
}

// save stores a backup, and returns its directory an hour later.
func (b *bucket) save(cluster string) string {
	dir := b.backupDir(cluster)
	b.write(dir+"db.zst", "data")
	b.write(dir+manifestName, "manifest")
	b.pass(time.Hour)
	return dir
}

func logIn(store storage.Store) *changelog.Log {
	return &changelog.Log{Store: store, Cluster: "shop", Lineage: lineageID}
}

// capture appends segments of one revision each to the log of shop. The log begins at revision 2.
func (b *bucket) capture(segments int) {
	for range segments {
		revision := b.end.Number + 2
		s := &changelog.Segment{Records: changelog.AppendRevision(nil, b.now, nil)}
		s.Header = changelog.Header{First: revision, Last: revision, Since: b.now, Until: b.now}
		expect.NoError(b.t, logIn(b).Append(b.t.Context(), b.end, s, seal.Options{}, nil))
		b.end = s.Header
		b.pass(time.Minute)
	}
}

// find returns a new view after its search.
func (b *bucket) find(cluster string) *View {
	v := &View{Now: func() time.Time { return b.now }, Log: slog.New(slog.NewTextHandler(&b.warnings, nil))}
	expect.NoError(b.t, v.Find(b.t.Context(), b, cluster))
	return v
}

// contents returns the key, the listed size and the content of each object, in the order of the listing.
func contents(t *testing.T, store storage.Store) (all []string) {
	t.Helper()
	for o, err := range store.List(t.Context(), "") {
		expect.NoError(t, err)
		r, err := store.Open(t.Context(), o.Key)
		expect.NoError(t, err)
		content, err := io.ReadAll(r)
		expect.NoError(t, errors.Join(err, r.Close()))
		all = append(all, fmt.Sprintf("%s %d %s", o.Key, o.Size, content))
	}
	return all
}

// Package bundle caches the manifests, signatures and reports of a cluster in a single object, the bundle. A starting
// process can then read all these records with one request instead of thousands.
//
// A bundle is only a cache. The store's listing determines which backups exist. A cached copy is used only if the
// original is listed with the same size and modification time. The copies are exact, so readers verify checksums and
// signatures as usual. See docs/store-format.md for the format.
package bundle

import (
	"bytes"
	"context"
	"io"
	"iter"
	"path"
	"strings"
	"sync"

	"github.com/etcdha/etcdha/storage"
)

const (
	// Worthwhile is the minimum number of small requests that a bundle must save to be worth reading or rewriting.
	Worthwhile = 16

	// maxRecord is the maximum size of an object in a bundle, in bytes. Most objects are about 2 KiB.
	maxRecord = 64 << 10
)

// Store wraps a [storage.Store], and serves manifests, signatures and reports from a bundle. Callers must list the
// backups with [Store.List] first. A Store is safe for concurrent use.
type Store struct {
	storage.Store
	cluster string

	mu      sync.Mutex
	backups map[string]map[string]*record // indexed by backup ID, then by object key
}

// record is a manifest, signature or report that appeared in the store's listing.
type record struct {
	storage.Object
	content []byte // nil until loaded from a bundle or read from the store
	wasRead bool
}

// Wrap returns a Store for the backups of a cluster. Call [Store.Load] to fill its cache from a bundle.
func Wrap(store storage.Store, cluster string) *Store {
	return &Store{Store: store, cluster: cluster, backups: make(map[string]map[string]*record)}
}

// backupOf returns the backup ID in the key of a manifest, signature or report. It returns "" for any other key.
func backupOf(key string) string {
	parts := strings.SplitN(key, "/", 5) // cluster, lineage, "snapshots", id, name
	isRecord := path.Ext(key) == ".json" || path.Ext(key) == ".sig"
	if !isRecord || len(parts) < 5 {
		return ""
	}
	return parts[3]
}

// List implements [storage.Store]. It remembers the size and modification time of each listed record.
func (s *Store) List(ctx context.Context, prefix string) iter.Seq2[storage.Object, error] {
	return func(yield func(storage.Object, error) bool) {
		for o, err := range s.Store.List(ctx, prefix) {
			s.remember(o)
			if !yield(o, err) {
				return
			}
		}
	}
}

func (s *Store) remember(o storage.Object) {
	id := backupOf(o.Key)
	if id == "" || o.Size > maxRecord {
		return
	}

	s.mu.Lock()
	defer s.mu.Unlock()

	if s.backups[id] == nil {
		s.backups[id] = make(map[string]*record)
	}
	s.backups[id][o.Key] = &record{Object: o}
}

// ListDir implements [storage.DirLister].
func (s *Store) ListDir(ctx context.Context, dir string) iter.Seq2[string, error] {
	return storage.ListDir(ctx, s.Store, dir)
}

// Open implements [storage.Store]. It serves records from the cache if possible, and remembers them for [Store.Save].
func (s *Store) Open(ctx context.Context, key string) (io.ReadCloser, error) {
	r, isRecord := s.lookup(key)
	if !isRecord {
		return s.Store.Open(ctx, key)
	}

	if r.content == nil {
		original, err := s.Store.Open(ctx, key)
		if err != nil {
			return nil, err
		}
		defer original.Close()

		r.content, err = io.ReadAll(io.LimitReader(original, maxRecord+1))
		if err != nil {
			return nil, err
		}
	}

	r.wasRead = true
	s.update(r)
	return io.NopCloser(bytes.NewReader(r.content)), nil
}

func (s *Store) lookup(key string) (record, bool) {
	s.mu.Lock()
	defer s.mu.Unlock()

	if r := s.backups[backupOf(key)][key]; r != nil {
		return *r, true
	}
	return record{}, false
}

func (s *Store) update(r record) {
	s.mu.Lock()
	defer s.mu.Unlock()
	s.backups[backupOf(r.Key)][r.Key] = &r
}

// Drop discards the cached records of a backup, so that they are read from the underlying store again.
func (s *Store) Drop(id string) {
	s.mu.Lock()
	defer s.mu.Unlock()

	for _, r := range s.backups[id] {
		r.content = nil
		r.wasRead = false
	}
}

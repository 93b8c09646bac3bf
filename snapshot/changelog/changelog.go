// Package changelog stores every change of a cluster, next to the backups of the cluster's lineage.
//
// A log is a sequence of numbered segments. Each segment holds the records of consecutive revisions in etcd's own format,
// and the hash of the previous segment. It is sealed (compressed and optionally encrypted) like a backup.
//
// A new segment is stored as an object whose name is just its number. If the store supports conditional writes, only one
// of two competing writers can create the object. [Log.Merge] later concatenates segments into larger objects. Merging
// does not change their bytes, so it needs no decryption key. docs/store-format.md describes the format.
package changelog

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/seal"
)

// Dir is the name of the log's directory within a lineage's directory.
const Dir = "log"

// Log is the change log of one lineage. One goroutine may call Append while a second goroutine calls the other methods.
type Log struct {
	Store            storage.Store
	Cluster, Lineage string

	// VerifyKeys are the trusted signing keys. Each segment that is used must be signed by one of these keys. If
	// VerifyKeys is empty, signatures are not checked.
	VerifyKeys []ed25519.PublicKey

	// Identities are the private keys that decrypt segments. Only Read, Poll and ReadingsAt need them.
	Identities *seal.Identities

	// Cache avoids store requests for segments that were appended or indexed earlier. It may be nil.
	Cache *Cache

	// damaged holds the damage that Merge has found in segment bodies, by object key.
	damaged map[string]error
}

func (l *Log) prefix() string { return path.Join(l.Cluster, l.Lineage, Dir) + "/" }

// Exists reports whether any lineage of a cluster has a log.
func Exists(ctx context.Context, store storage.Store, cluster string) (bool, error) {
	for lineage, err := range storage.ListDir(ctx, store, cluster+"/") {
		if err != nil {
			return false, fmt.Errorf("list %s: %w", store, err)
		}

		for o, err := range store.List(ctx, lineage+Dir+"/") {
			if err != nil {
				return false, fmt.Errorf("list %s: %w", store, err)
			}
			if _, isSegment := parseName(path.Base(o.Key)); isSegment {
				return true, nil
			}
		}
	}

	return false, nil
}

// Append seals s, fills in its header, and stores it as the next segment of the log. end is the header of the previous
// segment, taken from [Index.End] or from the last Append. signKey may be nil.
//
// Append returns [storage.ErrExist] if another writer has already stored a segment with the same number.
func (l *Log) Append(ctx context.Context, end Header, s *Segment, o seal.Options, signKey ed25519.PrivateKey) error {
	plain, size, err := s.body()
	if err != nil {
		return err
	}
	if size > maxBody {
		return fmt.Errorf("revisions %d to %d are too large for a segment: %d bytes (limit: %d)", s.First, s.Last, size, maxBody)
	}

	sealing, err := seal.NewReader(ctx, plain, size, o)
	if err != nil {
		return err
	}
	defer sealing.Close()

	var sealed bytes.Buffer
	if _, err := sealed.ReadFrom(sealing); err != nil {
		return fmt.Errorf("seal segment: %w", err)
	}

	s.Format = format
	s.Lineage = l.Lineage
	s.Number = end.Number + 1
	s.Previous = end.hash
	s.Compression = o.Format().Compression
	s.Encrypted = o.Format().Encrypted
	s.Size = size
	s.Stored = sealing.Sum()
	s.Keys = KeysOf(o, signKey)
	if err := s.encode(signKey); err != nil {
		return err
	}

	stored := slices.Concat(s.lines, sealed.Bytes())
	if err := l.Store.Put(ctx, l.key(s.Number), appended{bytes.NewReader(stored)}); err != nil {
		return err
	}

	l.Cache.add(s.Header, stored)
	return nil
}

// KeysOf returns the value of [Header.Keys] for segments that are sealed with o and signed with signKey. signKey may be nil.
func KeysOf(o seal.Options, signKey ed25519.PrivateKey) string {
	var keys []string
	if o.Recipients != nil {
		keys = slices.Sorted(slices.Values(o.Recipients.Fingerprints()))
	}
	if signKey != nil {
		keys = append(keys, fmt.Sprintf("%x", signKey.Public()))
	}

	sum := sha256.Sum256([]byte(strings.Join(keys, " ")))
	return hex.EncodeToString(sum[:4])
}

// appended marks the content of a new segment as [storage.Appended], so that Put never removes the stored segment, even
// after an error. Another process may already have read the segment before the writer learns whether the write succeeded.
type appended struct{ io.Reader }

// Appended implements [storage.Appended].
func (appended) Appended() {}

// lasting marks the content of a merged object as [storage.Lasting].
type lasting struct {
	io.Reader
	size int64
}

// Lasting implements [storage.Lasting].
func (lasting) Lasting() {}

// MaxSize implements [storage.Sized].
func (l lasting) MaxSize() int64 { return l.size }

// CheckWrites checks that objects in the log can be written and deleted, using a test object of the given size in bytes.
// Deletion must work, because otherwise millions of already merged segments would pile up.
//
// A versioned store passes the check even if it locks objects: a deleted object disappears from listings, and survives only
// as an old version. If a lock makes the deletion fail, the error is a [fail.ErrUsage].
func (l *Log) CheckWrites(ctx context.Context, size int64) error {
	key := l.prefix() + "check"
	if err := l.Store.Put(ctx, key, bytes.NewReader(make([]byte, size))); err != nil && !errors.Is(err, storage.ErrExist) {
		return err
	}

	switch err := storage.DeleteAll(ctx, l.Store, []string{key}); {
	case errors.Is(err, storage.ErrLocked):
		return fail.WithHint(fail.Usagef("store %s locks its objects without keeping versions, so they cannot be deleted. "+
			"etcdha must be able to delete the small files of the change log after it has merged them", l.Store),
			"use the store's lock-mode setting instead of a lock policy on the whole container, or capture the changes to a second store")
	case err != nil:
		return fmt.Errorf("to maintain the change log, etcdha needs permission to delete objects under %s: %w", l.prefix(), err)
	}

	return nil
}

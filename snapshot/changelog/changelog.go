// Package changelog keeps every change of a cluster in a store, beside the backups of its lineage.
//
// A log is a sequence of numbered segments. Each has the records of contiguous revisions as etcd stores them, sealed like
// a backup, and the hash of the segment before it. A new segment is an object that is named by its number alone, so that
// only one of two writers can create it, if the store has conditional writes. [Log.Merge] later joins segments into larger
// objects without changing a byte of them, and needs no identity for that. docs/store-format.md has the format.
//
// It is not offered to other programs: see docs/testing.md.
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

// Dir is the directory of the log in that of a lineage.
const Dir = "log"

// Log is the log of one lineage. One goroutine may call Append while another one calls the other methods.
type Log struct {
	Store            storage.Store
	Cluster, Lineage string

	VerifyKeys []ed25519.PublicKey // one of them must have signed each segment that is used; none: signatures are not checked
	Identities *seal.Identities    // decrypt segments; only Read, Poll and ReadingsAt need them

	// Cache saves the requests for segments that were appended or indexed before. It may be nil.
	Cache *Cache

	damaged map[string]error // by key: what Merge has found in the bodies of segments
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

// Append seals s and stores it as the segment after end, which is [Index.End] or the header of the last Append. It
// completes the header of s. signKey may be nil. If another writer was first, the error is [storage.ErrExist].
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
	s.Format, s.Lineage, s.Number, s.Previous = format, l.Lineage, end.Number+1, end.hash
	s.Compression, s.Encrypted, s.Size, s.Stored = o.Format().Compression, o.Format().Encrypted, size, sealing.Sum()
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

// KeysOf returns the [Header.Keys] of segments that are sealed and signed in this way. signKey may be nil.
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

// appended reads a new segment. A follower may rely on it before its writer knows that it exists.
type appended struct{ io.Reader }

// Appended implements [storage.Appended].
func (appended) Appended() {}

// lasting reads a merged object.
type lasting struct {
	io.Reader
	size int64
}

// Lasting implements [storage.Lasting].
func (lasting) Lasting() {}

// MaxSize implements [storage.Sized].
func (l lasting) MaxSize() int64 { return l.size }

// CheckWrites puts an object of size bytes into the log and deletes it. Segments that stay after a merge would add up to millions.
// A store with versions only hides a locked object. If a lock prevents even that, the error is a [fail.ErrUsage].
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

package storage

import (
	"context"
	"io"
	"iter"
	"strings"
)

// DirLister is a Store that can list one level of its keys, as if slashes separated directories.
type DirLister interface {
	// ListDir yields the keys and subdirectories directly in dir, in sorted order. dir must be "" or end with a slash.
	// Every result begins with dir. Subdirectories end with a slash, and may be empty. ListDir stops at the first
	// error.
	ListDir(ctx context.Context, dir string) iter.Seq2[string, error]
}

// ListDir lists one directory of any store, like [DirLister.ListDir]. If s is not a [DirLister], the result is derived
// from a listing of all objects below dir.
func ListDir(ctx context.Context, s Store, dir string) iter.Seq2[string, error] {
	if lister, ok := s.(DirLister); ok {
		return lister.ListDir(ctx, dir)
	}

	return func(yield func(string, error) bool) {
		last := ""
		for o, err := range s.List(ctx, dir) {
			if err != nil {
				yield("", err)
				return
			}

			name := dir + strings.SplitAfterN(strings.TrimPrefix(o.Key, dir), "/", 2)[0]
			if name != last && !yield(name, nil) {
				return
			}
			last = name
		}
	}
}

// Seeker is a Store that can start a listing after a given key.
type Seeker interface {
	// ListAfter is like List, but yields only the keys that sort after the given key. It yields [errors.ErrUnsupported]
	// if the server does not support such a listing.
	ListAfter(ctx context.Context, prefix, after string) iter.Seq2[Object, error]
}

// BatchDeleter is a Store that can delete many objects with few requests.
type BatchDeleter interface {
	// DeleteAll removes objects in any order, and ignores missing objects. If it fails, some objects may already be
	// deleted. It does not check for locks: a versioned store hides a locked object and keeps it as an old version.
	DeleteAll(ctx context.Context, keys []string) error
}

// DeleteAll removes objects from any store, like [BatchDeleter.DeleteAll]. If s is not a [BatchDeleter], it calls
// Delete for each key.
func DeleteAll(ctx context.Context, s Store, keys []string) error {
	if deleter, ok := s.(BatchDeleter); ok {
		return deleter.DeleteAll(ctx, keys)
	}

	for _, key := range keys {
		if err := s.Delete(ctx, key); err != nil {
			return err
		}
	}
	return nil
}

// Browser is a Store that can read the files of other programs, whose names need not be valid keys.
type Browser interface {
	// Browse yields all files of the store, in any order. It stops at the first error.
	Browse(ctx context.Context) iter.Seq2[File, error]
}

// File is a listed object that can be opened, even if its name is not a valid key.
type File struct {
	Object

	// Open returns the content of the file, like [Store.Open].
	Open func(ctx context.Context) (io.ReadCloser, error)
}

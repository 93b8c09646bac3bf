package storage

import (
	"context"
	"errors"
	"iter"
	"time"
)

// Versioner is a Store that may keep the versions of deleted and overwritten objects. Its methods return [ErrNoVersions] if the
// server or the credentials do not allow them.
type Versioner interface {
	// MayLock reports false if it is known that no object of the store can be locked.
	MayLock(ctx context.Context) (bool, error)
	// Versions yields the versions of each key that begins with prefix, in the order of the keys, and the oldest version first.
	// It may omit the keys up to after, which may be "".
	Versions(ctx context.Context, prefix, after string) iter.Seq2[[]Version, error]
	// VersionDirs is [DirLister.ListDir] for subdirectories, also those whose objects were all deleted.
	VersionDirs(ctx context.Context, dir string) iter.Seq2[string, error]
}

// ErrNoVersions means that versions cannot be listed. If a right is missing, the hint names it.
var ErrNoVersions = errors.New("cannot list object versions")

// Version is a content that a key has or had.
type Version struct {
	File
	ID      string
	ETag    string    // versions with the same one have the same content
	Current bool      // List and Open show it
	Deleted bool      // a deletion has hidden it, and not a newer version
	Hidden  time.Time // when it was hidden; zero if it is current, or if the store does not say

	// LockedUntil returns the end of its lock, or zero. A legal hold ends at [Forever].
	LockedUntil func(ctx context.Context) (time.Time, error)
}

// Forever is later than the end of any lock.
var Forever = time.Date(9999, time.January, 1, 0, 0, 0, 0, time.UTC)

// IsShown reports whether the current version among those of a key has the content of v.
func (v Version) IsShown(all []Version) bool {
	newest := all[len(all)-1]
	return v.Current || newest.Current && newest.ETag == v.ETag && newest.Size == v.Size
}

// LockExtender is a Store that can renew locks.
type LockExtender interface {
	// ExtendLock locks an object for as long as a Put would now, and reads that back. It never shortens or weakens a lock.
	ExtendLock(ctx context.Context, key string) error
}

// Expirer is a Store whose credentials may say when they end.
type Expirer interface {
	// Expires returns that time, or zero.
	Expires() time.Time
}

package storage

import (
	"context"
	"errors"
	"iter"
	"time"
)

// Versioner is a Store that may keep old versions of deleted and overwritten objects. Its methods return
// [ErrNoVersions] if the server or the credentials do not allow access to versions.
type Versioner interface {
	// MayLock reports whether objects in the store might be locked. It returns false only if locks are known to be impossible.
	MayLock(ctx context.Context) (bool, error)

	// Versions yields a slice of versions for each key that begins with prefix. Keys are sorted, and each slice starts
	// with the oldest version. If after is not empty, the store may skip all keys up to that key.
	Versions(ctx context.Context, prefix, after string) iter.Seq2[[]Version, error]

	// VersionDirs yields the subdirectories of dir in the format of [DirLister.ListDir]. It includes subdirectories
	// whose objects have all been deleted.
	VersionDirs(ctx context.Context, dir string) iter.Seq2[string, error]
}

// ErrNoVersions means that versions cannot be listed. If a permission is missing, the error's hint names it.
var ErrNoVersions = errors.New("cannot list object versions")

// Version is the current version or an old version of an object.
type Version struct {
	File
	ID      string
	ETag    string // versions with equal ETags have equal content
	Current bool   // true for the version that List and Open return
	Deleted bool   // true if the version was deleted rather than overwritten

	// Hidden is when the version was deleted or overwritten. It is zero for the current version, and if the store does
	// not report the time.
	Hidden time.Time

	// LockedUntil returns when the version's lock expires, or zero if it has no lock. It returns [Forever] for a legal hold.
	LockedUntil func(ctx context.Context) (time.Time, error)
}

// Forever is the expiry time of a lock that never expires. It is later than any real expiry time.
var Forever = time.Date(9999, time.January, 1, 0, 0, 0, 0, time.UTC)

// IsShown reports whether v has the same content as the current version of its key. The argument lists all versions of
// the key, oldest first.
func (v Version) IsShown(all []Version) bool {
	newest := all[len(all)-1]
	sameAsCurrent := newest.Current && newest.ETag == v.ETag && newest.Size == v.Size
	return v.Current || sameAsCurrent
}

// LockExtender is a Store that can renew locks.
type LockExtender interface {
	// ExtendLock renews an object's lock as if the object had just been written, and verifies the new lock. It never
	// shortens or weakens a lock.
	ExtendLock(ctx context.Context, key string) error
}

// Expirer is a Store whose credentials may have a known expiry time.
type Expirer interface {
	// Expires returns when the credentials expire, or zero if unknown.
	Expires() time.Time
}

// MayLock reports whether objects in any store might be locked. It returns false only if the store has a method like
// [Versioner.MayLock] that rules locks out. One call can so replace a request for each object.
func MayLock(ctx context.Context, s Store) bool {
	asked, ok := s.(interface {
		MayLock(context.Context) (bool, error)
	})
	if !ok {
		return true
	}

	may, err := asked.MayLock(ctx)
	return may || err != nil
}

// Package storage defines the contract of a store for backups. A store keeps
// objects with slash-separated keys, which are written once and never changed.
//
// Every [Store] guarantees that an object is visible only when it is complete
// and durable, that it is never overwritten, and that a failed or interrupted
// Put leaves nothing that List or Open would show. Package storagetest tests
// this for each kind of store.
//
// Some stores also implement an optional interface: [Ranger], [Versioner], [LockExtender], [Expirer],
// [DirLister], [Seeker], [Browser], [BatchDeleter], [Locker], [Sweeper], [Clock] or [Prober].
package storage

import (
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/url"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
)

// Store keeps objects. It is safe for concurrent use. When the context of a
// method is done, the method returns soon, with the context's error. The context
// given to Open must stay valid until the reader is closed.
type Store interface {
	// Put creates an object with the content of r. If r fails, Put returns r's
	// error and stores nothing. If the object exists, Put returns [ErrExist] and
	// does not change it. See [Sized], [Lasting] and [Appended] for what r can implement.
	Put(ctx context.Context, key string, r io.Reader) error

	// Open returns the content of an object; the caller closes it. If there is
	// no such object, it returns [ErrNotExist].
	Open(ctx context.Context, key string) (io.ReadCloser, error)

	// List yields the objects whose key begins with prefix, sorted by key. It
	// stops at the first error.
	List(ctx context.Context, prefix string) iter.Seq2[Object, error]

	// Delete removes an object. It returns nil if there is no such object, and
	// [ErrLocked] if the store keeps the object locked.
	Delete(ctx context.Context, key string) error

	// String returns the store's URL, without secrets.
	fmt.Stringer
}

// Object describes an object in a listing.
type Object struct {
	Key      string
	Size     int64     // bytes
	Modified time.Time // when it was created, by the store's clock
}

// Sized can be implemented by a reader given to Put. MaxSize returns the most
// bytes that it should yield. A store that uploads in parts chooses their size by it.
type Sized interface{ MaxSize() int64 }

// Lasting can be implemented by a reader given to Put, for an object that others
// rely on as soon as it exists. If the context is done before the result of the Put
// is known, the object is kept if it was created. Any other object is removed.
type Lasting interface{ Lasting() }

// Appended can be implemented by a reader given to Put, for an entry of a log: one of many
// objects that fit into memory, and that others read as soon as they exist. Put takes as
// few requests as it can. It never removes the object, which may be there after any error.
type Appended interface{ Appended() }

// Ranger is a Store that can read a part of an object.
type Ranger interface {
	// ReadRange fills p with the bytes of an object from offset on. If the object ends
	// before, the error is not nil. Nothing compares these bytes with a checksum of the
	// whole object.
	ReadRange(ctx context.Context, key string, p []byte, offset int64) error
}

// Locker is a Store that can protect objects from deletion for a time.
type Locker interface {
	// Lock returns a text for people that says how an object is locked, or "".
	Lock(ctx context.Context, key string) (string, error)
}

// Sweeper is a Store in which a killed Put can leave something that List does
// not show: temporary files, or parts of an upload.
type Sweeper interface {
	// Leftovers returns the leftovers that have not changed since before.
	Leftovers(ctx context.Context, before time.Time) ([]Leftover, error)
}

// Leftover is what a killed Put left behind.
type Leftover struct {
	Name  string
	Since time.Time // last change

	// Remove returns [ErrOptionalRight] if the credentials lack the right for it. The store has then warned.
	Remove func(ctx context.Context) error
}

// Clock is a Store that returns the time of its own clock, which sets
// [Object.Modified]. It can differ from the caller's clock.
type Clock interface {
	Now(ctx context.Context) (time.Time, error)
}

// Prober is a Store that can test more of itself than the contract covers.
type Prober interface {
	// Probe runs the tests with objects below prefix, and removes them as far as
	// the store allows.
	Probe(ctx context.Context, prefix string) []Finding
}

// ProbePrefix is the prefix of all objects that a check of the store writes.
const ProbePrefix = "storage-check/"

// Finding is the result of testing one ability of a store.
type Finding struct {
	Name   string
	Asked  bool   // the ability is required, not just good to have
	Detail string // for people
	Err    error  // nil if the store has the ability; can be an [ErrOptionalRight]
	Took   time.Duration
}

// Errors that callers branch on. Adapters wrap them with operation and key.
var (
	ErrExist       = errors.New("object exists already")
	ErrNotExist    = errors.New("no such object")
	ErrLocked      = errors.New("object is locked")
	ErrUnavailable = fail.ErrUnavailable // it does not respond, or it is not a store
	ErrInvalidKey  = errors.New("invalid object key")

	// ErrOptionalRight means that the credentials lack a right that only the removal of leftovers needs.
	ErrOptionalRight = errors.New("an optional right is missing")
)

// maxKey leaves room for a prefix in the 1024 bytes that S3 allows for a key.
const maxKey = 700

// CheckKey returns an error unless every store can keep the key. A key has at
// most 700 bytes. Each element has 1 to 255 of the characters A-Z a-z 0-9 . _ -
// and does not start with a dot.
func CheckKey(key string) error {
	if len(key) > maxKey {
		return fmt.Errorf("%w %.40q…: too long (%d bytes)", ErrInvalidKey, key, len(key))
	}
	for element := range strings.SplitSeq(key, "/") {
		if err := CheckElement(element); err != nil {
			return fmt.Errorf("%w %q", err, key)
		}
	}
	return nil
}

// CheckElement is [CheckKey] for one element.
func CheckElement(element string) error {
	ok := element != "" && len(element) <= 255 && element[0] != '.'
	for _, c := range []byte(element) {
		ok = ok && (c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9' || strings.IndexByte("._-", c) >= 0)
	}
	if !ok {
		return ErrInvalidKey
	}
	return nil
}

// Opener opens a store of one URL scheme. With create, it may create the store,
// for a first backup.
type Opener func(ctx context.Context, u *url.URL, create bool) (Store, error)

// Openers maps URL schemes to openers. A directory has the scheme "file".
type Openers map[string]Opener

// Open opens the store at rawURL: a URL with a known scheme, or a directory.
func (o Openers) Open(ctx context.Context, rawURL string, create bool) (Store, error) {
	u, err := ParseURL(rawURL)
	if err != nil {
		return nil, fmt.Errorf("%w: %w", ErrUnavailable, err)
	}
	open, ok := o[u.Scheme]
	if !ok {
		return nil, fmt.Errorf("%w: unknown scheme %q, supported schemes: %s", ErrUnavailable, u.Scheme, strings.Join(o.schemes(), ", "))
	}
	return open(ctx, u, create)
}

func (o Openers) schemes() []string {
	var names []string
	for name := range o {
		names = append(names, name)
	}
	slices.Sort(names)
	return names
}

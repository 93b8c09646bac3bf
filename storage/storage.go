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
	// Put creates an object with the content of r. If r fails, Put returns r's error and stores nothing. If the object
	// exists, Put returns [ErrExist] and does not change it. r may implement [Sized], [Lasting] or [Appended].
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

// ParallelReads is how many small objects a caller reads from a store at the same time, to hide the round trips. A bucket keeps as many
// connections open. s5cmd has the same default.
const ParallelReads = 256

// Object describes an object in a listing.
type Object struct {
	Key      string
	Size     int64     // in bytes
	Modified time.Time // creation time, by the store's clock
}

// Sized is an optional interface for a reader passed to Put. MaxSize returns the expected maximum size in bytes. A
// store that uploads in parts uses this size to choose the part size.
type Sized interface{ MaxSize() int64 }

// Lasting is an optional interface for a reader passed to Put. It tells Put that others may rely on the new object as soon
// as the object exists.
//
// This matters if the context is done before Put knows whether the upload has succeeded. Put then normally removes the
// object that it may have created. If the reader implements Lasting, Put keeps the object.
type Lasting interface{ Lasting() }

// Appended marks a reader passed to Put as a log entry. Log entries are numerous, fit into memory, and are read as soon
// as they exist.
//
// Put uses as few requests as possible for a log entry. It never removes the object, so the object may exist even after an error.
type Appended interface{ Appended() }

// Ranger is a Store that can read a part of an object.
type Ranger interface {
	// ReadRange fills p with the bytes of an object, starting at offset. It returns an error if the object ends before
	// p is full. The bytes are not verified against the object's checksum.
	ReadRange(ctx context.Context, key string, p []byte, offset int64) error
}

// Locker is a Store that can protect objects from deletion for a time.
type Locker interface {
	// Lock returns a human-readable description of an object's lock, or "" if the object is not locked.
	Lock(ctx context.Context, key string) (string, error)
}

// Sweeper is a Store that can find the leftovers of a killed Put, such as temporary files or parts of an upload. List
// does not show leftovers.
type Sweeper interface {
	// Leftovers returns the leftovers that were last modified before the given time.
	Leftovers(ctx context.Context, before time.Time) ([]Leftover, error)
}

// Leftover is a temporary file or an incomplete upload from a Put that was killed.
type Leftover struct {
	Name  string
	Since time.Time // time of the last modification

	// Remove deletes the leftover. If the credentials lack the permission, the store logs a warning and Remove returns
	// [ErrOptionalRight].
	Remove func(ctx context.Context) error
}

// Clock is a Store that can report the time of its own clock. This clock sets [Object.Modified], and can differ from
// the caller's clock.
type Clock interface {
	Now(ctx context.Context) (time.Time, error)
}

// Prober is a Store with self-tests for features beyond the [Store] interface.
type Prober interface {
	// Probe runs the self-tests. It creates test objects below prefix, and removes them if the store allows it.
	Probe(ctx context.Context, prefix string) []Finding
}

// ProbePrefix is the prefix of all objects that a check of the store writes.
const ProbePrefix = "storage-check/"

// Finding is the result of testing one feature of a store.
type Finding struct {
	Name   string
	Asked  bool   // true if the feature is required rather than optional
	Detail string // human-readable result
	Err    error  // nil if the feature works; may wrap [ErrOptionalRight]
	Took   time.Duration
}

// Errors that callers check for. Stores wrap them with the operation and the key.
var (
	ErrExist    = errors.New("object exists already")
	ErrNotExist = errors.New("no such object")
	ErrLocked   = errors.New("object is locked")

	// ErrUnavailable means that the store does not respond, or that the URL does not lead to a store.
	ErrUnavailable = fail.ErrUnavailable

	ErrInvalidKey = errors.New("invalid object key")

	// ErrOptionalRight means that the credentials lack a permission that is needed only to remove leftovers.
	ErrOptionalRight = errors.New("an optional right is missing")
)

// maxKey is the maximum length of a key in bytes. S3 allows 1024 bytes, which must also cover the store's prefix.
const maxKey = 700

// CheckKey returns an error unless the key is valid in every kind of store. A key has at most 700 bytes. Each path
// element has 1 to 255 of the characters A-Z a-z 0-9 . _ - and does not start with a dot.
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

// CheckElement validates one path element of a key. See [CheckKey] for the rules.
func CheckElement(element string) error {
	ok := element != "" && len(element) <= 255 && element[0] != '.'
	for _, c := range []byte(element) {
		isLower, isUpper, isDigit := 'a' <= c && c <= 'z', 'A' <= c && c <= 'Z', '0' <= c && c <= '9'
		isAlphanumeric := isLower || isUpper || isDigit
		ok = ok && (isAlphanumeric || strings.IndexByte("._-", c) >= 0)
	}
	if !ok {
		return ErrInvalidKey
	}
	return nil
}

// Opener opens a store of one URL scheme. If create is true, as for a first backup, it may create a missing store.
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

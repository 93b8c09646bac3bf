// Package kinds lists the kinds of store that etcdha has, and opens a store by its URL.
package kinds

import (
	"cmp"
	"context"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/storage"
	"github.com/etcdha/etcdha/storage/azblob"
	"github.com/etcdha/etcdha/storage/file"
	"github.com/etcdha/etcdha/storage/s3"
)

// All are the kinds of store.
var All = []storage.Kind{
	file.Kind,
	s3.Kind,
	azblob.Kind,
}

// Find returns the kind of a store by its URL, and the parsed URL. It is false
// if the URL is malformed or its scheme is unknown.
func Find(rawURL string) (storage.Kind, *url.URL, bool) {
	u, err := storage.ParseURL(rawURL)
	if err != nil {
		return storage.Kind{}, nil, false
	}
	for _, kind := range All {
		if kind.Scheme == u.Scheme {
			return kind, u, true
		}
	}
	return storage.Kind{}, nil, false
}

// IsDirectory reports whether a store is a directory of this host.
func IsDirectory(rawURL string) bool {
	kind, _, _ := Find(rawURL)
	return kind.Scheme == file.Kind.Scheme
}

// CheckPlace refuses a directory that is written as other tools write a place elsewhere: s3:backups
// for restic, minio:backups for rclone, host:etcd for scp. Backups would stay on this host. If the
// directory exists below dir, it is meant. An absolute path, or one that begins with a dot, always is.
func CheckPlace(rawURL, dir string) error {
	place, rest, found := strings.Cut(rawURL, ":")
	if !found || strings.Contains(place, "/") || strings.HasPrefix(rest, "//") {
		return nil
	}
	first, _, _ := strings.Cut(rawURL, "/")
	if _, err := os.Stat(filepath.Join(dir, first)); err == nil {
		return nil
	}
	return fail.WithHint(fail.Usagef(`the value that begins with "%s:" is neither a store URL nor an existing directory`, place),
		"for a bucket, use s3://bucket/prefix, and add ?endpoint=URL if the server is not Amazon's. For a new directory with a colon "+
			"in its name, use ./DIRECTORY")
}

// Open opens the store at rawURL, a URL or a directory. With create, a missing
// directory is created, for a first backup.
func Open(ctx context.Context, rawURL string, create bool, o storage.OpenOptions) (storage.Store, error) {
	if err := CheckPlace(rawURL, ""); err != nil {
		return nil, fmt.Errorf("open store: %w", err)
	}
	openers := make(storage.Openers)
	for _, kind := range All {
		openers[kind.Scheme] = kind.Opener(o)
	}
	store, err := openers.Open(ctx, rawURL, create)
	if err != nil {
		return nil, fail.WithHint(fmt.Errorf("open store: %w", err), "a store must be an existing directory or a URL such as %s",
			examples())
	}
	return store, nil
}

// examples returns a URL of each kind, without parameters.
func examples() string {
	var all []string
	for _, kind := range All {
		_, place, _ := strings.Cut(kind.Example, "://")
		place, _, _ = strings.Cut(cmp.Or(place, kind.Example), "?")
		all = append(all, kind.Scheme+"://"+place)
	}
	return strings.Join(all, " or ")
}

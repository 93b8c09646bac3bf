// Package kinds lists the kinds of store that etcdha supports, and opens a store by its URL.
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

// All lists the supported kinds of store.
var All = []storage.Kind{
	file.Kind,
	s3.Kind,
	azblob.Kind,
}

// Find parses a store URL and returns its kind. It returns false if the URL is malformed or its scheme is unknown.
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

// IsDirectory reports whether rawURL names a local directory.
func IsDirectory(rawURL string) bool {
	kind, _, _ := Find(rawURL)
	return kind.Scheme == file.Kind.Scheme
}

// CheckPlace rejects a store name that uses another tool's syntax for a remote location, such as s3:backups (restic),
// minio:backups (rclone) or host:etcd (scp). etcdha would treat the name as a local directory, and the backups would
// stay on this host.
//
// The name is accepted if such a directory exists in dir. Paths that begin with "/", "./" or "../" are always accepted.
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
		"for a bucket, use s3://bucket/prefix, and add ?endpoint=URL if the server is not Amazon's. "+
			"For a new directory with a colon in its name, use ./DIRECTORY")
}

// Open opens the store at rawURL, which is a URL or a directory. If create is true, as for a first backup, a missing
// directory is created.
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

// examples returns an example URL for each kind of store, without query parameters.
func examples() string {
	var all []string
	for _, kind := range All {
		_, place, _ := strings.Cut(kind.Example, "://")
		place, _, _ = strings.Cut(cmp.Or(place, kind.Example), "?")
		all = append(all, kind.Scheme+"://"+place)
	}
	return strings.Join(all, " or ")
}

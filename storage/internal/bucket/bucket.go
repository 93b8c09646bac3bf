// Package bucket contains the code that HTTP-based stores share: stall detection, rate limiting, multipart uploads with
// bounded memory, resumable reads, and response validation. It does not depend on any storage protocol or SDK.
package bucket

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/storage"
)

// maxPrefix is the maximum length of a store's prefix in bytes. The prefix and the longest key (700 bytes) must fit
// into the 1024 bytes that servers allow for an object name.
const maxPrefix = 256

// CheckPrefix validates the prefix from a store's URL. The prefix may be empty, and must not begin or end with a slash.
// kind names the kind of store in errors, such as "S3".
func CheckPrefix(kind, prefix string) error {
	switch {
	case len(prefix) > maxPrefix:
		return fail.Usagef("the prefix in the %s URL is too long: %d bytes (limit: %d)", kind, len(prefix), maxPrefix)
	case prefix != "" && storage.CheckKey(prefix) != nil:
		return fail.WithHint(fail.Usagef("the prefix in the %s URL is invalid", kind),
			"each part of the prefix may contain only A-Z a-z 0-9 . _ - and must not start with a dot")
	}
	return nil
}

// Name joins a store's prefix and a key into the object's full name in the bucket.
func Name(prefix, key string) string {
	if prefix == "" {
		return key
	}
	return prefix + "/" + key
}

// Key is the inverse of [Name]. It returns false if name is outside the prefix or does not end in a valid key.
func Key(prefix, name string) (string, bool) {
	key, ours := strings.CutPrefix(name, Name(prefix, ""))
	return key, ours && storage.CheckKey(key) == nil
}

// CanBeginKey reports whether a valid key can begin with prefix. Callers should not list other prefixes, because
// servers may reject or alter them.
func CanBeginKey(prefix string) bool {
	return storage.CheckKey(prefix) == nil || storage.CheckKey(prefix+"x") == nil
}

// Objects returns the files whose names are valid keys.
func Objects(files iter.Seq2[storage.File, error]) iter.Seq2[storage.Object, error] {
	return func(yield func(storage.Object, error) bool) {
		for f, err := range files {
			if (err != nil || storage.CheckKey(f.Key) == nil) && !yield(f.Object, err) {
				return
			}
		}
	}
}

// Entries converts the names in one page of a listing into sorted keys and directories, relative to prefix. It drops
// names that do not belong to the store.
func Entries(prefix string, names []string) (entries []string) {
	for _, name := range names {
		if _, ours := Key(prefix, strings.TrimSuffix(name, "/")); ours {
			entries = append(entries, strings.TrimPrefix(name, Name(prefix, "")))
		}
	}
	slices.Sort(entries)
	return entries
}

// Ignored returns the error for a setting that a server has accepted, but not applied.
func Ignored(requested, actual string) error {
	return fail.WithHint(fmt.Errorf("etcdha requested %s, but the server %s", requested, actual),
		"change the configuration of the server or bucket, or remove the setting from etcdha's options for this store")
}

// Package bucket has what the stores behind HTTP share: connections that notice a stall and keep a rate limit, uploads in parts
// with bounded memory, reads that resume, and the checks of responses. It knows no protocol and no SDK.
package bucket

import (
	"fmt"
	"iter"
	"slices"
	"strings"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/storage"
)

// maxPrefix and the longest key of a store, 700 bytes, fit into the 1024 bytes that servers allow for a name.
const maxPrefix = 256

// CheckPrefix checks the prefix in the URL of a kind of store, such as "S3". It has no slashes at its ends, and may be "".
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

// Name returns the name in the bucket of an object of the store at prefix.
func Name(prefix, key string) string {
	if prefix == "" {
		return key
	}
	return prefix + "/" + key
}

// Key is the reverse of [Name]. It returns false if no Put of the store can have created the object.
func Key(prefix, name string) (string, bool) {
	key, ours := strings.CutPrefix(name, Name(prefix, ""))
	return key, ours && storage.CheckKey(key) == nil
}

// CanBeginKey reports whether a valid key can begin with prefix. Servers refuse or change some other prefixes in a listing.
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

// Entries returns the keys and directories of the store among the names in a page of a listing, in order.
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
func Ignored(asked, is string) error {
	return fail.WithHint(fmt.Errorf("etcdha requested %s, but the server %s", asked, is),
		"change the configuration of the server or bucket, or remove the setting from etcdha's options for this store")
}

package objects

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"regexp"
	"slices"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// PrefixFinder finds the --etcd-prefix of kube-apiserver in the records that it is given. The zero value is ready to use.
type PrefixFinder struct {
	hasDefault bool
	others     []string
}

// wellKnownKey matches keys that every Kubernetes cluster has or writes every few seconds. Its submatch is the key prefix.
var wellKnownKey = regexp.MustCompile(`^(.*?)/(?:namespaces/[^/]+$|masterleases/|leases/kube-)`)

// maxPrefixes is the maximum number of prefixes that are collected. It bounds memory use and the length of the error message.
const maxPrefixes = 20

// Add examines a record, and remembers its key prefix if the prefix is new.
func (f *PrefixFinder) Add(r dbfile.Record) {
	f.hasDefault = f.hasDefault || bytes.HasPrefix(r.Key, []byte(DefaultPrefix+"/"))
	isObject := bytes.HasPrefix(r.Value, []byte("k8s")) // matches both protobuf and encrypted values
	if f.hasDefault || !isObject || len(f.others) == maxPrefixes {
		return
	}

	if slices.ContainsFunc(f.others, func(prefix string) bool { return bytes.HasPrefix(r.Key, []byte(prefix+"/")) }) {
		return
	}
	if found := wellKnownKey.FindSubmatch(r.Key); found != nil {
		f.others = append(f.others, string(found[1]))
	}
}

// Prefix returns the detected key prefix. It returns [DefaultPrefix] if any key uses the default, or if no prefix was found.
//
// If several other prefixes were found, it returns a usage error. This happens with Kamaji, which stores many clusters
// in one etcd.
func (f *PrefixFinder) Prefix() (string, error) {
	switch {
	case f.hasDefault || len(f.others) == 0:
		return DefaultPrefix, nil
	case len(f.others) > 1:
		return "", fail.WithHint(fail.Usagef("this etcd holds several Kubernetes clusters, with key prefixes %q",
			slices.Sorted(slices.Values(f.others))), "choose one with --etcd-prefix")
	}
	return cmp.Or(f.others[0], "/"), nil
}

// FindPrefix detects the key prefix of a db, as [PrefixFinder.Prefix] does. It stops reading at the first key with the
// default prefix.
func FindPrefix(ctx context.Context, db *dbfile.File) (string, error) {
	var f PrefixFinder
	err := db.ForEachRecord(ctx, 0, func(r dbfile.Record) error {
		f.Add(r)
		if f.hasDefault {
			return errStop
		}
		return nil
	})
	if err != nil && !errors.Is(err, errStop) {
		return "", err
	}

	return f.Prefix()
}

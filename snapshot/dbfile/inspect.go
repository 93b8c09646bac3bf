package dbfile

import (
	"bytes"
	"context"
	"errors"
)

// Report is the result of [File.Inspect].
type Report struct {
	Content

	// The values of etcdutl snapshot status.
	Hash      uint32 // CRC-32C over every bucket name, key and value in order
	Revision  int64  // main revision of the last record
	TotalKeys int64  // live keys, counted as etcdutl 3.6 and later do
	Events    int64  // live keys of Kubernetes' events, which expire; -1 if they cannot be counted
	TotalSize int64  // bytes

	KubeSystem bool // the key [KubeSystem] is live; false if Events cannot be counted

	HashKV    uint32 // at Revision and CompactRevision
	Records   int64  // records in the key bucket, tombstones included
	Values    Values
	SizeInUse int64 // bytes of TotalSize in pages that are not free
	PageSize  int64
	FreePages int64

	ambiguous bool   // HashKV is not comparable; see kvHash.ambiguous
	reached   bitmap // pages with data
}

// CurrentRevision returns the revision of a member with this db. It can be higher than
// Revision: a new cluster is at revision 1, and a compaction can remove the newest record.
func (r *Report) CurrentRevision() int64 { return max(r.Revision, r.CompactRevision, 1) }

// HashKVAt returns the result of [File.HashKV] for a pair of revisions, if it is the one in
// the report. Then nothing has to be read again.
func (r *Report) HashKVAt(revision, compactRevision int64) (hash uint32, ok bool) {
	ok = revision == r.CurrentRevision() && max(compactRevision, 0) == r.CompactRevision && !r.ambiguous
	return r.HashKV, ok
}

// Inspect checks the whole structure and every record of the file. It stops at the first
// damage and returns it as a [*CorruptError]. It does not check the digest trailer: only
// [File.Digest] finds changed bytes inside a value or a free page.
func (f *File) Inspect(ctx context.Context) (*Report, error) {
	content, err := f.Content(ctx)
	if err != nil {
		return nil, err
	}
	i := &inspection{
		file:   f,
		seen:   make(map[string]bool),
		report: Report{Content: *content, TotalSize: f.Extent(), PageSize: int64(f.meta.pageSize)},
	}
	if err := i.prepare(ctx); err != nil {
		return nil, err
	}
	i.walk = f.newWalk(ctx)
	if err := i.walk.buckets(i.bucket); err != nil {
		return nil, err
	}
	return i.finish()
}

// inspection is what is known of the buckets so far, or of the second half of the key bucket.
type inspection struct {
	kubeSystem int64 // creations less deletions of that key

	file   *File
	walk   *walk
	report Report

	hash    crc
	seen    map[string]bool // buckets
	kv      *kvHash
	history *keySet // all keys, where an unfinished compaction makes them uncountable otherwise
	hasBump bool

	first, last Record // only their revisions are valid
}

// prepare reads the facts that the pass needs from the beginning.
func (i *inspection) prepare(ctx context.Context) error {
	last, err := i.file.LastRevision(ctx)
	if err != nil {
		return err
	}
	i.report.Revision = last
	i.kv, err = i.file.newKVHash(ctx, &i.report.Content, last, i.report.CompactRevision)
	if errors.Is(err, ErrNoBucket) {
		err = corrupt(i.file.meta.root, "the db has been used by etcd, but its bbolt bucket %q is missing", BucketKey)
	}
	if i.report.FinishedCompact != i.report.CompactRevision {
		i.history = newKeySet()
	}
	return err
}

func (i *inspection) bucket(name []byte, read readFunc) error {
	i.hash.add(name, nil)
	i.seen[string(name)] = true
	switch {
	case string(name) != BucketKey:
		return read(func(key, value []byte) error {
			i.hash.add(key, value)
			return nil
		})
	case i.history != nil: // needs the records in their order
		return read(i.record)
	}
	behind := &inspection{report: Report{Content: i.report.Content}, kv: i.kv.behind()}
	if err := read(i.record, behind.record); err != nil {
		return err
	}
	return i.join(behind)
}

// record adds a pair of the key bucket.
func (i *inspection) record(key, value []byte) error {
	i.hash.add(key, value)
	r, err := ParseRecord(key, value)
	if err != nil {
		return err
	}
	if i.report.Records == 0 {
		i.first = r
	} else if err := checkDistinct(i.last, r); err != nil {
		return err
	}
	i.last = r
	i.report.Records++
	i.kv.add(r, key, value)
	i.count(r)
	if !r.Tombstone {
		i.report.Values.add(r.Value)
	}
	return nil
}

// checkDistinct compares a record with the one before it. Their keys can differ although
// the revision is the same.
func checkDistinct(before, r Record) error {
	if r.Main == before.Main && r.Sub == before.Sub {
		return corruptRecord("two records at revision %d.%d", r.Main, r.Sub)
	}
	return nil
}

// join adds the records behind those of i.
func (i *inspection) join(next *inspection) error {
	if i.report.Records > 0 && next.report.Records > 0 {
		if err := checkDistinct(i.last, next.first); err != nil {
			return err
		}
	}
	i.hash.join(next.hash)
	i.kv.join(next.kv)
	i.report.Records += next.report.Records
	i.report.TotalKeys += next.report.TotalKeys
	i.report.Events += next.report.Events
	i.kubeSystem += next.kubeSystem
	i.report.Values.join(next.report.Values)
	i.hasBump = i.hasBump || next.hasBump
	return nil
}

// count updates TotalKeys without remembering keys. A finished compaction leaves one
// record for each live key. Above it, a put of version 1 adds a key and a tombstone
// removes one. An unfinished compaction can leave any records, and then the keys have to
// be remembered.
func (i *inspection) count(r Record) {
	switch {
	case r.isBump():
		i.hasBump = true
	case i.history != nil:
		i.history.put(r)
	case r.Tombstone:
		if r.Main > i.report.FinishedCompact {
			i.change(r.Key, -1)
		}
	case r.Main <= i.report.FinishedCompact || r.Version == 1:
		i.change(r.Key, 1)
	}
}

// change counts a key that was added or removed.
func (i *inspection) change(key []byte, by int64) {
	i.report.TotalKeys += by
	if isEvent(key) {
		i.report.Events += by
	}
	if string(key) == KubeSystem {
		i.kubeSystem += by
	}
}

// KubeSystem is the key of the namespace kube-system, with the default --etcd-prefix. It is as old as Kubernetes in its cluster.
const KubeSystem = "/registry/namespaces/kube-system"

// isEvent reports whether kube-apiserver stores an event under a key, such as
// /registry/events/NAMESPACE/NAME. --etcd-prefix can change its first part.
func isEvent(key []byte) bool {
	if len(key) == 0 || key[0] != '/' {
		return false
	}
	_, resource, _ := bytes.Cut(key[1:], []byte("/"))
	return bytes.HasPrefix(resource, []byte("events/"))
}

func (i *inspection) finish() (*Report, error) {
	r := &i.report
	r.KubeSystem = i.kubeSystem > 0
	if i.history != nil {
		r.TotalKeys, r.Events = i.history.live(), -1
	}
	if r.TotalKeys < 0 {
		return nil, corruptRecord("the db has more key deletions than key creations")
	}
	if i.hasBump {
		r.TotalKeys++ // etcdutl counts the marker as the key ""
	}
	r.Hash = i.hash.sum
	r.HashKV, r.ambiguous = i.kv.sum(), i.kv.ambiguous()
	var err error
	if r.FreePages, err = i.walk.freePages(); err != nil {
		return nil, err
	}
	r.reached = i.walk.reached
	r.SizeInUse = r.TotalSize - r.FreePages*r.PageSize
	for _, name := range []string{BucketKey, bucketMeta} { // etcd creates them first
		if !i.seen[name] {
			return nil, corrupt(i.file.meta.root, "no bucket %q, not an etcd db", name)
		}
	}
	return r, nil
}

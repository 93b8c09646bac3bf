package dbfile

import (
	"bytes"
	"context"
	"errors"
)

// Report is the result of [File.Inspect].
type Report struct {
	Content

	// These fields hold the values that "etcdutl snapshot status" prints, and the number of events.
	Hash      uint32 // CRC-32C over every bucket name, key and value in order
	Revision  int64  // main revision of the last record
	TotalKeys int64  // live keys, counted as etcdutl 3.6 and later do
	Events    int64  // number of live Kubernetes events, which expire; -1 if unknown
	TotalSize int64  // in bytes

	// KubeSystem reports whether the key [KubeSystem] is live. It is always false if Events is -1.
	KubeSystem bool

	HashKV    uint32 // etcd's HashKV at Revision and CompactRevision
	Records   int64  // records in the key bucket, tombstones included
	Values    Values
	SizeInUse int64 // TotalSize minus the free pages, in bytes
	PageSize  int64
	FreePages int64

	ambiguous bool   // true if members can disagree on HashKV; see kvHash.ambiguous
	reached   bitmap // the pages that are in use
}

// CurrentRevision returns the revision of a member with this db. It can be higher than
// Revision: a new cluster is at revision 1, and a compaction can remove the newest record.
func (r *Report) CurrentRevision() int64 { return max(r.Revision, r.CompactRevision, 1) }

// HashKVAt returns r.HashKV, and reports whether [File.HashKV] would return that value for the given revisions. If ok
// is true, the caller need not read the file again.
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

// inspection accumulates the results of [File.Inspect] during the walk. A separate inspection can process the second
// half of the key bucket in parallel.
type inspection struct {
	kubeSystem int64 // creations minus deletions of the key KubeSystem

	file   *File
	walk   *walk
	report Report

	hash crc
	seen map[string]bool // names of the buckets found so far
	kv   *kvHash

	// history tracks every key, so that live keys can be counted despite an unfinished compaction. It is nil if no
	// compaction is unfinished.
	history *keySet

	hasBump bool

	first, last Record // first and last record seen; only their revision fields stay valid
}

// prepare reads the last revision and sets up the HashKV computation, before the main pass over the file.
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
	case i.history != nil:
		// i.history tracks the newest record of every key, so the two halves of the bucket cannot be read in parallel.
		return read(i.record)
	}

	secondHalf := &inspection{report: Report{Content: i.report.Content}, kv: i.kv.fork()}
	if err := read(i.record, secondHalf.record); err != nil {
		return err
	}
	return i.join(secondHalf)
}

// record checks, hashes and counts one entry of the key bucket.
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

// checkDistinct returns an error if two adjacent records have the same revision. The check of the key order misses this
// case, because a tombstone's bbolt key has an extra suffix.
func checkDistinct(before, r Record) error {
	if r.Main == before.Main && r.Sub == before.Sub {
		return corruptRecord("two records at revision %d.%d", r.Main, r.Sub)
	}
	return nil
}

// join adds the results for the second half of the key bucket to i.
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

// count updates the number of live keys for one record.
//
// Usually, count does not have to remember which keys it has seen. Up to the revision of a finished compaction, there is
// one record for each live key. After that revision, a put of version 1 adds a key, and a tombstone removes a key. But if a
// compaction is unfinished, arbitrary old records can remain. In that case, count remembers all keys in i.history.
func (i *inspection) count(r Record) {
	switch {
	case r.IsBump():
		i.hasBump = true
	case i.history != nil:
		i.history.put(r)
	case r.Tombstone:
		if r.Main > i.report.FinishedCompact {
			i.adjustCounts(r.Key, -1)
		}
	case r.Main <= i.report.FinishedCompact || r.Version == 1:
		i.adjustCounts(r.Key, 1)
	}
}

// adjustCounts updates the key counters when a key is created (+1) or deleted (-1).
func (i *inspection) adjustCounts(key []byte, by int64) {
	i.report.TotalKeys += by
	if isEvent(key) {
		i.report.Events += by
	}
	if string(key) == KubeSystem {
		i.kubeSystem += by
	}
}

// KubeSystem is the etcd key of the kube-system namespace, with the default --etcd-prefix. Kubernetes creates this key
// when it first starts in a cluster.
const KubeSystem = "/registry/namespaces/kube-system"

// isEvent reports whether key belongs to a Kubernetes event, such as /registry/events/NAMESPACE/NAME. It ignores the
// first path element, which --etcd-prefix can change.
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
		r.TotalKeys = i.history.live()
		r.Events = -1
	}
	if r.TotalKeys < 0 {
		return nil, corruptRecord("the db has more key deletions than key creations")
	}
	if i.hasBump {
		// A restore that raises the revision writes an empty record at the new revision. etcdutl counts this record as a
		// key named "", so count it here, too.
		r.TotalKeys++
	}

	r.Hash = i.hash.sum
	r.HashKV = i.kv.sum()
	r.ambiguous = i.kv.ambiguous()

	var err error
	r.FreePages, err = i.walk.freePages()
	if err != nil {
		return nil, err
	}
	r.reached = i.walk.reached
	r.SizeInUse = r.TotalSize - r.FreePages*r.PageSize

	for _, name := range []string{BucketKey, bucketMeta} { // etcd creates these two buckets first
		if !i.seen[name] {
			return nil, corrupt(i.file.meta.root, "no bucket %q, not an etcd db", name)
		}
	}

	return r, nil
}

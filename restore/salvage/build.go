package salvage

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"maps"
	"os"
	"slices"

	bolt "go.etcd.io/bbolt"
	"go.etcd.io/etcd/server/v3/lease/leasepb"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"
	"google.golang.org/protobuf/proto"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

const (
	// commitBytes is the number of pending bytes after which a builder commits. It limits the memory use.
	commitBytes = 4 << 20

	// fillPercent is how full bbolt packs a page. etcd uses the same value for its key bucket.
	fillPercent = 0.9

	// lostLeaseTTL is the TTL, in seconds, of a lease that keys refer to but that no file contains. Kubernetes uses the
	// same TTL for events.
	lostLeaseTTL = 3600
)

// A builder writes a new db. After an error, it does nothing, and close returns the error.
type builder struct {
	db      *bolt.DB
	tx      *bolt.Tx
	pending int // bytes written since the last commit
	err     error

	revision int64            // the highest revision added so far
	leases   map[int64]int64  // TTL in seconds, by lease id
	orphans  map[string]int64 // the lease id of each key whose lease is missing
}

// newBuilder creates a db of about size bytes, with all buckets of etcd.
func newBuilder(file string, size int64) (*builder, error) {
	db, err := bolt.Open(file, 0o600, &bolt.Options{NoSync: true, NoGrowSync: true, NoFreelistSync: true, InitialMmapSize: int(2 * size)})
	if err != nil {
		return nil, err
	}

	b := &builder{db: db, leases: make(map[int64]int64), orphans: make(map[string]int64)}
	b.tx, b.err = db.Begin(true)
	for _, bucket := range schema.AllBuckets {
		if b.err == nil {
			_, b.err = b.tx.CreateBucket(bucket.Name())
		}
	}
	return b, nil
}

func (b *builder) put(bucket backend.Bucket, key, value []byte) {
	if b.err == nil && b.pending > commitBytes {
		b.pending = 0
		b.err = b.tx.Commit()
		if b.err == nil {
			b.tx, b.err = b.db.Begin(true)
		}
	}
	if b.err != nil {
		return
	}

	into := b.tx.Bucket(bucket.Name())
	into.FillPercent = fillPercent
	b.err = into.Put(key, bytes.Clone(value))
	b.pending += len(key) + len(value)
}

// copySettings copies the readable buckets of a tree, except for the key bucket.
func (b *builder) copySettings(ctx context.Context, t *tree) {
	maps.Copy(b.leases, t.leases)
	for _, bucket := range schema.AllBuckets {
		if bucket.ID() == schema.Key.ID() || bucket.ID() == schema.Lease.ID() || t.damaged[bucket.String()] != nil {
			continue
		}

		err := t.db.ForEach(ctx, bucket.String(), nil, func(key, value []byte) error {
			b.put(bucket, key, value)
			return nil
		})
		b.err = cmp.Or(b.err, err)
	}
}

// add adds a record. The records of each key must be added in order of revision.
func (b *builder) add(r dbfile.RawRecord) {
	delete(b.orphans, string(r.Key))
	if _, exists := b.leases[r.Lease]; r.Lease != 0 && !exists {
		b.orphans[string(r.Key)] = r.Lease
	}

	// A record that arrives out of order makes bbolt modify a page that it has already written. Count that page toward the
	// size of the next commit.
	if r.Main < b.revision {
		b.pending += os.Getpagesize()
	}
	b.revision = max(b.revision, r.Main)
	b.put(schema.Key, r.RawKey, r.RawValue)
}

// markCompacted marks the db as compacted at its newest revision. The mark tells etcd that the db has no history.
func (b *builder) markCompacted() {
	b.put(schema.Meta, schema.ScheduledCompactKeyName, revisionKey(b.revision))
	b.put(schema.Meta, schema.FinishedCompactKeyName, revisionKey(b.revision))
}

func revisionKey(main int64) []byte {
	return mvcc.RevToBytes(mvcc.Revision{Main: main}, mvcc.NewRevBytes())
}

// close writes the leases, commits, and closes the db. It re-creates missing leases, because their keys would otherwise
// never expire.
func (b *builder) close() error {
	for _, id := range b.orphans {
		b.leases[id] = lostLeaseTTL
	}
	for _, id := range slices.Sorted(maps.Keys(b.leases)) {
		value, _ := proto.Marshal(&leasepb.Lease{ID: id, TTL: b.leases[id]}) // marshaling numbers cannot fail
		b.put(schema.Lease, binary.BigEndian.AppendUint64(nil, uint64(id)), value)
	}

	if b.err == nil {
		b.err = b.tx.Commit()
	} else if b.tx != nil {
		_ = b.tx.Rollback() // a failed commit has already rolled back
	}
	return errors.Join(b.err, b.db.Close())
}

// build writes the starting db, to which the plan's raft entries are applied later.
func (p *Plan) build(ctx context.Context, file string) error {
	c := p.source()
	index := p.history.last.Index
	if p.partial == nil {
		index = p.base.index
		if c != nil && p.base.isIntact() && c.isOpenedByBolt() {
			return c.copyTo(ctx, file)
		}
	}

	b, err := newBuilder(file, p.size())
	if err != nil {
		return err
	}

	if c != nil && c.hasSettings() {
		b.copySettings(ctx, c.tree)
	}
	if p.partial != nil || !p.base.isIntact() {
		p.history.correctLeases(b.leases, index)
	}

	if p.partial != nil {
		err = p.partial.write(ctx, b)
	} else if c != nil {
		err = p.base.write(ctx, p.history, b)
	}
	return errors.Join(cmp.Or(context.Cause(ctx), err), b.close())
}

// write passes the builder all records up to the base's revision.
func (b *base) write(ctx context.Context, h *history, to *builder) error {
	count := 0
	for r := range b.check.patched(ctx, h) {
		count++
		if r.Main <= b.revision {
			to.add(r)
		}
	}

	if count != b.check.count {
		return fail.WithHint(fail.Verificationf("%s has changed since it was checked", b.check.file.name),
			"copy the directory to a healthy disk, and salvage the copy")
	}
	return nil
}

// correctLeases updates the map of lease TTLs so that it shows the state at the given raft index, using the grants and
// revocations in the log.
func (h *history) correctLeases(leases map[int64]int64, index uint64) {
	for id, span := range h.leases {
		if span.granted > index || span.endedBefore(index) {
			delete(leases, id)
		} else if id != 0 {
			leases[id] = max(cmp.Or(leases[id], span.ttl, lostLeaseTTL), minLeaseTTL)
		}
	}
}

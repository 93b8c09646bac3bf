package salvage

import (
	"bytes"
	"context"
	"errors"
	"slices"

	"go.etcd.io/etcd/api/v3/etcdserverpb"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/schema"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// A subset is the set of keys that a list of raft entries depends on. etcd's code needs 500 bytes of memory for each
// key in a db. To save memory, the entries are applied to a db with only these keys, and the changes are copied back.
type subset struct {
	keys   map[string]bool
	ranges map[[2]string]bool

	// leases are the leases that the entries use. All keys of these leases are needed: a revocation deletes the keys, and
	// a put with a lease requires permission for every key of that lease.
	leases map[int64]bool
}

// maxRanges limits the number of key ranges that each record is compared with. A subset with more ranges includes all keys.
const maxRanges = 64

func subsetOf(ctx context.Context, entries entries) (*subset, error) {
	s := &subset{keys: make(map[string]bool), ranges: make(map[[2]string]bool), leases: make(map[int64]bool)}
	err := entries.forEachRequest(ctx, func(_ entry, r *etcdserverpb.InternalRaftRequest) {
		s.leases[r.LeaseRevoke.GetID()] = true
		s.addCompared(r.Txn)
		for _, w := range writesOf(r) {
			s.add(w.key, w.end)
			s.leases[w.put.GetLease()] = true
		}
	})

	delete(s.leases, 0)
	return s, err
}

func (s *subset) add(key, end []byte) {
	s.keys[string(key)] = true
	if len(end) > 0 {
		s.ranges[[2]string{string(key), string(end)}] = true
	}
}

func (s *subset) addCompared(txn *etcdserverpb.TxnRequest) {
	for _, c := range txn.GetCompare() {
		s.add(c.GetKey(), c.GetRangeEnd())
	}
	for _, op := range slices.Concat(txn.GetSuccess(), txn.GetFailure()) {
		s.addCompared(op.GetRequestTxn())
	}
}

// includes reports whether a record belongs to the subset. Records must be passed in order of revision.
func (s *subset) includes(r dbfile.Record) bool {
	// Include the key's later records too, because they may detach the key from the lease.
	if s.leases[r.Lease] {
		s.keys[string(r.Key)] = true
	}

	if s.keys[string(r.Key)] || len(s.ranges) > maxRanges {
		return true
	}
	for ends := range s.ranges {
		if inRange(string(r.Key), ends[0], ends[1]) {
			return true
		}
	}
	return false
}

// extract writes a new db that contains only the subset of a source db, and has the same revision.
func (s *subset) extract(ctx context.Context, from *dbfile.File, file string) error {
	last, err := from.LastRevision(ctx)
	if err != nil {
		return err
	}

	b, err := newBuilder(file, 0)
	if err != nil {
		return err
	}

	for _, bucket := range schema.AllBuckets {
		err = from.ForEach(ctx, bucket.String(), nil, func(key, value []byte) error {
			if bucket.ID() == schema.Key.ID() {
				if r, err := dbfile.ParseRecord(key, value); err != nil || !s.includes(r) && r.Main != last {
					return err
				}
			}
			b.put(bucket, key, value)
			return nil
		})
		if err != nil {
			break
		}
	}

	return errors.Join(err, b.close())
}

// copyChanges copies the result of a replay into the full db. It adds the records after the given revision, and
// replaces the lease, alarm and auth buckets.
func copyChanges(ctx context.Context, to backend.BatchTx, from *dbfile.File, after int64) error {
	copyBucket := func(bucket backend.Bucket, first []byte) error {
		return from.ForEach(ctx, bucket.String(), first, func(key, value []byte) error {
			to.LockOutsideApply()
			defer to.Unlock()
			to.UnsafeSeqPut(bucket, bytes.Clone(key), bytes.Clone(value))
			return nil
		})
	}

	for _, bucket := range []backend.Bucket{schema.Lease, schema.Alarm, schema.Auth, schema.AuthUsers, schema.AuthRoles} {
		to.LockOutsideApply()
		to.UnsafeDeleteBucket(bucket)
		to.UnsafeCreateBucket(bucket)
		to.Unlock()

		if err := copyBucket(bucket, nil); err != nil {
			return err
		}
	}

	return copyBucket(schema.Key, revisionKey(after+1))
}

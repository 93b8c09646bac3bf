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

// A subset has the keys on which some entries depend. etcd's code needs 500 bytes of memory for each key of a db, so the entries are applied to
// a db with only these, and the changes are copied back.
type subset struct {
	keys   map[string]bool
	ranges map[[2]string]bool
	leases map[int64]bool // a revocation deletes their keys, and a put needs permission for them
}

// maxRanges limits the comparisons for each record. With more ranges, all keys are taken.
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

// takes reports whether a record belongs to the subset. Records have to come in order.
func (s *subset) takes(r dbfile.Record) bool {
	if s.leases[r.Lease] { // a later record can take the key from the lease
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

// extract writes a new db with the subset of another one, at the same revision.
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
				if r, err := dbfile.ParseRecord(key, value); err != nil || !s.takes(r) && r.Main != last {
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

// copyChanges copies the records after a revision, and replaces the other buckets that entries change.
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

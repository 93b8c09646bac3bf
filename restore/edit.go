package restore

import (
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"

	"go.etcd.io/etcd/server/v3/lease/leasepb"
	"go.etcd.io/etcd/server/v3/storage/backend"
	"go.etcd.io/etcd/server/v3/storage/mvcc"
	"go.etcd.io/etcd/server/v3/storage/schema"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// edit describes the changes to a db before it is restored: a rollback to an earlier revision, and the deletion of keys.
type edit struct {
	revision int64  // the newest revision to keep
	compact  int64  // revision of the newest scheduled compaction; the edit does not change it
	hash     uint32 // the HashKV that the live cluster had at the revision to keep

	// hasHash reports whether the field hash is set. The hash is left unset if even healthy members could return different
	// HashKV results for the revision to keep.
	hasHash bool

	// leases are the ids of the leases to re-create. At the revision to keep, keys were still attached to these leases.
	// The leases ended after that revision.
	leases []uint64

	// leftOut are the keys to delete. They are deleted in one transaction, directly after the revision to keep.
	leftOut [][]byte
}

// edit applies [Options.Moment] and [Options.Without] to the db at path. It takes the db's current report, and returns
// the report of the edited db.
func (p *plan) edit(ctx context.Context, path string, r *dbfile.Report) (*dbfile.Report, error) {
	f, err := os.OpenFile(path, os.O_RDWR, 0)
	if err != nil {
		return nil, err
	}
	defer f.Close()

	e, err := p.planEdit(ctx, f, r, filepath.Join(filepath.Dir(path), "..", leftOutDir))
	if err != nil {
		return nil, err
	}
	p.edited = e

	err = catchPanic(func() error {
		be := backend.New(backendConfig(path)) // Close is not deferred, because it would hang after a panic
		return errors.Join(e.apply(ctx, be), be.Close())
	})
	if err != nil {
		return nil, fmt.Errorf("change db: %w", err)
	}

	return e.check(ctx, f)
}

// planEdit determines the changes to make to the db in f. It also saves the values of the omitted keys below dir.
func (p *plan) planEdit(ctx context.Context, f *os.File, r *dbfile.Report, dir string) (*edit, error) {
	db, err := openDB(f)
	if err != nil {
		return nil, err
	}

	oldest := max(r.CompactRevision, 1)
	newest := r.CurrentRevision()
	e := &edit{revision: newest, compact: r.CompactRevision}
	if p.Moment != nil {
		e.revision, err = p.Moment(ctx, db)
		if err != nil {
			return nil, err
		}
	}
	if e.revision < oldest || e.revision > newest {
		return nil, fail.WithHint(fail.Usagef("the snapshot does not have revision %d", e.revision),
			"it has every revision from %d to %d", oldest, newest)
	}

	e.hash, err = db.HashKV(ctx, e.revision, e.compact)
	e.hasHash = err == nil
	if !e.hasHash && !errors.Is(err, dbfile.ErrNotComparable) {
		return nil, err
	}

	e.leases, err = endedLeases(ctx, db, e.revision)
	if err != nil || p.Without == nil {
		return e, err
	}

	e.leftOut, err = p.Without(ctx, db, e.revision)
	if err != nil {
		return nil, err
	}
	return e, saveValues(ctx, db, e.revision, e.leftOut, dir)
}

func openDB(f *os.File) (*dbfile.File, error) {
	fi, err := f.Stat()
	if err != nil {
		return nil, err
	}
	return dbfile.Open(f, fi.Size())
}

// endedLeases returns the leases that had keys attached at the given revision, but that the db no longer contains. The
// restore must re-create these leases, or their keys would never expire.
func endedLeases(ctx context.Context, db *dbfile.File, revision int64) ([]uint64, error) {
	// The lease bucket is sorted by id, so the ids of the existing leases are collected in sorted order.
	var present, ended []uint64
	err := db.ForEachLease(ctx, func(l dbfile.Lease) error {
		present = append(present, uint64(l.ID))
		return nil
	})
	if err != nil {
		return nil, err
	}

	err = db.ForEachLiveAt(ctx, revision, func(r dbfile.Record) error {
		if _, found := slices.BinarySearch(present, uint64(r.Lease)); r.Lease != 0 && !found {
			ended = append(ended, uint64(r.Lease))
		}
		return nil
	})

	slices.Sort(ended)
	return slices.Compact(ended), err
}

// removeBatchSize is the number of records that one transaction removes. It limits the memory use.
const removeBatchSize = 10_000

// renewedTTL is the TTL, in seconds, of the leases that a restore re-creates. A client that is still running renews its
// lease within this time. The value is the default TTL of etcd's sessions.
const renewedTTL = 60

// apply removes the records after e.revision, re-creates the ended leases, and deletes the omitted keys.
func (e *edit) apply(ctx context.Context, be backend.Backend) error {
	tx := be.BatchTx()
	from := mvcc.RevToBytes(mvcc.Revision{Main: e.revision + 1}, mvcc.NewRevBytes())
	end := mvcc.RevToBytes(mvcc.Revision{Main: math.MaxInt64, Sub: math.MaxInt64}, mvcc.NewRevBytes())

	for removed := removeBatchSize; removed == removeBatchSize; {
		if ctx.Err() != nil {
			return context.Cause(ctx)
		}

		tx.LockOutsideApply()
		keys, _ := tx.UnsafeRange(schema.Key, from, end, removeBatchSize)
		for _, key := range keys {
			tx.UnsafeDelete(schema.Key, key)
		}
		tx.Unlock()
		be.ForceCommit()
		removed = len(keys)
	}

	tx.LockOutsideApply()
	defer tx.Unlock()

	schema.UnsafeCreateLeaseBucket(tx)
	for _, id := range e.leases {
		schema.MustUnsafePutLease(tx, &leasepb.Lease{ID: int64(id), TTL: renewedTTL})
	}

	return deleteKeys(tx, e.revision+1, e.leftOut)
}

// check verifies the changed db.
func (e *edit) check(ctx context.Context, f *os.File) (*dbfile.Report, error) {
	db, err := openDB(f)
	if err != nil {
		return nil, err
	}

	r, err := db.Inspect(ctx)
	if err != nil {
		return nil, fmt.Errorf("verify the db after editing it: %w", err)
	}

	if !e.hasHash {
		return r, nil
	}
	hash, known := r.HashKVAt(e.revision, e.compact)
	if !known {
		if hash, err = db.HashKV(ctx, e.revision, e.compact); err != nil {
			return nil, fmt.Errorf("verify the db after editing it: %w", err)
		}
	}
	if hash != e.hash {
		return nil, fail.Verificationf("HashKV of the restored db at revision %d is %08x, but the cluster had %08x", e.revision, hash,
			e.hash)
	}

	return r, nil
}

package replay

import (
	"cmp"
	"encoding/binary"
	"maps"
	"slices"

	"go.etcd.io/etcd/server/v3/lease/leasepb"
	"google.golang.org/protobuf/proto"
)

// unknownTTL is the TTL, in seconds, of a lease that ended before its TTL could be recorded in the change log. The value
// is the default TTL of etcd's sessions.
const unknownTTL = 60

// putLease adds a lease or updates its TTL. ttl is 0 if unknown.
func (d *db) putLease(id, ttl int64) error {
	leases, err := d.tx.CreateBucketIfNotExists(leaseBucket)
	if err != nil {
		return err
	}

	key := binary.BigEndian.AppendUint64(nil, uint64(id))
	var had leasepb.Lease
	stored := leases.Get(key)
	isStored := stored != nil && proto.Unmarshal(stored, &had) == nil
	if isStored && (ttl == 0 || ttl == had.TTL) {
		return nil
	}

	value, err := proto.Marshal(&leasepb.Lease{ID: id, TTL: cmp.Or(ttl, unknownTTL)})
	if err != nil {
		return err
	}
	return leases.Put(key, value)
}

// setLeases replaces all leases in the db. The argument maps lease ids to TTLs.
func (d *db) setLeases(all map[int64]int64) error {
	// Insert in sorted order, because bbolt is slow to insert into the middle of a new page.
	for _, id := range slices.Sorted(maps.Keys(all)) {
		if err := d.putLease(id, all[id]); err != nil {
			return err
		}
	}

	leases := d.tx.Bucket(leaseBucket)
	if leases == nil {
		return nil
	}

	var ended [][]byte
	err := leases.ForEach(func(key, _ []byte) error {
		if _, ok := all[int64(binary.BigEndian.Uint64(key))]; !ok {
			ended = append(ended, key)
		}
		return nil
	})
	for _, key := range ended {
		if err == nil {
			err = leases.Delete(key)
		}
	}
	return err
}

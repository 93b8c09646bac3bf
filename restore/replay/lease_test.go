package replay

import (
	"encoding/binary"
	"path/filepath"
	"testing"

	bolt "go.etcd.io/bbolt"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

func TestDeletionOfLeasesEndsAtTheFirstFailure(t *testing.T) {
	file, err := bolt.Open(filepath.Join(t.TempDir(), "db"), 0o600, &bolt.Options{NoSync: true})
	expect.NoError(t, err)
	defer file.Close()
	d := &db{bolt: file}
	expect.NoError(t, d.begin())
	defer d.rollback()
	expect.NoError(t, d.putLease(2, 60))
	leases := d.tx.Bucket(leaseBucket)
	_, err = leases.CreateBucket(binary.BigEndian.AppendUint64(nil, 1)) // Delete refuses a bucket
	expect.NoError(t, err)

	expect.Contains(t, d.setLeases(nil), "incompatible value")
	if leases.Get(binary.BigEndian.AppendUint64(nil, 2)) == nil {
		t.Error("lease 2 was deleted after the failure")
	}
}

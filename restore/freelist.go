package restore

import (
	"encoding/binary"
	"hash/fnv"
	"os"

	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// The offsets of the bbolt page fields that addFreelist writes, and the flag that marks a freelist page. See
// internal/common/meta.go and page.go in bbolt.
const (
	metaStart    = 16
	metaFreelist = metaStart + 32
	metaPages    = metaStart + 40
	metaChecksum = metaStart + 56
	metaEnd      = metaStart + 64

	pageFlags    = 8
	freelistFlag = 0x10
)

// addFreelist appends an empty freelist to the db of a snapshot, so that bbolt opens the db quickly.
//
// A snapshot has no freelist, so bbolt would read every page to find the free pages. With an empty freelist, the
// restore simply appends its few pages to the file. On Linux, etcd does not persist the freelist. bbolt therefore drops
// the empty list with the first change, and etcd finds all free pages when it starts.
//
// Only page 0 is updated. [dbfile.File.CheckSnapshotForm] has checked that it is the newer meta page.
func addFreelist(f *os.File, r *dbfile.Report) error {
	le := binary.LittleEndian
	list := uint64(r.TotalSize / r.PageSize) // page id of the freelist, at the end of the file
	page := make([]byte, r.PageSize)
	le.PutUint64(page, list)
	le.PutUint16(page[pageFlags:], freelistFlag)
	if _, err := f.WriteAt(page, r.TotalSize); err != nil {
		return err
	}

	meta := make([]byte, metaEnd)
	if _, err := f.ReadAt(meta, 0); err != nil {
		return err
	}
	le.PutUint64(meta[metaFreelist:], list)
	le.PutUint64(meta[metaPages:], list+1)

	sum := fnv.New64a()
	_, _ = sum.Write(meta[metaStart:metaChecksum]) // a hash never fails
	le.PutUint64(meta[metaChecksum:], sum.Sum64())

	_, err := f.WriteAt(meta, 0)
	return err
}

package kubernetes

import (
	"cmp"
	"context"
	"slices"

	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/snapshot/objects"
)

// Usage reports how the space of a db is used. All sizes are in bytes.
type Usage struct {
	Size    int64 `json:"size"`    // total size of the db
	Free    int64 `json:"free"`    // pages without data; a defragmentation removes them
	History int64 `json:"history"` // superseded and deleted values; a compaction frees them
	Live    int64 `json:"live"`    // current values of the live keys

	Types    []Share      `json:"types"`    // live objects by type and namespace, largest first
	Largest  []ObjectSize `json:"largest"`  // the largest objects
	Changing []ObjectSize `json:"changing"` // objects that were changed most often since their creation
}

// Share is the space that the objects of one type use in one namespace. Type is empty for keys that are not Kubernetes objects.
type Share struct {
	Type      string `json:"type"`
	Namespace string `json:"namespace,omitempty"`
	Objects   int64  `json:"objects"`
	Bytes     int64  `json:"bytes"`
}

// ObjectSize is the size of one object.
type ObjectSize struct {
	Key     string `json:"key"`
	Bytes   int64  `json:"bytes"`
	Changes int64  `json:"changes"` // number of writes, including the creation
}

// maxListed is the maximum length of [Usage.Largest] and [Usage.Changing].
const maxListed = 10

// Inspect reports how the space of a verified db is used. It reads only etcd keys and sizes, so it does not need to
// decrypt values.
func Inspect(ctx context.Context, db *dbfile.File, report *dbfile.Report, prefix string) (*Usage, error) {
	u := &Usage{Size: report.TotalSize, Free: report.FreePages * report.PageSize}
	err := db.ForEachRecord(ctx, 0, func(r dbfile.Record) error {
		u.History += size(r)
		return nil
	})
	if err != nil {
		return nil, err
	}

	shares := make(map[Share]*Share)
	err = db.ForEachLive(ctx, func(r dbfile.Record) error {
		bytes := size(r)
		u.Live += bytes

		var key Share
		if id, ok := objects.ParseKey(prefix, r.Key); ok {
			key = Share{Type: id.Type.String(), Namespace: id.Namespace}
		}
		if shares[key] == nil {
			share := key
			shares[key] = &share
		}
		shares[key].Objects++
		shares[key].Bytes += bytes

		o := ObjectSize{string(r.Key), bytes, r.Version}
		u.Largest = insertRanked(u.Largest, o, func(o ObjectSize) int64 { return o.Bytes })
		u.Changing = insertRanked(u.Changing, o, func(o ObjectSize) int64 { return o.Changes })
		return nil
	})
	u.History -= u.Live

	for _, share := range shares {
		u.Types = append(u.Types, *share)
	}
	slices.SortFunc(u.Types, func(a, b Share) int {
		return cmp.Or(cmp.Compare(b.Bytes, a.Bytes), cmp.Compare(a.Type, b.Type), cmp.Compare(a.Namespace, b.Namespace))
	})

	return u, err
}

func size(r dbfile.Record) int64 { return int64(len(r.Key) + len(r.Value)) }

// insertRanked inserts o into a list that is sorted by descending number, and keeps at most maxListed entries.
func insertRanked(list []ObjectSize, o ObjectSize, number func(ObjectSize) int64) []ObjectSize {
	i, _ := slices.BinarySearchFunc(list, o, func(a, b ObjectSize) int { return cmp.Compare(number(b), number(a)) })
	if i == maxListed {
		return list
	}
	return slices.Insert(list, i, o)[:min(len(list)+1, maxListed)]
}

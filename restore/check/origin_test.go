package check

import (
	"errors"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/restore"
	"github.com/etcdha/etcdha/snapshot"
)

// The snapshot has 500 keys at revision 1000 and raft index 1200. Three members have 7 entries before their first write.
func TestCompareOrigin(t *testing.T) {
	const bumped = 1000 + restore.KubernetesBump
	const byClock = 1000 + 3_221_804_690_000
	three := observed(t, "m1 leader\nm2\nm3")

	for name, test := range map[string]struct {
		origin    origin
		writes    int64 // revisions since origin.start
		raftIndex uint64
		isUnread  bool
		want      snapshot.Verdict
	}{
		"untouched":               {origin{start: 1000, same: 500}, 0, 7, false, snapshot.Match},
		"written to":              {origin{start: 1000, same: 500}, 5000, 5007, false, snapshot.Match},
		"with the old token":      {origin{start: 1000, same: 500, hasOldID: true}, 5000, 5100, false, snapshot.Match},
		"the old cluster":         {origin{start: 1000, same: 500, hasOldID: true}, 30, 1230, false, snapshot.Mismatch},
		"a file one write newer":  {origin{start: 1000, same: 500}, 1, 7, false, snapshot.Mismatch},
		"other content":           {origin{start: bumped, same: 499, other: 1}, 0, 7, false, snapshot.Mismatch},
		"an older file":           {origin{start: bumped - 20, same: 480}, 0, 7, false, snapshot.Mismatch},
		"an older one, compacted": {origin{start: bumped - 20, same: 300, isCompacted: true}, 90, 99, false, snapshot.Mismatch},
		"compacted":               {origin{start: bumped, same: 300, isCompacted: true}, 90, 99, false, snapshot.NotComparable},
		"compacted, own bump":     {origin{start: 1000 + 123_456, same: 300, isCompacted: true}, 90, 99, false, snapshot.NotComparable},
		"compacted, odd bump":     {origin{start: 1000 + 1<<30, same: 300, isCompacted: true}, 90, 99, false, snapshot.NotComparable},
		"a newer one, compacted":  {origin{start: bumped + 20, same: 300, isCompacted: true}, 90, 99, false, snapshot.Mismatch},
		"all keys changed":        {origin{start: 1000, changed: 500, isCompacted: true}, 900, 999, false, snapshot.NotComparable},
		"all keys replaced":       {origin{start: 1000, isCompacted: true}, 900, 912, false, snapshot.NotComparable},
		"never restored":          {origin{start: 1000, isCompacted: true}, 90, 1099, false, snapshot.Mismatch},
		"after a mass deletion":   {origin{start: bumped + 1, same: 300}, 0, 7, false, snapshot.Mismatch},
		"objects left out":        {origin{start: bumped + 1, same: 497}, 0, 7, false, snapshot.NotComparable},
		"by the clock, compacted": {origin{start: byClock, same: 300, isCompacted: true}, 90, 99, false, snapshot.NotComparable},
		"by the clock, older":     {origin{start: byClock - 20, same: 300, isCompacted: true}, 90, 99, false, snapshot.Mismatch},
		"by the clock, left out":  {origin{start: byClock + 1, same: 497}, 0, 7, false, snapshot.NotComparable},
		"without the key":         {origin{start: bumped, same: 500}, 0, 7, true, snapshot.NotComparable},
		"without key and data":    {origin{start: bumped, same: 400}, 0, 7, true, snapshot.Mismatch},
	} {
		t.Run(name, func(t *testing.T) {
			s := Snapshot{revision: 1000, lastRecord: 1000, keys: 500, raftTerm: 2, indexAhead: 200, Kubernetes: true}
			if test.isUnread {
				s.readErr = errors.New("the backup is encrypted")
			}

			header := &pb.ResponseHeader{Revision: test.origin.start + test.writes}
			cluster := &Cluster{Members: three, Status: &pb.StatusResponse{Header: header, RaftTerm: 3, RaftIndex: test.raftIndex}}
			if got := s.compareOrigin(cluster, &test.origin); got.Verdict != test.want {
				t.Errorf("%s (%s), want %s", got.Verdict, got.Detail, test.want)
			}
		})
	}
}

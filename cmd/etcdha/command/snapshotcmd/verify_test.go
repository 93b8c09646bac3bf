package snapshotcmd

import (
	"net/url"
	"slices"
	"testing"
	"time"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/restore/source"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/storage/file"
)

// One member was cut off before the backup. Its older raft log does not make the cluster another one, whichever endpoint is first.
func TestLaggingMemberDoesNotChangeTheLineage(t *testing.T) {
	store, err := file.Open(t.Context(), &url.URL{Path: "../../../../e2e/testdata/released/store"}, false)
	if err != nil {
		t.Fatal(err)
	}
	catalog := &snapshot.Catalog{Store: store, Cluster: "default"}
	backup, err := catalog.Resolve(t.Context(), "20261221T140115Z-r22-a323", nil)
	if err != nil {
		t.Fatal(err)
	}

	const clusterID = 0x48276a8f75b6a87
	member := func(raftIndex uint64) *snapshot.Member {
		return &snapshot.Member{
			Status: &pb.StatusResponse{Header: &pb.ResponseHeader{ClusterId: clusterID}, RaftTerm: backup.RaftTerm, RaftIndex: raftIndex},
		}
	}
	members := []*snapshot.Member{member(backup.RaftIndex - 1), member(backup.RaftIndex + 100)}

	for range 2 {
		cluster := &snapshot.Cluster{ID: clusterID, Members: members}
		if err := checkSameCluster(t.Context(), source.FromBackup(catalog, backup, time.Now), cluster); err != nil {
			t.Error(err)
		}
		slices.Reverse(members)
	}
}

package check

import (
	"context"
	"os"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

// answering is a network on which an etcd answers with these member lists.
type answering struct {
	Live
	lists map[string]*pb.MemberListResponse
}

func (a answering) MembersAt(_ context.Context, url string) (*pb.MemberListResponse, error) {
	if list, ok := a.lists[url]; ok {
		return list, nil
	}
	return nil, os.ErrDeadlineExceeded
}

// The snapshot has two members. The cluster has one, which is at the address of the first unless the cluster is a copy.
func TestCompareOthers(t *testing.T) {
	const oldURL = "https://192.0.2.77:2379"
	seen := observed(t, "m1 leader")
	own := seen.Listed()[0]
	listOf := func(cluster uint64, clientURLs ...string) *pb.MemberListResponse {
		return &pb.MemberListResponse{Header: &pb.ResponseHeader{ClusterId: cluster}, Members: []*pb.Member{{ClientURLs: clientURLs}}}
	}
	at := func(list *pb.MemberListResponse) map[string]*pb.MemberListResponse {
		return map[string]*pb.MemberListResponse{oldURL: list}
	}

	for name, test := range map[string]struct {
		isCopy bool
		lists  map[string]*pb.MemberListResponse
		want   snapshot.Verdict // "" if nobody is asked
	}{
		"the other is off":               {want: snapshot.Match},
		"the old cluster serves":         {lists: at(listOf(seen.ClusterID+1, oldURL)), want: snapshot.Mismatch},
		"another cluster with our id":    {lists: at(listOf(seen.ClusterID, oldURL)), want: snapshot.Mismatch},
		"an etcd that wants a login":     {lists: at(nil), want: snapshot.Mismatch},
		"this cluster has both":          {lists: at(listOf(seen.ClusterID, own.ClientURLs...)), want: snapshot.Match},
		"the original of a copy answers": {isCopy: true, lists: at(listOf(seen.ClusterID+1, oldURL))},
	} {
		t.Run(name, func(t *testing.T) {
			s := Snapshot{members: []dbfile.Member{{Name: "m1", ClientURLs: own.ClientURLs}, {Name: "m2", ClientURLs: []string{oldURL}}}}
			if test.isCopy {
				s.members[0].ClientURLs = []string{"https://192.0.2.76:2379"}
			}

			var got snapshot.Verdict
			if check := s.compareOthers(t.Context(), &Cluster{Members: seen}, answering{lists: test.lists}); check != nil {
				got = check.Verdict
			}
			expect.Equal(t, "the verdict", got, test.want)
		})
	}
}

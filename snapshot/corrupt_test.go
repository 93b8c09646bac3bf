package snapshot_test

import (
	"errors"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

// Under a CORRUPT alarm, the snapshot comes from a member with the data of the majority, whichever member the
// alarm names. The second member leads, so it is the last choice.
func TestNoSnapshotOfCorruptData(t *testing.T) {
	const refused = 0
	for _, test := range []struct {
		name   string
		alarm  string
		hashes [3]uint32
		given  []int // endpoints; nil: all
		want   uint64
	}{
		{"the alarm is right", "memberID:1  alarm:CORRUPT", [3]uint32{7, 8, 8}, nil, 3},
		{"it names nobody", "alarm:CORRUPT", [3]uint32{7, 8, 8}, nil, 3},
		{"it names a sound one", "memberID:1 alarm:CORRUPT ", [3]uint32{8, 8, 7}, nil, 1},
		{"only the leader and who was named are right", "memberID:1 alarm:CORRUPT", [3]uint32{8, 8, 7}, []int{1, 2}, leaderID},
		{"only the wrong one was given", "memberID:3 alarm:CORRUPT", [3]uint32{7, 8, 8}, []int{0}, refused},
		{"all differ", "alarm:CORRUPT", [3]uint32{6, 7, 8}, nil, refused},
		{"another alarm", "memberID:1 alarm:NOSPACE", [3]uint32{7, 8, 8}, nil, 1},
	} {
		t.Run(test.name, func(t *testing.T) {
			members := three(t)
			for i, m := range members {
				m.status.Errors = []string{test.alarm}
				m.hashKV = func(int64) (*pb.HashKVResponse, error) {
					return &pb.HashKVResponse{Header: m.status.Header, Hash: test.hashes[i], CompactRevision: 5}, nil
				}
			}
			given := members
			if test.given != nil {
				given = nil
				for _, i := range test.given {
					given = append(given, members[i])
				}
			}
			m, err := connect(t, given...).Choose(t.Context(), false)
			if test.want != refused {
				if err != nil || m.ID != test.want {
					t.Errorf("chose %v, error %v; want %d", m, err, test.want)
				}
				return
			}
			if !errors.Is(err, fail.ErrUnsafe) {
				t.Fatalf("chose %v with the error %v, want %v", m, err, fail.ErrUnsafe)
			}
			if want := "no member to take a snapshot from"; !strings.HasPrefix(err.Error(), want) {
				t.Errorf("got the error %q, want the prefix %q", err, want)
			}
			expect.Contains(t, fail.Hint(err), "--emergency")
		})
	}
}

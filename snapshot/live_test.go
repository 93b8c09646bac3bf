package snapshot_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	pb "go.etcd.io/etcd/api/v3/etcdserverpb"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/dbtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot"
)

// verified returns a snapshot that passed its checks.
func verified(t testing.TB, stream []byte) *snapshot.Verification {
	t.Helper()
	v, err := snapshot.Verify(t.Context(), bytes.NewReader(stream), int64(len(stream)), newClock().Now)
	if err != nil || v.Checks.Err() != nil {
		t.Fatalf("error %v, checks %+v", err, v.Checks)
	}
	return v
}

// live compares the snapshot with one member, and returns the only check.
func live(t testing.TB, v *snapshot.Verification, m *fakeMember) snapshot.Check {
	t.Helper()
	checks := connect(t, m).Live(t.Context(), v.DB, v.Report, m.id(), false, newClock().Now)
	if len(checks) != 1 || checks[0].Name != "live" {
		t.Fatalf("checks %+v", checks)
	}
	return checks[0]
}

// The results after different changes of the cluster. The hashes are etcd's own.
func TestCompareAfterChanges(t *testing.T) {
	tests := []struct {
		name    string
		since   func(*etcd)
		verdict snapshot.Verdict
		detail  string
		hashes  int32
	}{
		{"nothing", func(*etcd) {}, snapshot.Match, " at revision 8, same on m1 (http://127.0.0.1:", 1},
		{"writes", func(e *etcd) { e.Put("more", "1"); e.Put("/registry/zzz", "five") }, snapshot.Match, "at revision 8", 1},
		{"writes and a compaction before the snapshot", func(e *etcd) {
			e.Put("more", "1")
			e.Compact(6)
		}, snapshot.Match, "at revision 8", 1},
		{"a compaction at the snapshot, which is answered from the cache", func(e *etcd) {
			e.Compact(8)
		}, snapshot.Match, "at revision 8", 1},
		{"a compaction behind the snapshot", func(e *etcd) {
			e.Put("more", "1")
			e.Put("more", "2")
			e.Compact(10)
		}, snapshot.NotComparable, "revision 8 has already been compacted on m1", 1},
	}
	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			e := newKubernetes(t)
			v := verified(t, e.Snapshot())
			test.since(e)
			member := newSource(t, e)
			got := live(t, v, member)
			if got.Verdict != test.verdict || !strings.Contains(got.Detail, test.detail) {
				t.Errorf("%+v", got)
			}
			if n := member.hashes.Load(); n != test.hashes {
				t.Errorf("%d hashes were asked for", n)
			}
		})
	}
}

// The snapshot was taken after a compaction of its newest revision. The member answers from its cache with
// the earlier compact revision, which has more than the snapshot. Revision 0 avoids the cache.
func TestCachedHashIsRequestedAgain(t *testing.T) {
	compacted := func(t *testing.T) (*etcd, *snapshot.Verification) {
		e := newKubernetes(t)
		e.Compact(8)
		return e, verified(t, e.Snapshot())
	}

	t.Run("and the second answer fits", func(t *testing.T) {
		e, v := compacted(t)
		if first := must.Get(e.hashKV(8)); first.CompactRevision != 4 {
			t.Fatalf("etcd answers with compact revision %d, so the cache was not used", first.CompactRevision)
		}
		member := newSource(t, e)
		if got := live(t, v, member); got.Verdict != snapshot.Match || member.hashes.Load() != 2 {
			t.Errorf("%+v after %d hashes", got, member.hashes.Load())
		}
	})

	t.Run("and meanwhile something was written", func(t *testing.T) {
		e, v := compacted(t)
		member := newSource(t, e)
		member.hashKV = func(revision int64) (*pb.HashKVResponse, error) {
			if revision == 0 {
				e.Put("more", "1")
			}
			return e.hashKV(revision)
		}
		if got := live(t, v, member); got.Verdict != snapshot.NotComparable || !strings.Contains(got.Detail, "has advanced to revision 9") {
			t.Errorf("%+v", got)
		}
	})

	t.Run("and etcd 3.5 does not say what it has hashed", func(t *testing.T) {
		e, v := compacted(t)
		member := newSource(t, e)
		member.hashKV = func(revision int64) (*pb.HashKVResponse, error) {
			resp, err := e.hashKV(revision)
			resp.HashRevision = 0
			return resp, err
		}
		if got := live(t, v, member); got.Verdict != snapshot.Match || member.hashes.Load() != 2 {
			t.Errorf("%+v after %d hashes", got, member.hashes.Load())
		}
	})

	t.Run("but not of a member that has gone on", func(t *testing.T) {
		e, v := compacted(t)
		e.Put("more", "1")
		member := newSource(t, e)
		got := live(t, v, member)
		if got.Verdict != snapshot.NotComparable ||
			!strings.Contains(got.Detail, "is compacted at revision 4, but the snapshot is compacted at 8") {
			t.Errorf("%+v", got)
		}
		if n := member.hashes.Load(); n != 1 {
			t.Errorf("%d hashes were asked for", n)
		}
	})
}

func TestLiveCheckFindsAHashMismatch(t *testing.T) {
	e := newKubernetes(t)
	v := verified(t, dbtest.Replace(t, e.Snapshot(), "one, changed", "one, damaged"))
	want := fmt.Sprintf("%08x on m1", must.Get(e.hashKV(8)).Hash)
	got := live(t, v, newSource(t, e))
	expect.Equal(t, "verdict", got.Verdict, snapshot.Mismatch)
	expect.Contains(t, got.Detail, want, "HashKV at revision 8 is ")
}

func TestLiveCheckWithoutAComparableHash(t *testing.T) {
	v := verified(t, newKubernetes(t).Snapshot())
	behind := newEtcd(t)
	behind.Put("a", "1")

	tests := []struct {
		name   string
		hashKV func(int64) (*pb.HashKVResponse, error)
		detail string
	}{
		{"behind", behind.hashKV, "has not reached revision 8"},
		{"without the right", func(int64) (*pb.HashKVResponse, error) {
			return nil, status.Error(codes.PermissionDenied, "etcdserver: permission denied")
		}, "the etcd user does not have permission for this operation"},
		{"broken", func(int64) (*pb.HashKVResponse, error) {
			return nil, status.Error(codes.Internal, "input/output error")
		}, "input/output error"},
	}

	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			member := newMember(t, 1)
			member.hashKV = test.hashKV
			if got := live(t, v, member); got.Verdict != snapshot.NotComparable || !strings.Contains(got.Detail, test.detail) {
				t.Errorf("%+v", got)
			}
		})
	}
}

// Members are asked one at a time, the leader last, also those that are not among the endpoints.
func TestAllMembersAreAskedTheLeaderLast(t *testing.T) {
	e := newKubernetes(t)
	v := verified(t, e.Snapshot())

	members := three(t)
	var order []uint64 // without a lock: the race detector finds concurrent requests
	for _, m := range members {
		m.hashKV = func(revision int64) (*pb.HashKVResponse, error) {
			order = append(order, m.id())
			if m.id() == 3 {
				return &pb.HashKVResponse{Header: m.status.Header, Hash: 1, CompactRevision: 4, HashRevision: 8}, nil
			}
			return e.hashKV(revision)
		}
	}
	members[1].members = append(members[1].members, &pb.Member{ID: 4, Name: "m4", ClientURLs: []string{deadURL(t)}})

	checks := connect(t, members[1]).Live(t.Context(), v.DB, v.Report, 0, true, newClock().Now)
	if want := []uint64{1, 3, leaderID}; !slices.Equal(order, want) {
		t.Errorf("asked %v, want %v", order, want)
	}
	wantChecks(t, checks, "live not-comparable", "live match", "live mismatch", "live match")
	if got := checks[0].Detail; got != "m4 (4) does not answer" {
		t.Errorf("the first check is %q", got)
	}
}

func TestTheMemberThatASnapshotCameFromIsAsked(t *testing.T) {
	e := newKubernetes(t)
	v := verified(t, e.Snapshot())
	members := three(t)
	for _, m := range members {
		m.hashKV = e.hashKV
	}

	tests := []struct {
		name   string
		source uint64
		want   string // in the detail
	}{
		{"known and connected", leaderID, "same on m2"},
		{"known, to be found", 3, "same on m3"},
		{"not known", 0, "same on m2"},
		{"gone", 9, "the source member 9 is not responding"},
	}

	for _, test := range tests {
		t.Run(test.name, func(t *testing.T) {
			checks := connect(t, members[1]).Live(t.Context(), v.DB, v.Report, test.source, false, newClock().Now)
			if len(checks) != 1 || !strings.Contains(checks[0].Detail, test.want) {
				t.Errorf("%+v", checks)
			}
		})
	}
}

// An empty etcd has revision 1 and no records.
func TestCompareEmptyEtcd(t *testing.T) {
	e := newEtcd(t)
	v := verified(t, e.Snapshot())
	if got := live(t, v, newSource(t, e)); got.Verdict != snapshot.Match {
		t.Errorf("%+v", got)
	}
	e.Put("a", "1")
	if got := live(t, v, newSource(t, e)); got.Verdict != snapshot.Match || !strings.Contains(got.Detail, "at revision 1,") {
		t.Errorf("when something was written: %+v", got)
	}
	if v.Report.Revision != 0 || v.Report.TotalKeys != 0 {
		t.Errorf("report %+v", v.Report)
	}
}

// Behind a proxy, the snapshot can come from another member than the status.
func TestOldSnapshotIsRefused(t *testing.T) {
	member := newSource(t, newKubernetes(t))
	member.status.Header.Revision++
	s := newSaving(t, member, "file and store")
	err := s.mustFail("ends at revision 8, but member m1 (")
	if !errors.Is(err, fail.ErrVerification) || !strings.Contains(fail.Hint(err).Text, "proxy") {
		t.Errorf("error %v (hint: %s)", err, fail.Hint(err))
	}
	s.wantUntouched()
	s.wantEmptyStore()
}

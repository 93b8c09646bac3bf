package dbfile_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"testing"

	"github.com/google/go-cmp/cmp"
	"go.etcd.io/etcd/server/v3/storage/schema"

	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

func TestMembersAreCorrectedByRaft(t *testing.T) {
	type list = []dbfile.Member
	first := dbfile.Member{ID: 1, Name: "m1", PeerURLs: []string{"https://192.0.2.1:2380"}}
	voter := dbfile.Member{ID: 2, PeerURLs: []string{"https://192.0.2.2:2380"}}
	learner := dbfile.Member{ID: 2, PeerURLs: voter.PeerURLs, IsLearner: true}
	replaced := dbfile.Member{ID: 2, PeerURLs: first.PeerURLs}

	for name, c := range map[string]struct {
		raft        string
		second      dbfile.Member
		want, stale list
	}{
		"etcd before 3.5":               {"", learner, list{first, learner}, nil},
		"a learner":                     {`{"voters":[1],"learners":[2]}`, learner, list{first, learner}, nil},
		"a promoted learner":            {`{"voters":[1,2],"auto_leave":false}`, learner, list{first, voter}, list{learner}},
		"a removed learner":             {`{"voters":[1]}`, learner, list{first}, list{learner}},
		"a replaced voter":              {`{"voters":[1]}`, replaced, list{first}, list{replaced}},
		"a restore with new ids":        {`{"voters":[7,8,9]}`, voter, list{first, voter}, nil},
		"a restore that added a member": {`{"voters":[1]}`, voter, list{first, voter}, nil},
	} {
		got := must.Get(withMembers(t, c.raft, first, c.second).Content(t.Context()))
		if diff := cmp.Diff([]list{c.want, c.stale}, []list{got.Members, got.StaleMembers}); diff != "" {
			t.Errorf("%s (-want +got):\n%s", name, diff)
		}
	}

	got, damaged := withMembers(t, `{"voters":[1`, first).ReadableContent(t.Context())
	if !errors.As(damaged["meta"], new(*dbfile.CorruptError)) || len(got.Members) != 1 {
		t.Errorf("with a damaged configuration: %v, %v", got.Members, damaged)
	}
}

// withMembers returns a db with members, and with a configuration of raft unless that is empty.
func withMembers(t *testing.T, raft string, members ...dbfile.Member) *dbfile.File {
	m := newMember(t)
	tx := m.Backend.BatchTx()
	tx.LockOutsideApply()
	tx.UnsafeCreateBucket(schema.Members)
	for _, member := range members {
		tx.UnsafePut(schema.Members, fmt.Appendf(nil, "%x", member.ID), must.Get(json.Marshal(member)))
	}
	if raft != "" {
		tx.UnsafePut(schema.Meta, schema.MetaConfStateName, []byte(raft))
	}
	tx.Unlock()
	return open(t, m.Snapshot())
}

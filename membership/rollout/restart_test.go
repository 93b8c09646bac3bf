package rollout

import (
	"testing"

	"github.com/etcdha/etcdha/internal/node/datadir"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
)

func TestARestartNamesTheMissingUnit(t *testing.T) {
	s := newSite(t, three)
	s.host("m2").flags, s.host("m2").owner = nil, datadir.Owner{}

	_, err := s.do("restart")
	expect.Contains(t, err, "m2: etcd has no unit")
}

func TestAMemberAtLocalhostIsLookedForOnThisHost(t *testing.T) {
	m := &membership.Member{Listed: membership.Listed{ID: 1, Name: "default", PeerURLs: []string{"http://localhost:2380"}}}
	r := &Restarts{Rollout: &Rollout{seen: &membership.Observation{ClusterID: 7}}}
	_, err := r.hostOfMember(t.Context(), m)
	expect.Contains(t, err, "ssh cannot reach it")

	r.local = new(machine)
	if h, err := r.hostOfMember(t.Context(), m); h != r.local {
		t.Errorf("root gets %v", err)
	}

	r.local.Etcd.Owner = r.owner(2)
	_, err = r.hostOfMember(t.Context(), m)
	expect.Contains(t, err, "is not the main etcd")
}

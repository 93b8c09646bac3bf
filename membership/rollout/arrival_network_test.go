package rollout

import (
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
)

func TestALocalMemberIsAdvisedToListenBesideItsSocket(t *testing.T) {
	for _, c := range []struct{ advertised, listening, want string }{
		{"unix:///run/etcd.sock", "", "unix:///run/etcd.sock,http://192.0.2.1:2379,http://127.0.0.1:2379"},
		{"unixs:///run/etcd.sock", "", "unixs:///run/etcd.sock,https://192.0.2.1:2379,https://127.0.0.1:2379"},
		{"http://localhost:4001", "", "http://192.0.2.1:4001,http://127.0.0.1:4001"},
		{"http://localhost:4001", "http://localhost:4001,unix:///a", "unix:///a,http://192.0.2.1:4001,http://127.0.0.1:4001"},
	} {
		m := membership.Member{
			Listed: membership.Listed{ID: 1, Name: "m1", PeerURLs: []string{"http://192.0.2.1:2380"}, ClientURLs: []string{c.advertised}},
			Status: &membership.Status{Flags: []string{"--listen-client-urls=" + c.listening}},
		}
		r := &Rollout{seen: &membership.Observation{Members: []membership.Member{m}}}

		hint := fail.Hint(r.checkNotLocal(new(machine)))
		expect.Contains(t, hint, "listen-client-urls="+c.want+" ", "advertise-client-urls=http")
	}
}

package recovery

import (
	"strings"
	"testing"

	"github.com/etcdha/etcdha/membership"
)

// The only member has moved from 10.0.0.1 to 10.1.0.1.
func TestNewAddresses(t *testing.T) {
	moved, old := []string{"https://10.1.0.1:2380"}, member(1).PeerURLs[0]
	const restored = "etcdha member step readdress\netcdha restore salvaged.db --set-aside --name=m1 --initial-cluster=m1=https://10.1.0.1"
	for name, c := range map[string]struct {
		change func(*Host)
		want   string
	}{
		"old settings":    {func(*Host) {}, restored},
		"edited settings": {func(h *Host) { h.Etcd.PeerURLs = moved }, restored},
		"a clone":         {func(h *Host) { h.Links[old] = Link{State: Listens} }, "an etcd still answers at the old address"},
		"a second etcd":   {func(h *Host) { h.Events = new(Events) }, "cannot change the address of the second etcd"},
	} {
		v := world("whole off")
		v.Target, v.Hosts[0].Addresses = []membership.TargetMember{{Name: "m1", PeerURLs: moved}}, []string{"10.1.0.1"}
		c.change(v.Hosts[0])
		if got := v.describe(); !strings.Contains(got, c.want) {
			t.Errorf("%s:\n%s", name, got)
		}
	}
}

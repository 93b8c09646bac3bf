package advice

import "testing"

func TestCleanUpOfARemovedHost(t *testing.T) {
	const line = "etcdha member remove 10.0.0.3 --ssh"
	own, taken := []string{"10.0.0.3"}, []string{"m1", "10.0.0.1", "fd00:0::1"}

	for name, test := range map[string]struct {
		host RemovedHost
		want Command
	}{
		"a stacked node":   {RemovedHost{Addresses: own, Host: Host{HasKubelet: true, UsesOwnEtcd: true}}, line + " --control-plane"},
		"a unit on a node": {RemovedHost{Addresses: own, Host: Host{HasKubelet: true, UsesOwnEtcd: true, HasEtcdUnit: true}}, line},
		"an external pod":  {RemovedHost{Addresses: own}, line},
		"one is taken":     {RemovedHost{Addresses: []string{"10.0.0.1", "10.0.0.3"}}, line},
		"none is usable":   {RemovedHost{Addresses: []string{"127.0.0.1", "fe80::3", "fd00::1", "m3"}}, ""},
	} {
		if got := test.host.CleanUp(taken); got != test.want {
			t.Errorf("%s: %q, want %q", name, got, test.want)
		}
	}
}

package host_test

import (
	"testing"

	"github.com/etcdha/etcdha/membership/host"
)

// Only the section for etcd changes, in both forms of the configuration, and only once.
func TestKubeadmChangesItsTopology(t *testing.T) {
	const (
		head     = "# ours\nkind: ClusterConfiguration\napiVersion: kubeadm.k8s.io/"
		tail     = "scheduler: {} # as it is\n"
		external = "etcd:\n  external:\n    caFile: /ca.crt\n    certFile: /client.crt\n    endpoints:\n" +
			"    - https://10.0.0.1:2379\n    - https://10.0.0.2:2379\n    keyFile: /client.key\n"
		local   = "etcd:\n  local:\n    dataDir: /var/lib/etcd\n    extraArgs:\n"
		list    = local + "    - name: election-timeout\n      value: \"3000\"\n    - name: initial-cluster-state\n      value: existing\n"
		mapping = local + "      election-timeout: \"3000\"\n      initial-cluster-state: existing\n"
	)
	toExternal := func(configuration string) (string, error) {
		return host.ExternalByKubeadm(configuration, host.ExternalEtcd{
			CAFile:    "/ca.crt",
			CertFile:  "/client.crt",
			KeyFile:   "/client.key",
			Endpoints: []string{"https://10.0.0.1:2379", "https://10.0.0.2:2379"},
		})
	}
	toStacked := func(configuration string) (string, error) {
		return host.StackedByKubeadm(configuration, []string{"--election-timeout=3000"})
	}
	for _, c := range []struct {
		name, version string
		change        func(string) (string, error)
		before, after string
	}{
		{"to external", "v1beta4\n", toExternal, list, external},
		{"from defaults", "v1beta4\n", toExternal, "etcd: {}\n", external},
		{"external already", "v1beta4\n", toExternal, "etcd: {external: {endpoints: [a]}}\n", "etcd: {external: {endpoints: [a]}}\n"},
		{"to stacked", "v1beta4\n", toStacked, external, list},
		{"to stacked, with a map", "v1beta3\n", toStacked, external, mapping},
		{"stacked already", "v1beta4\n", toStacked, "etcd: {local: {dataDir: /d}}\n", "etcd: {local: {dataDir: /d}}\n"},
	} {
		want := head + c.version + c.after + tail
		if got, err := c.change(head + c.version + c.before + tail); err != nil || got != want {
			t.Errorf("%s: %v\n%s\nwant\n%s", c.name, err, got, want)
		}
		if _, err := c.change("- a\n"); err == nil {
			t.Errorf("%s: a list was accepted as a configuration", c.name)
		}
	}
}

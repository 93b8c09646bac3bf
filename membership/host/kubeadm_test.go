package host_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership/host"
)

// kubeadm gives etcd the argument in both forms of its configuration. Everything else stays, with comments and order.
func TestKubeadmGuardsEtcd(t *testing.T) {
	const head = "# ours\nkind: ClusterConfiguration\napiVersion: kubeadm.k8s.io/"
	for _, c := range []struct{ name, before, after string }{
		{"a list", head + "v1beta4\netcd:\n  local:\n    dataDir: /var/lib/etcd # fast\nscheduler: {}\n",
			head + "v1beta4\netcd:\n  local:\n    dataDir: /var/lib/etcd # fast\n    extraArgs:\n" +
				"    - name: initial-cluster-state\n      value: existing\nscheduler: {}\n"},
		{"a list with others", head + "v1\netcd:\n  local:\n    extraArgs:\n    - name: quota-backend-bytes\n      value: \"8589934592\"\n",
			head + "v1\netcd:\n  local:\n    extraArgs:\n    - name: quota-backend-bytes\n" +
				"      value: \"8589934592\"\n    - name: initial-cluster-state\n      value: existing\n"},
		{
			"a list with another value",
			head + "v1beta4\netcd:\n  local:\n    extraArgs:\n    - name: initial-cluster-state # why?\n      value: new\n",
			head + "v1beta4\netcd:\n  local:\n    extraArgs:\n    - name: initial-cluster-state # why?\n      value: existing\n",
		},
		{"a map", head + "v1beta3\netcd:\n  local:\n    extraArgs:\n      quota-backend-bytes: \"8589934592\"\n",
			head + "v1beta3\netcd:\n  local:\n    extraArgs:\n      quota-backend-bytes: \"8589934592\"\n      initial-cluster-state: existing\n"},
		{
			"a new map",
			head + "v1beta3\netcd:\n  local:\n    dataDir: /d\n",
			head + "v1beta3\netcd:\n  local:\n    dataDir: /d\n    extraArgs:\n      initial-cluster-state: existing\n",
		},
		{
			"defaults only",
			head + "v1beta4\netcd: {}\n",
			head + "v1beta4\netcd: {local: {extraArgs: [{name: initial-cluster-state, value: existing}]}}\n",
		},
		{
			"nothing about etcd",
			head + "v1beta4\n",
			head + "v1beta4\netcd:\n  local:\n    extraArgs:\n    - name: initial-cluster-state\n      value: existing\n",
		},
		{
			"an external etcd",
			head + "v1beta4\netcd:\n  external:\n      endpoints: [https://10.0.0.1:2379]\n",
			head + "v1beta4\netcd:\n  external:\n      endpoints: [https://10.0.0.1:2379]\n",
		},
	} {
		if after, err := host.GuardedByKubeadm(c.before); err != nil || after != c.after {
			t.Errorf("%s: %v\n%s\nwant\n%s", c.name, err, after, c.after)
		}
		if again, err := host.GuardedByKubeadm(c.after); err != nil || again != c.after {
			t.Errorf("%s, the second time: %v\n%s", c.name, err, again)
		}
	}
}

// In what kubeadm itself has written, only lines are added.
func TestKubeadmsOwnConfigMaps(t *testing.T) {
	names, err := filepath.Glob("../apiserver/etcdservers/testdata/kubeadm/*-stacked-configmap.yaml")
	if err != nil || len(names) != 2 {
		t.Fatal(names, err)
	}
	for _, name := range names {
		data, err := os.ReadFile(name)
		if err != nil {
			t.Fatal(err)
		}
		var object struct{ Data map[string]string }
		if err := yaml.Unmarshal(data, &object); err != nil {
			t.Fatal(err)
		}
		before := object.Data["ClusterConfiguration"]
		after, err := host.GuardedByKubeadm(before)
		_, added, found := strings.Cut(after, "    extraArgs:\n")
		added, _, _ = strings.Cut(added, "imageRepository")
		if err != nil || !found {
			t.Errorf("%s: got the error %v, want extraArgs in\n%s", name, err, after)
		}
		expect.Equal(t, name+" without the added arguments", strings.Replace(after, "    extraArgs:\n"+added, "", 1), before)
	}
}

func TestConfigurationsThatCannotBeGuarded(t *testing.T) {
	for _, configuration := range []string{"", "- a\n", "a: [", "x: &x {}\nkind: ClusterConfiguration\netcd:\n  local:\n    extraArgs: *x\n"} {
		if after, err := host.GuardedByKubeadm(configuration); err == nil {
			t.Errorf("%q became %q", configuration, after)
		}
	}
}

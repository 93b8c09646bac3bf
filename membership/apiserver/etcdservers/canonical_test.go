package etcdservers

import (
	"strings"
	"testing"
)

// changed returns an error if anything but the list differs between two texts.
func changed(canonical func(string) (string, error), before, after string, from, to []string) error {
	was, err := canonical(before)
	if err != nil {
		return err
	}
	is, err := canonical(after)
	if err != nil {
		return err
	}
	return checkOnlyListDiffers(was, is, from, to)
}

// edit is a replacement in a text.
type edit struct{ from, to string }

// In YAML, every change beside the list is found. Only comments and the style may differ.
func TestOnlyTheServerListMayChangeInYAML(t *testing.T) {
	const was, is = "https://10.0.0.11:2379", "https://b:2379,https://c:2379"
	manifest := pod("command:\n- kube-apiserver\n- --etcd-servers=" + was + "\n- --v=2")
	config := func(list string) string {
		return clusterConfiguration("v1beta4", "etcd:\n  external:\n    endpoints: ["+list+"]\n    httpEndpoints: ["+list+"]\n    caFile: /ca\n")
	}
	common := map[edit]bool{
		{"", ""}: true, {"\n", " # a comment\n"}: true, {is, is + ",https://d:2379"}: false, {is, "https://b:2379"}: false,
		{is, was}:                                    false,
		{"kind: ", "x: y\nkind: "}:                   false,
		{"apiVersion", "aqiVersion"}:                 false,
		{"apiVersion", "---\na: b\n---\napiVersion"}: false,
	}

	for _, test := range []struct {
		name          string
		canonical     func(string) (string, error)
		before, after string
		changes       map[edit]bool
	}{
		{"a manifest", canonicalYAML, manifest, strings.Replace(manifest, was, is, 1), map[edit]bool{
			{"- --v=2", "- '--v=2'"}: true, {"--v=2", "--v=3"}: false, {"--etcd-servers", "--etcd-prefix"}: false,
			{"- --v=2", "- --v=2\n    - --x"}: false, {"=" + is, "=," + is}: false, {"command:\n", "command: x\n    y:\n"}: false,
			{"kube-apiserver\n", is + "\n"}: false, {"- --v=2", "- \"--v=2"}: false,
		}},
		{"kubeadm's configuration", canonicalKubeadm, config(was), config(is), map[edit]bool{
			{"caFile: /ca", "caFile: '/ca'"}: true, {"/ca", "/cb"}: false, {"caFile", "keyFile"}: false,
			{"    httpEndpoints: [" + is + "]\n", ""}: false, {"etcd:", "etcd: ["}: false,
		}},
		{"its ConfigMap", canonicalKubeadm, inConfigMap(config(was)), inConfigMap(config(is)), map[edit]bool{
			{"/ca", "/cb"}: false, {"kind: ConfigMap", "kind: ConfigMap\nmetadata: {name: a}"}: false,
		}},
	} {
		for _, changes := range []map[edit]bool{common, test.changes} {
			for change, same := range changes {
				after := strings.Replace(test.after, change.from, change.to, 1)
				if after == test.after && change.from != "" {
					t.Fatalf("%q is not in %s", change.from, test.name)
				}
				err := changed(test.canonical, test.before, after, []string{was}, strings.Split(is, ","))
				if (err == nil) != same {
					t.Errorf("%s, %q: %v", test.name, change, err)
				}
			}
		}
	}
}

package host_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/host"
)

const (
	manifest = "etc/kubernetes/manifests/etcd.yaml"
	unit     = "etc/systemd/system/etcd.service"
	start    = "[Service]\nExecStart=/usr/bin/etcd "
)

// boot returns the setup of a host with one file.
func boot(t *testing.T, name, text string) *etcdflags.Setup {
	t.Helper()
	root := t.TempDir()
	file := filepath.Join(root, name)
	if err := os.MkdirAll(filepath.Dir(file), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return etcdflags.OfHost(root)
}

// An etcd that would bootstrap a cluster refuses to start without its data instead: it knows only itself,
// and looks for an existing cluster.
func TestGuarded(t *testing.T) {
	member := &membership.Member{Listed: membership.Listed{Name: "m1", PeerURLs: []string{"https://10.0.0.1:2380"}}}
	for _, c := range []struct{ name, file, before, after string }{
		{"the first host of kubeadm", manifest,
			"spec:\n  containers:\n  - command:\n    - etcd\n    - --initial-cluster=m1=https://10.0.0.1:2380\n    - --name=m1\n    image: etcd\n",
			"spec:\n  containers:\n  - command:\n    - etcd\n    - --initial-cluster=m1=https://10.0.0.1:2380\n" +
				"    - --initial-cluster-state=existing\n    - --name=m1\n    image: etcd\n"},
		{"a host that has joined", manifest,
			"spec:\n  containers:\n  - command: [etcd, --name=m1, '--initial-cluster=m2=https://10.0.0.2:2380,m1=https://10.0.0.1:2380', " +
				"--initial-cluster-state=existing]\n    image: etcd\n",
			"spec:\n  containers:\n  - command: [etcd, --name=m1, '--initial-cluster=m1=https://10.0.0.1:2380', " +
				"--initial-cluster-state=existing]\n    image: etcd\n"},
		{"a host that is guarded", unit,
			start + "--name m1 --initial-cluster m1=https://10.0.0.1:2380 --initial-cluster-state existing\n", ""},
		{"a host with discovery that has joined", unit,
			start + "--name m1 --discovery-srv=example.com --initial-cluster-state existing\n",
			start + "--name m1 --initial-cluster m1=https://10.0.0.1:2380 --initial-cluster-state existing\n"},
		{"a unit with all members", unit,
			start + "--name m1 --initial-cluster m1=https://10.0.0.1:2380,m2=https://10.0.0.2:2380 --initial-cluster-state new\n",
			start + "--name m1 --initial-cluster m1=https://10.0.0.1:2380 --initial-cluster-state existing\n"},
	} {
		t.Run(c.name, func(t *testing.T) {
			path, text, err := host.Guarded(boot(t, c.file, c.before), member)
			expect.NoError(t, err)
			expect.Equal(t, "text", text, c.after)
			if c.after != "" {
				expect.Equal(t, "path", path, "/"+c.file)
			}
		})
	}
}

// What etcd would refuse, or ignore, is not written.
func TestSetupsThatCannotBeGuarded(t *testing.T) {
	for _, c := range []struct{ name, file, text, reason string }{
		{"a file in a container", manifest, "spec:\n  containers:\n  - command: [etcd, --name=m1, --config-file=/etcd.yml]\n    image: " +
			"etcd\n", "a configuration file, which etcdha has not read"},
	} {
		t.Run(c.name, func(t *testing.T) {
			path, _, err := host.Guarded(boot(t, c.file, c.text), &membership.Member{Listed: membership.Listed{Name: "m1"}})
			expect.Equal(t, "path", path, "")
			expect.Contains(t, err, c.reason)
			expect.Contains(t, fail.Hint(err), "--initial-cluster-state=existing")
		})
	}
}

func TestNeedsGuardAgainstBootstrap(t *testing.T) {
	const both = "--name m1 --initial-cluster m1=https://10.0.0.1:2380,m2=https://10.0.0.2:2380"
	for _, c := range []struct {
		name, file, text string
		want             bool
	}{
		{"the first host of kubeadm", manifest, "spec:\n  containers:\n  - command:\n    - etcd\n    - --name=m1\n    image: etcd\n", true},
		{"a unit with all members", unit, start + both + "\n", true},
		{"a host that has joined", unit, start + both + " --initial-cluster-state existing\n", false},
		{"an unknown configuration file", unit, start + "--config-file /missing.yaml\n", false},
		{"no unit and no manifest", "etc/hostname", "m1\n", false},
	} {
		expect.Equal(t, c.name, host.NeedsGuardAgainstBootstrap(boot(t, c.file, c.text)), c.want)
	}
}

package etcdflags_test

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/node/etcdflags"
)

const members = "m1=https://10.0.0.1:2380,m2=https://10.0.0.2:2380"

// An etcd joins its cluster after the loss of its disk, however its host starts it. Nothing else in the file changes.
func TestAHostJoinsAndNeverBootstraps(t *testing.T) {
	const unit, manifest = "etc/systemd/system/etcd.service", "etc/kubernetes/manifests/etcd.yaml"
	for _, c := range []struct {
		name          string
		files         map[string]string
		changed       string
		before, after string // a part of that file
	}{
		{"kubeadm's manifest", map[string]string{
			manifest: "# mine\nspec:\n  containers:\n  - command:\n    - etcd\n" +
				"    - --initial-cluster=m1=https://10.0.0.1:2380\n    - --name=m1\n    image: etcd:3.6.5-0\n",
		},
			manifest, "=m1=https://10.0.0.1:2380\n", "=" + members + "\n    - --initial-cluster-state=existing\n"},
		{"a manifest with quotes, and another state", map[string]string{
			manifest: "spec:\n  containers:\n  - command: [\"etcd\", \"--name=m1\", \"--initial-cluster=" +
				members + "\", \"--initial-cluster-state=new\"]\n    image: etcd\n",
		},
			manifest, "-state=new", "-state=existing"},
		{"a manifest in JSON", map[string]string{manifest: `{"spec": {"containers": [{"image": "etcd", "command": ["etcd", "--name=m1"]}]}}`},
			manifest, `"--name=m1"`, `"--name=m1", "--initial-cluster=` + members + `", "--initial-cluster-state=existing"`},
		{"a unit", map[string]string{
			unit: "[Service]\n# --name=m1\n" +
				"ExecStart=/usr/bin/etcd \\\n  --name m1 \\\n  \"--initial-cluster=m1=https://10.0.0.1:2380\" \\\n  --data-dir=/d\nRestart=always\n",
		},
			unit, "\"--initial-cluster=m1=https://10.0.0.1:2380\"", "\"--initial-cluster=" + members + "\" \"--initial-cluster-state=existing\""},
		{"a drop-in", map[string]string{
			unit:               "[Service]\nExecStart=/usr/bin/etcd --name=m1\n",
			unit + ".d/a.conf": "[Service]\nExecStart=\nExecStart=/usr/bin/etcd --name=m1 --initial-cluster=" + members + "\n",
		},
			unit + ".d/a.conf", members + "\n", members + " --initial-cluster-state=existing\n"},
		{"an environment file", map[string]string{
			unit: "EnvironmentFile=-/etc/default/%p\nExecStart=/usr/bin/etcd\n",
			"etc/default/etcd": "# ETCD_INITIAL_CLUSTER=\"m1=https://10.0.0.1:2380\"\nETCD_NAME=\"m1\"\n" +
				"ETCD_INITIAL_CLUSTER=\"m1=https://10.0.0.1:2380\"\nETCD_DEBUG=\"false\"\n",
		},
			"etc/default/etcd", "\nETCD_INITIAL_CLUSTER=\"m1=https://10.0.0.1:2380\"\n",
			"\nETCD_INITIAL_CLUSTER=\"" + members + "\"\nETCD_INITIAL_CLUSTER_STATE=\"existing\"\n"},
		{"Debian's unit", map[string]string{
			unit: "Environment=DAEMON_ARGS=\nEnvironment=ETCD_NAME=%H\n" +
				"EnvironmentFile=-/etc/default/%p\nExecStart=/usr/bin/etcd $DAEMON_ARGS\n",
			"etc/default/etcd": "# ETCD_NAME=\"x\"\n",
		},
			unit, "=%H\n", "=%H\nEnvironment=ETCD_INITIAL_CLUSTER=" + members + "\nEnvironment=ETCD_INITIAL_CLUSTER_STATE=existing\n"},
		{"a variable of its own", map[string]string{
			unit: "EnvironmentFile=/etc/etcd.env\n" +
				"ExecStart=/usr/bin/etcd --name=%H --initial-cluster ${MEMBERS} --initial-cluster-state=${STATE}\n",
			"etc/etcd.env": "STATE=new\nMEMBERS=m1=https://10.0.0.1:2380\n",
		},
			"etc/etcd.env", "new\nMEMBERS=m1=https://10.0.0.1:2380\n", "existing\nMEMBERS=" + members + "\n"},
		{"a variable with all flags", map[string]string{
			unit:           "EnvironmentFile=/etc/etcd.env\nExecStart=/usr/bin/etcd $OPTIONS\n",
			"etc/etcd.env": "OPTIONS=\"--initial-cluster=m1=https://10.0.0.1:2380 --name=m1\"\n",
		},
			"etc/etcd.env", "m1=https://10.0.0.1:2380", members + " --initial-cluster-state=existing"},
		{"a variable and a flag", map[string]string{
			unit:           "EnvironmentFile=/etc/etcd.env\nExecStart=/usr/bin/etcd --name=m1 --initial-cluster=${MEMBERS}\n",
			"etc/etcd.env": "MEMBERS=m1=https://10.0.0.1:2380\n",
		},
			unit, "${MEMBERS}", members + " --initial-cluster-state=existing"},
		{"a variable that etcd knows, too", map[string]string{
			unit: "EnvironmentFile=/etc/etcd.env\n" +
				"ExecStart=/bin/bash -c \"/usr/bin/etcd --initial-cluster=\\\"${ETCD_INITIAL_CLUSTER}\\\"\"\n",
			"etc/etcd.env": "ETCD_INITIAL_CLUSTER=\"m1=https://10.0.0.1:2380\"\n",
		},
			"etc/etcd.env", "\"m1=https://10.0.0.1:2380\"", "\"" + members + "\"\nETCD_INITIAL_CLUSTER_STATE=\"existing\""},
		{"a configuration file", map[string]string{
			unit:           "ExecStart=/usr/bin/etcd --config-file /etc/etcd.yml\n",
			"etc/etcd.yml": "name: m1\ninitial-cluster: 'm1=https://10.0.0.1:2380'\ninitial-cluster-state: 'new'\n",
		},
			"etc/etcd.yml", "'m1=https://10.0.0.1:2380'\ninitial-cluster-state: 'new'", "'" + members + "'\ninitial-cluster-state: 'existing'"},
	} {
		root := t.TempDir()
		for name, text := range c.files {
			write(t, filepath.Join(root, name), text)
		}
		path, text, err := etcdflags.OfHost(root).Joining(members)
		want := strings.Replace(inService(c.files[c.changed]), c.before, c.after, 1)
		if err != nil {
			t.Errorf("%s: %v", c.name, err)
			continue
		}
		if path != "/"+c.changed || text != want {
			t.Errorf("%s: got %s:\n%s\nwant /%s:\n%s", c.name, path, text, c.changed, want)
			continue
		}
		if err := os.WriteFile(filepath.Join(root, path), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		setup := etcdflags.OfHost(root)
		if bootstraps, known := etcdflags.Bootstraps(append([]string{"--name=m1"}, setup.Flags...)); bootstraps || !known {
			t.Errorf("%s: it bootstraps a cluster with %q", c.name, setup.Flags)
		}
		if path, _, err := setup.Joining(members); path != "" || err != nil {
			t.Errorf("%s: the second time, %q has to change, %v", c.name, path, err)
		}
	}
}

func TestJoiningRefusesARepeatedInitialClusterFlag(t *testing.T) {
	root := t.TempDir()
	write(t, filepath.Join(root, "etc/systemd/system/etcd.service"), "ExecStart=/usr/bin/etcd --name=m1 "+
		"--initial-cluster=m1=https://10.0.0.1:2380 -initial-cluster m2=https://10.0.0.2:2380\n")
	_, _, err := etcdflags.OfHost(root).Joining(members)
	if err == nil || !strings.Contains(err.Error(), "--initial-cluster cannot be changed safely") {
		t.Error(err)
	}
}

func TestInitialClusterStateBecomesExisting(t *testing.T) {
	for before, want := range map[string]string{
		"--name=m1 -initial-cluster-state new --data-dir=/d":       "--name=m1 --data-dir=/d --initial-cluster-state=existing",
		"--name=m1 --initial-cluster-state=new --data-dir=/d":      "--name=m1 --data-dir=/d --initial-cluster-state=existing",
		"--name=m1 --data-dir=/d":                                  "--name=m1 --data-dir=/d --initial-cluster-state=existing",
		"--name=m1 --initial-cluster-state existing --data-dir=/d": "--name=m1 --initial-cluster-state existing --data-dir=/d",
	} {
		if got := strings.Join(etcdflags.Existing(strings.Fields(before)), " "); got != want {
			t.Errorf("%s became %s", before, got)
		}
	}
}

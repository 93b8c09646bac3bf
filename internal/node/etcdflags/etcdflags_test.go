package etcdflags_test

import (
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/testing/need"
	"github.com/etcdha/etcdha/internal/testing/wait"
)

func write(t *testing.T, name, content string) string {
	t.Helper()
	if err := os.MkdirAll(filepath.Dir(name), 0o700); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(name, []byte(inService(content)), 0o600); err != nil {
		t.Fatal(err)
	}
	return name
}

// inService puts the settings of a unit into their section. It returns any other text as it is.
func inService(text string) string {
	if strings.HasPrefix(text, "ExecStart") || strings.HasPrefix(text, "Environment") {
		return "[Service]\n" + text
	}
	return text
}

func TestSettingOfACommandLine(t *testing.T) {
	for _, c := range []struct {
		args []string
		want string // of --heartbeat-interval; "": not known
	}{
		{[]string{"--name=m1", "--heartbeat-interval=200"}, "200"},
		{[]string{"-name", "m1", "-heartbeat-interval", "200", "--heartbeat-interval=300"}, "300"},
		{[]string{"--name=m1"}, "100"},
		{[]string{"--data-dir=/var/lib/etcd"}, ""}, // its name is in the environment, and so can be the rest
		{[]string{"--heartbeat-interval=200"}, "200"},
		{[]string{"--name=m1", "--heartbeat-interval=200", "--config-file=etcd.yaml"}, ""}, // etcd ignores all others
	} {
		if got := etcdflags.Setting(c.args, "heartbeat-interval", "100"); got != c.want {
			t.Errorf("%q: %q, want %q", c.args, got, c.want)
		}
	}
}

// A process shows the settings that its command line lacks.
func TestSettingsOfAProcess(t *testing.T) {
	need.Linux(t) // /proc
	file := write(t, filepath.Join(t.TempDir(), "etcd.yaml"), "name: m1\nquota-backend-bytes: 8589934592\n"+
		"listen-metrics-urls: http://[::1]:2381\nclient-transport-security: {cert-file: /c.crt}\npeer-transport-security: {cert-file: /p.crt}\n")
	for _, c := range []struct {
		environment, args, want []string
	}{
		{[]string{"ETCD_NAME=m1", "ETCD_QUOTA_BACKEND_BYTES=8589934592", "ETCD_VERSION=3", "SECRET=x"}, []string{"--heartbeat-interval=200"},
			[]string{"--name=default", "--name=m1", "--quota-backend-bytes=8589934592", "--heartbeat-interval=200"}},
		{nil, []string{"--config-file=" + file, "--heartbeat-interval=200"},
			[]string{"--name=default", "--cert-file=/c.crt", "--listen-metrics-urls=http://[::1]:2381",
				"--name=m1", "--peer-cert-file=/p.crt", "--quota-backend-bytes=8589934592"}},
	} {
		cmd := exec.Command("sh", append([]string{"-c", "read line"}, c.args...)...)
		cmd.Env = append([]string{"PATH=/bin"}, c.environment...)
		input, err := cmd.StdinPipe()
		if err == nil {
			err = cmd.Start()
		}
		if err != nil {
			t.Fatal(err)
		}
		var seen []string
		wait.Until(t, "the process has a command line", func(context.Context) error { // at first, it has none
			seen = etcdflags.OfProcess(cmd.Process.Pid)
			return wait.That(seen != nil, "process %d shows no flags", cmd.Process.Pid)
		})
		got := slices.DeleteFunc(seen, func(word string) bool { return word == "-c" || word == "read line" })
		_ = input.Close()
		_ = cmd.Wait() // its input has ended
		if !slices.Equal(got, c.want) {
			t.Errorf("%q %q:\n%q, want\n%q", c.environment, c.args, got, c.want)
		}
	}
}

// A host shows how its etcd was started, also after a shell has emptied the manifest.
func TestSettingsOfAHost(t *testing.T) {
	const pod = "spec:\n  containers:\n  - image: example.org/etcd:3.5.21-0\n    command: [etcd, --quota-backend-bytes=8589934592]\n"
	want := []string{"--quota-backend-bytes=8589934592"}
	for name, files := range map[string]map[string]string{
		"a manifest":              {"etc/kubernetes/manifests/etcd.yaml": pod},
		"one that is moved aside": {"etc/kubernetes/manifests/etcd.yaml": "", "etc/kubernetes/etcd.yaml": pod},
		"a unit": {
			"etc/systemd/system/etcd.service": "[Service]\nExecStart=/usr/bin/etcd \\\n  --name=m1 \"--quota-backend-bytes=8589934592\"\n",
		},
		"an environment file": {
			"lib/systemd/system/etcd.service": "EnvironmentFile=-/etc/default/%p\nExecStart=/usr/bin/etcd $DAEMON_ARGS\n",
			"etc/default/etcd":                "# ETCD_NAME=x\nETCD_QUOTA_BACKEND_BYTES=\"8589934592\"\n",
		},
		"a configuration file": {
			"etc/systemd/system/etcd.service": "ExecStart=/usr/bin/etcd --config-file /etc/etcd.yml\n",
			"etc/etcd.yml":                    "quota-backend-bytes: 8589934592\n",
		},
		"a variable": {"etc/systemd/system/etcd.service": "Environment=\"ARGS=--name=%H --quota-backend-bytes=${SIZE}\" SIZE=1\n" +
			"EnvironmentFile=/etc/%N\nExecStart=/usr/bin/etcd $ARGS --quota-backend-bytes=${SIZE}\n", "etc/etcd": "SIZE='8589934592'\n"},
		"a unit beside an old manifest": {
			"etc/kubernetes/etcd.yaml":                                strings.Replace(pod, "858", "1", 1),
			"etc/systemd/system/multi-user.target.wants/etcd.service": "",
			"lib/systemd/system/etcd.service":                         "ExecStart=/usr/bin/etcd --quota-backend-bytes=8589934592\n",
		},
		"a unit that is not enabled": {"etc/kubernetes/etcd.yaml": pod, "lib/systemd/system/etcd.service": "ExecStart=/usr/bin/etcd\n"},
		"nothing":                    {"etc/kubernetes/manifests/etcd.yaml": ""},
	} {
		root := t.TempDir()
		for file, content := range files {
			write(t, filepath.Join(root, file), content)
		}
		setup := etcdflags.OfHost(root)
		if got := etcdflags.SharedIn(setup.Flags); !slices.Equal(got, want) != (name == "nothing") {
			t.Errorf("%s: %q", name, got)
		}
		isPod := setup.Image == "example.org/etcd:3.5.21-0"
		if isPod != slices.Contains([]string{"a manifest", "one that is moved aside", "a unit that is not enabled"}, name) {
			t.Errorf("%s: image %q", name, setup.Image)
		}
	}
}

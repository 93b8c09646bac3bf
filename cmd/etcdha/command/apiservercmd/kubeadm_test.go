package apiservercmd

import (
	"bytes"
	"io/fs"
	"log/slog"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
	"github.com/etcdha/etcdha/membership/host"
)

// An agent without a kubeconfig warns once that it cannot update kubeadm's configuration.
func TestAgentWithoutKubeconfig(t *testing.T) {
	useRoot(t, fstest.MapFS{})
	for form, want := range map[etcdservers.Form]int{etcdservers.StaticPod: 1, etcdservers.SystemdUnit: 0} {
		var log bytes.Buffer
		update := new(siteOptions).configUpdate(&cmdline.Call{Console: console.Console{Stderr: &log, Log: slog.New(slog.NewTextHandler(&log, nil))}}, form)
		for _, server := range []string{"https://10.0.0.1:2379", "https://10.0.0.2:2379"} {
			if err := update(t.Context(), []string{server}); err != nil {
				t.Error(err)
			}
		}
		if got := strings.Count(log.String(), "no kubeconfig was found"); got != want || want > 0 && !strings.Contains(log.String(), "--kubeconfig FILE") {
			t.Errorf("%s: warned %d times\n%s", form, got, log.String())
		}
	}
}

// useRoot replaces the files of this host until the test ends.
func useRoot(t *testing.T, root fs.FS) {
	before := host.Root
	t.Cleanup(func() { host.Root = before })
	host.Root = root
}

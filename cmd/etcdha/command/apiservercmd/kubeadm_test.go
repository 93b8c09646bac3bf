package apiservercmd

import (
	"bytes"
	"errors"
	"io/fs"
	"log/slog"
	"strings"
	"testing"
	"testing/fstest"

	"github.com/etcdha/etcdha/cmd/etcdha/command/cmdline"
	"github.com/etcdha/etcdha/cmd/etcdha/command/console"
	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership/apiserver/etcdservers"
	"github.com/etcdha/etcdha/membership/host"
)

// An agent without a kubeconfig warns once that it cannot update kubeadm's configuration.
func TestAgentWithoutKubeconfig(t *testing.T) {
	useRoot(t, fstest.MapFS{})
	for form, want := range map[etcdservers.Form]int{etcdservers.StaticPod: 1, etcdservers.SystemdUnit: 0} {
		var log bytes.Buffer
		update := new(siteOptions).configUpdate(
			&cmdline.Call{Console: console.Console{Stderr: &log, Log: slog.New(slog.NewTextHandler(&log, nil))}},
			&etcdservers.File{Form: form})
		for _, server := range []string{"https://10.0.0.1:2379", "https://10.0.0.2:2379"} {
			if err := update(t.Context(), []string{server}); err != nil {
				t.Error(err)
			}
		}
		if got := strings.Count(log.String(), "no kubeconfig was found"); got != want {
			t.Errorf("%s: warned %d times, want %d:\n%s", form, got, want, log.String())
		}
		if want > 0 {
			expect.Contains(t, log.String(), "--kubeconfig FILE")
		}
	}
}

// useRoot replaces the files of this host until the test ends.
func useRoot(t *testing.T, root fs.FS) {
	before := host.Root
	t.Cleanup(func() { host.Root = before })
	host.Root = root
}

// kubeadm's configuration is for all hosts, so it never gets the etcd on this one.
func TestExternalTopologyRefusesThisHost(t *testing.T) {
	for servers, want := range map[string]error{
		"https://127.0.0.1:2379":                           fail.ErrUnsafe,
		"https://203.0.113.11:2379,https://localhost:2379": fail.ErrUnsafe,
		"https://203.0.113.11:2379":                        nil,
	} {
		f := &etcdservers.File{Servers: strings.Split(servers, ","), Args: []string{"kube-apiserver"}}
		if _, err := toExternal(f); !errors.Is(err, want) {
			t.Errorf("%s: %v, want %v", servers, err, want)
		}
	}
}

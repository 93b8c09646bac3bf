//go:build linux

package controlplane

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"github.com/rogpeppe/go-internal/txtar"

	"github.com/etcdha/etcdha/internal/testing/expect"
)

// A rewired file equals, byte for byte, what kubeadm writes for the new list. The test has files of two
// versions of kubeadm's configuration.
func TestKubeadmFiles(t *testing.T) {
	h := newHost(t, "cp1", "192.0.2.10")
	for _, k := range []kubeadmRelease{
		{"v1beta4", kubeadmVersion, "[{name: shutdown-delay-duration, value: 4s}]"},
		{"v1beta3", recordedVersion, "{shutdown-delay-duration: 4s}"},
	} {
		t.Run(k.api, func(t *testing.T) {
			t.Run("external", func(t *testing.T) { k.external(t, h.in(t)) })
			t.Run("stacked", func(t *testing.T) { k.stacked(t, h.in(t)) })
			t.Run("configuration", func(t *testing.T) { k.configuration(t, h.in(t)) })
		})
	}
}

// kubeadmRelease is a version of kubeadm with its configuration API.
type kubeadmRelease struct{ api, version, extraArgs string }

// recordedVersion is the last minor version of kubeadm without v1beta4. Its output is recorded in
// testdata/kubeadm-1.30, because building a second Kubernetes would take minutes.
const recordedVersion = "v1.30.4"

var (
	twoServers  = []string{"https://192.0.2.21:2379", "https://192.0.2.22:2379"}
	fourServers = []string{
		"https://192.0.2.22:2379", "https://[2001:db8::1]:2379", "https://etcd-3.example.org:2379", "https://192.0.2.24:12379",
	}
)

// config returns a configuration in a usual style.
func (k kubeadmRelease) config(h *host, etcd string) string {
	init := strings.Replace(initConfiguration(h), "v1beta4", k.api, 1)
	return init + fmt.Sprintf(`---
# The cluster of the tests.
apiVersion: kubeadm.k8s.io/%s
kind: ClusterConfiguration
kubernetesVersion: %s # not asked for on the Internet
apiServer:
  extraArgs: %s
etcd:%s
`, k.api, k.version, k.extraArgs, etcd)
}

// writes returns the manifest that kubeadm writes.
func (k kubeadmRelease) writes(h *host, config string) string {
	h.t.Helper()
	if k.version != recordedVersion {
		return h.kubeadmWrites(tool("kubernetes/kubeadm"), config)
	}
	records, err := filepath.Glob("testdata/kubeadm-1.30/*.txtar")
	expect.NoError(h.t, err)
	for _, record := range records {
		archive, err := txtar.ParseFile(record)
		expect.NoError(h.t, err)
		if string(archive.Files[0].Data) == config {
			return string(archive.Files[1].Data)
		}
	}
	h.t.Fatalf("kubeadm %s was not recorded with this configuration:\n%s", k.version, config)
	return ""
}

func (k kubeadmRelease) external(t *testing.T, h *host) {
	const name = "/etc/kubernetes/rewired.yaml"
	old, want := k.writes(h, k.config(h, externalEtcd(twoServers))), k.writes(h, k.config(h, externalEtcd(fourServers)))
	h.write(name, old)
	h.rewireOffline(name, fourServers)
	if got := h.read(name); got != want {
		t.Errorf("rewired:\n%s\nexpected what kubeadm writes:\n%s", got, want)
	}
	h.rewireOffline(name, twoServers)
	if got := h.read(name); got != old {
		t.Errorf("rewired back:\n%s\nexpected:\n%s", got, old)
	}
}

func (k kubeadmRelease) stacked(t *testing.T, h *host) {
	const name = "/etc/kubernetes/rewired.yaml"
	old := k.writes(h, k.config(h, "\n  local: {}"))
	h.write(name, old)
	h.rewireOffline(name, fourServers)
	want := strings.Replace(old, "--etcd-servers="+stackedServer+"\n", "--etcd-servers="+strings.Join(fourServers, ",")+"\n", 1)
	if got := h.read(name); got != want {
		t.Errorf("rewired:\n%s\nexpected:\n%s", got, want)
	}
}

func (k kubeadmRelease) configuration(t *testing.T, h *host) {
	const name = "/etc/kubernetes/rewired.yaml"
	for _, style := range []string{"flow", "block"} {
		etcd := externalEtcd(twoServers)
		if style == "block" {
			etcd = strings.Replace(etcd, `["`+strings.Join(twoServers, `", "`)+`"]`, "\n    - "+strings.Join(twoServers, " # one\n    - "), 1)
		}
		config := k.config(h, etcd)
		h.write(name, config)
		got := h.show("--file=" + name)
		expect.Equal(t, style+": form", got.Form, "kubeadm-config")
		expect.Equal(t, style+": flag", got.Flag, "etcd.external.endpoints")
		expect.Equal(t, style+": servers", got.Servers, twoServers)
		h.rewireOffline(name, fourServers)
		if got, want := k.writes(h, h.read(name)), k.writes(h, k.config(h, externalEtcd(fourServers))); got != want {
			t.Errorf("%s: with\n%s\nkubeadm writes:\n%s\nexpected:\n%s", style, h.read(name), got, want)
		}
		h.rewireOffline(name, twoServers)
		if got := h.read(name); strings.ReplaceAll(got, " # one", "") != strings.ReplaceAll(config, " # one", "") {
			t.Errorf("%s: rewired back:\n%s\nexpected:\n%s", style, got, config)
		}
	}
}

func (h *host) rewireOffline(name string, servers []string) {
	h.t.Helper()
	h.etcdha("apiserver", "rewire", "--offline", "--file="+name, "--etcd-servers="+strings.Join(servers, ","))
}

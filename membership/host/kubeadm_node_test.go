package host_test

import (
	"bytes"
	"math"
	"net/netip"
	"os"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/etcdha/etcdha/internal/testing/dbtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership/host"
	"github.com/etcdha/etcdha/snapshot/dbfile"
)

const clusterHead = "apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\n"

var newAddress = netip.MustParseAddr("192.0.2.4")

func TestKubeadmConfigurationOfANode(t *testing.T) {
	c := host.KubeadmCluster{
		Configuration: clusterHead + "etcd:\n  local:\n    dataDir: /srv/etcd\n",
		Kubelet:       "kind: KubeletConfiguration\nmaxPods: 50\n",
		Untainted:     true,
	}
	got, err := c.For(host.KubeadmNode{
		Name: "cp4", Address: newAddress, Port: 7443, Patches: "/patches", Socket: "/run/own.sock",
		Member: "4", PeerURLs: []string{"https://etcd4.example:2390"},
	})
	want := `apiVersion: kubeadm.k8s.io/v1beta4
kind: InitConfiguration
localAPIEndpoint:
  advertiseAddress: 192.0.2.4
  bindPort: 7443
nodeRegistration:
  criSocket: unix:///run/own.sock
  ignorePreflightErrors:
  - DirAvailable--srv-etcd
  name: cp4
  taints: []
patches:
  directory: /patches
skipPhases:
- upload-config
- bootstrap-token
- addon
- show-join-command
---
` + clusterHead + `etcd:
  local:
    dataDir: /srv/etcd
    extraArgs:
    - name: initial-cluster-state
      value: existing
    - name: name
      value: "4"
    - name: initial-advertise-peer-urls
      value: https://etcd4.example:2390
    - name: listen-peer-urls
      value: https://192.0.2.4:2390
    - name: initial-cluster
      value: 4=https://etcd4.example:2390
    peerCertSANs:
    - etcd4.example
---
` + c.Kubelet
	if diff := cmp.Diff(want, got); err != nil || diff != "" {
		t.Errorf("%v\n%s", err, diff)
	}
}

// A member as kubeadm derives it gets only the guard. Arguments of an old host are replaced, and an external etcd stays as it is.
func TestEtcdInTheConfigurationOfANode(t *testing.T) {
	const old = "apiVersion: kubeadm.k8s.io/v1beta3\netcd:\n  local:\n    extraArgs:\n"
	const external = clusterHead + "etcd:\n  external:\n    endpoints: [e1]\n"
	for before, want := range map[string]string{
		clusterHead: clusterHead + "etcd:\n  local:\n    extraArgs:\n    - name: initial-cluster-state\n      value: existing\n",
		old + "      initial-cluster: cp1=https://192.0.2.1:2380\n": old +
			"      initial-cluster: cp4=https://192.0.2.4:2380\n      initial-cluster-state: existing\n",
		external: external,
	} {
		c := host.KubeadmCluster{Configuration: before}
		got, err := c.For(host.KubeadmNode{Name: "cp4", Address: newAddress, PeerURLs: []string{"https://192.0.2.4:2380"}})
		expect.ErrorIs(t, err, nil)
		own, cluster, _ := strings.Cut(got, "---\n")
		expect.Equal(t, "configuration of the cluster", cluster, want)
		expect.Omits(t, own, "taints")
	}

	c := host.KubeadmCluster{Configuration: clusterHead}
	if got, err := c.For(host.KubeadmNode{Name: "cp4", Address: newAddress, PeerURLs: []string{"http://192.0.2.4:2380"}}); err == nil {
		t.Errorf("a peer URL without TLS is accepted:\n%s", got)
	}
}

func TestReadKubeadmCluster(t *testing.T) {
	pod := func(endpoint string) string {
		return `{"metadata":{"annotations":{"kubeadm.kubernetes.io/kube-apiserver.advertise-address.endpoint":"` + endpoint + `"}}}`
	}
	const labelled = `{"metadata":{"labels":{"node-role.kubernetes.io/control-plane":""}}`

	d := dbtest.New(t)
	d.Put("/registry/configmaps/kube-system/kubeadm-config", `{"data":{"ClusterConfiguration":"cluster"}}`)
	d.Put("/registry/configmaps/kube-system/kubelet-config", `{"data":{"kubelet":"kubelet"}}`)
	d.Put("/registry/pods/kube-system/kube-apiserver-cp1", pod("192.0.2.1:6443"))
	d.Put("/registry/pods/kube-system/kube-apiserver-cp2", pod("[2001:db8::2]:7443"))
	d.Put("/registry/minions/w1", `{}`)
	d.Put("/registry/minions/cp1", labelled+`,"spec":{"taints":[{"key":"node-role.kubernetes.io/control-plane"}]}}`)
	withTaint := d.Put("/registry/minions/cp2", labelled+`,"status":{"nodeInfo":{"containerRuntimeVersion":"cri-o://1.33.0"}}}`)
	d.Delete("/registry/minions/cp1")

	data := d.Snapshot()
	db, err := dbfile.Open(bytes.NewReader(data), int64(len(data)))
	if err != nil {
		t.Fatal(err)
	}

	for revision, untainted := range map[int64]bool{withTaint: false, math.MaxInt64: true} {
		got, err := host.ReadKubeadmCluster(t.Context(), db, revision, "/registry", func(_, value []byte) ([]byte, error) { return value, nil })
		want := &host.KubeadmCluster{
			Configuration: "cluster", Kubelet: "kubelet", Untainted: untainted, Runtimes: []string{"cri-o"},
			APIServers: []netip.AddrPort{netip.MustParseAddrPort("[2001:db8::2]:7443"), netip.MustParseAddrPort("192.0.2.1:6443")},
		}
		if diff := cmp.Diff(want, got, cmp.Comparer(func(a, b netip.AddrPort) bool { return a == b })); err != nil || diff != "" {
			t.Errorf("at revision %d: %v\n%s", revision, err, diff)
		}
	}
}

func TestEncryptionSettingsOfAManifestAreRestored(t *testing.T) {
	dir, d := t.TempDir(), dbtest.New(t)
	d.Put("/registry/pods/kube-system/kube-apiserver-cp1", `{"spec": {
		"containers": [{"command": ["kube-apiserver", "--encryption-provider-config=/enc/e.yaml"], "volumeMounts": [
			{"name": "enc", "mountPath": "/enc"}, {"name": "kms", "mountPath": "/kms"}, {"name": "log", "mountPath": "/log"}]}],
		"volumes": [{"name": "enc", "hostPath": {"path": "`+dir+`"}},
			{"name": "kms", "hostPath": {"path": "/run/kms"}}, {"name": "log", "hostPath": {"path": "/log"}}]}}`)

	data := d.Snapshot()
	db, err := dbfile.Open(bytes.NewReader(data), int64(len(data)))
	expect.NoError(t, err)
	c, err := host.ReadKubeadmCluster(t.Context(), db, math.MaxInt64, "/registry", func(_, value []byte) ([]byte, error) { return value, nil })
	expect.NoError(t, err)

	check := func(configuration string, volumes int) string {
		t.Helper()
		c.Configuration = configuration
		got, err := c.For(host.KubeadmNode{Name: "cp4", Patches: dir})
		if err != nil || strings.Count(got, "mountPath") != volumes {
			t.Errorf("%v; want %d volumes:\n%s", err, volumes, got)
		}
		return got
	}

	check(clusterHead, 0) // the host lacks the file
	expect.NoError(t, os.WriteFile(dir+"/e.yaml", []byte("endpoint: unix:///kms/socket"), 0o600))
	expect.Contains(t, check(clusterHead, 2), "value: /enc/e.yaml\n  extraVolumes:\n  - hostPath: "+dir+"\n    mountPath: /enc\n")
	expect.Contains(t, check("apiVersion: kubeadm.k8s.io/v1beta3\n", 2), "encryption-provider-config: /enc/e.yaml")
	check(clusterHead+"apiServer: {extraVolumes: [{name: own, mountPath: /enc/}]}", 2)
	check(clusterHead+"apiServer: {extraArgs: [{name: encryption-provider-config, value: /e.yaml}]}", 0)

	expect.NoError(t, os.WriteFile(dir+"/kube-apiserver+json.yaml", []byte("value: --encryption-provider-config=/enc/e.yaml"), 0o600))
	check(clusterHead, 0)
}

package apiserver

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/expect"
)

const (
	external = `apiServer:
  extraArgs:
  - name: audit-log-maxage
    value: "30"
apiVersion: kubeadm.k8s.io/v1beta4
etcd:
  external:
    caFile: /etc/kubernetes/pki/etcd/ca.crt
    endpoints:
    - https://192.0.2.1:2379
    - https://192.0.2.2:2379
kind: ClusterConfiguration
kubernetesVersion: v1.36.3
`
	stacked = `apiVersion: kubeadm.k8s.io/v1beta4
etcd:
  local:
    dataDir: /var/lib/etcd
kind: ClusterConfiguration
`
)

var threeServers = []string{"https://192.0.2.2:2379", "https://192.0.2.3:2379", "https://192.0.2.4:2379"}

func openKubernetes(t *testing.T, k *kubernetes, token string) *KubeClient {
	t.Helper()
	client, err := OpenKube(k.kubeconfig(t, "token: "+token))
	if err != nil {
		t.Fatal(err)
	}
	return client
}

// An update changes only the endpoints. A second one has nothing to do.
func TestUpdateKubeadmConfig(t *testing.T) {
	k := startKubernetes(t, external)
	client := openKubernetes(t, k, "admin")

	if changed, err := client.UpdateKubeadmConfig(t.Context(), threeServers); err != nil || !changed {
		t.Fatalf("changed %v, %v", changed, err)
	}
	want := strings.Replace(external, "    - https://192.0.2.1:2379\n    - https://192.0.2.2:2379\n",
		"    - https://192.0.2.2:2379\n    - https://192.0.2.3:2379\n    - https://192.0.2.4:2379\n", 1)
	if k.config() != want {
		t.Errorf("it is now\n%s", k.config())
	}
	if data := k.object["data"].(map[string]any); data["ClusterStatus"] != "of an older kubeadm" {
		t.Errorf("other data: %v", data)
	}
	if n := k.object["metadata"].(map[string]any)["generation"]; n != json.Number("9007199254740993") {
		t.Errorf("a number was rounded: %v", n)
	}

	k.asked = nil
	back := slices.Clone(threeServers)
	slices.Reverse(back)
	changed, err := client.UpdateKubeadmConfig(t.Context(), back)
	expect.ErrorIs(t, err, nil)
	expect.Equal(t, "changed by the same servers in another order", changed, false)
	expect.Equal(t, "requests", k.asked, []string{"GET admin"})
}

// An error says that kubeadm upgrade would make a stacked apiserver external again.
func TestCheckKubeadmStacked(t *testing.T) {
	for config, want := range map[string]error{external: ErrKubeadmExternal, stacked: nil, "": nil} {
		client := openKubernetes(t, startKubernetes(t, config), "admin")
		err := client.CheckKubeadmStacked(t.Context())
		expect.ErrorIs(t, err, want)
		const hint = "etcdha apiserver rewire --topology stacked  # after"
		if want != nil && !strings.HasPrefix(fail.Hint(err).Text, hint) {
			t.Errorf("got the hint %q, want the prefix %q", fail.Hint(err), hint)
		}
	}
}

// Two hosts and kubeadm update the ConfigMap at the same time.
func TestUpdateKubeadmConfigConflicts(t *testing.T) {
	k := startKubernetes(t, external)
	client := openKubernetes(t, k, "admin")
	upgrade := func() {
		k.version++
		k.object["data"].(map[string]any)["ClusterConfiguration"] = strings.Replace(k.config(), "v1.36.3", "v1.37.0", 1)
	}
	k.meanwhile = []func(){upgrade, func() { k.version++ }}

	if changed, err := client.UpdateKubeadmConfig(t.Context(), threeServers); err != nil || !changed {
		t.Fatalf("changed %v, %v", changed, err)
	}
	if !strings.Contains(k.config(), "v1.37.0") || !strings.Contains(k.config(), "192.0.2.4") {
		t.Errorf("it is now\n%s", k.config())
	}

	for range 9 {
		k.meanwhile = append(k.meanwhile, func() { k.version++ })
	}
	changed, err := client.UpdateKubeadmConfig(t.Context(), threeServers[:1])
	expect.Equal(t, "changed with endless conflicts", changed, false)
	if !isStatus(err, 409) {
		t.Errorf("got the error %v, want the status 409", err)
	}
	expect.Contains(t, err, "the object has been modified")
}

func TestNoKubeadmConfig(t *testing.T) {
	k := startKubernetes(t, "")
	client := openKubernetes(t, k, "admin")
	if changed, err := client.UpdateKubeadmConfig(t.Context(), threeServers); changed || err != nil {
		t.Errorf("changed %v, %v", changed, err)
	}
	if _, err := client.KubeadmConfig(t.Context()); !errors.Is(err, ErrNoKubeadm) {
		t.Errorf("error %v", err)
	}
}

// The configuration of a stacked etcd has no list, and stays stacked for the other hosts if one apiserver gets external servers.
func TestKubeadmConfigOfStackedEtcd(t *testing.T) {
	k := startKubernetes(t, stacked)
	changed, err := openKubernetes(t, k, "admin").UpdateKubeadmConfig(t.Context(), threeServers)
	expect.Equal(t, "changed", changed, false)
	expect.ErrorIs(t, err, ErrKubeadmStacked)
	if want := "etcdha apiserver rewire --topology external  # after"; !strings.HasPrefix(fail.Hint(err).Text, want) {
		t.Errorf("got the hint %q, want the prefix %q", fail.Hint(err), want)
	}
	expect.Equal(t, "configuration", k.config(), stacked)
}

// kubeadm writes the manifests of all hosts from its configuration, and 127.0.0.1 is another member on each of them.
func TestLoopbackStaysOutOfKubeadmConfig(t *testing.T) {
	k := startKubernetes(t, external)
	changed, err := openKubernetes(t, k, "admin").UpdateKubeadmConfig(t.Context(), append([]string{here}, threeServers...))
	expect.Equal(t, "changed", changed, false)
	expect.ErrorIs(t, err, ErrKubeadmLoopback)
	expect.Contains(t, fail.Hint(err), "etcd.external")
	expect.Equal(t, "configuration", k.config(), external)
}

func TestKubeadmConfigIsForbidden(t *testing.T) {
	k := startKubernetes(t, external)
	_, err := openKubernetes(t, k, "nobody").UpdateKubeadmConfig(t.Context(), threeServers)
	want := `read ConfigMap kube-system/kubeadm-config: ` + k.url + `: 403 configmaps "kubeadm-config" is forbidden`
	expect.Equal(t, "error", fmt.Sprint(err), want)
	expect.Contains(t, fail.Hint(err), "get and update")
}

package host

import (
	"encoding/pem"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/node/etcdflags"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/membership"
	"github.com/etcdha/etcdha/membership/apiserver"
)

func TestGuardShowsItsChangesInTheOrderOfItsSteps(t *testing.T) {
	const manifest = "/etc/kubernetes/manifests/etcd.yaml"
	const pod = "spec:\n  containers:\n  - command: [etcd, --name=m1]\n    image: etcd\n"
	const kubeconfig = `{current-context: c, contexts: [{name: c, context: {cluster: c, user: u}}], users: [{name: u, user: {token: t}}],
  clusters: [{name: c, cluster: {server: %q, certificate-authority: ca.crt}}]}`

	api := httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprintf(w, `{"data": {"ClusterConfiguration": %q}}`,
			"apiVersion: kubeadm.k8s.io/v1beta4\nkind: ClusterConfiguration\netcd:\n  local:\n    dataDir: /var/lib/etcd\n")
	}))
	defer api.Close()

	root := t.TempDir()
	expect.NoError(t, os.MkdirAll(filepath.Dir(root+manifest), 0o700))
	expect.NoError(t, os.WriteFile(root+manifest, []byte(pod), 0o600))
	expect.NoError(t, os.WriteFile(root+"/admin.conf", fmt.Appendf(nil, "---\n"+kubeconfig, api.URL), 0o600))

	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: api.Certificate().Raw})
	expect.NoError(t, os.WriteFile(root+"/ca.crt", ca, 0o600))

	var shown []string
	g := &Guard{
		Setup:      etcdflags.OfHost(root),
		KubeClient: func() (*apiserver.KubeClient, error) { return apiserver.OpenKube(root + "/admin.conf") },
		Now:        time.Now,
		ShowDiff:   func(name string, _, _ []byte) { shown = append(shown, name) },
		Warn:       func(advice.Hint) {},
		member:     &membership.Member{Listed: membership.Listed{Name: "m1", PeerURLs: []string{"https://10.0.0.1:2380"}}},
	}
	expect.NoError(t, g.planChanges(t.Context(), nil))

	if want := []string{"kubeadm's configuration in the cluster", manifest}; !slices.Equal(shown, want) {
		t.Errorf("shown: %q, want %q", shown, want)
	}
}

package audit

import (
	"testing"

	"github.com/google/go-cmp/cmp"
)

// A load balancer needs the addresses of all apiservers, also of those that are down.
func TestAPIServers(t *testing.T) {
	const node = "cp-1.example.com"
	c := newCluster(t)
	kubeconfig := c.kubeconfig(t)
	for _, step := range []struct {
		what   string
		change func()
		want   APIServer
	}{
		{"it serves", func() {}, APIServer{node, c.Listener.Addr().String()}},
		{"it is down", func() {
			c.objects["/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes"] = `{"endpoints":null}`
		}, APIServer{node, c.host + ":6443"}},
		{"systemd runs it, and it is down", func() { c.objects["/api/v1/pods"] = `{"items":[]}` }, APIServer{node, ""}},
	} {
		step.change()
		got, err := APIServers(t.Context(), kubeconfig)
		if err != nil {
			t.Errorf("%s: %+v, %v, expected %+v", step.what, got, err, step.want)
		} else if diff := cmp.Diff([]APIServer{step.want}, got); diff != "" {
			t.Errorf("%s: apiservers (-want +got):\n%s", step.what, diff)
		}
	}
}

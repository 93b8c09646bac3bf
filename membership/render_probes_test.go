package membership_test

import (
	"testing"

	"sigs.k8s.io/yaml"

	"github.com/etcdha/etcdha/membership"
)

// kubelet restarts an etcd that does not have the paths of its probes.
func TestProbesMatchTheEtcdVersion(t *testing.T) {
	for version, want := range map[string][3]string{ // liveness, readiness, startup
		"3.5.3":  {"/health?exclude=NOSPACE&serializable=true", "", "/health?serializable=false"},
		"3.5.10": {"/health?exclude=NOSPACE&serializable=true", "", "/health?serializable=false"},
		"3.5.11": {"/livez", "/readyz", "/readyz"},
		"3.7.3":  {"/livez", "/readyz", "/readyz"},
	} {
		n := added(t, "m4")
		n.Version = version
		text, err := n.Render(membership.RenderStaticPod)
		if err != nil {
			t.Fatal(err)
		}
		var p pod
		if err := yaml.UnmarshalStrict([]byte(text), &p); err != nil {
			t.Fatalf("%v\n%s", err, text)
		}
		etcd := p.Spec.Containers[0]
		got := [3]string{etcd.LivenessProbe.HTTPGet.Path, etcd.ReadinessProbe.HTTPGet.Path, etcd.StartupProbe.HTTPGet.Path}
		if got != want {
			t.Errorf("etcd %s: %q, want %q", version, got, want)
		}
	}
}

package kubernetes_test

import (
	"slices"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot/kubernetes"
)

func settings(m metav1.ObjectMeta, data string) *corev1.ConfigMap {
	return &corev1.ConfigMap{ObjectMeta: m, Data: map[string]string{"data": data}}
}

// A batch job deletes some objects and changes others. Only these are printed, each as it was, without what controllers have
// done since.
func TestOnlyWhatIsMissingOrChanged(t *testing.T) {
	s := newStore(t)
	s.put("configmaps/shop/same", settings(meta("same"), "a"))
	s.put("configmaps/shop/deleted", settings(meta("deleted"), "a"))
	s.put("configmaps/shop/changed", settings(meta("changed"), "a"))
	s.put("configmaps/shop/ending", settings(meta("ending"), "a"))
	s.put("configmaps/shop/created-again", settings(meta("created-again"), "a"))
	s.put("services/specs/shop/web", &corev1.Service{
		ObjectMeta: meta("web"),
		Spec:       corev1.ServiceSpec{ClusterIP: "10.96.0.7", SessionAffinity: "None"},
	})
	s.put("deployments/shop/scaled", deployment(meta("scaled")))
	good := s.KV.Rev()

	s.delete("configmaps/shop/deleted")
	owned := meta("changed")
	owned.OwnerReferences = []metav1.OwnerReference{{APIVersion: "v1", Kind: "ConfigMap", Name: "same", UID: "1234"}}
	s.put("configmaps/shop/changed", settings(owned, "b"))
	s.put("configmaps/shop/ending", settings(marked(meta("ending")), "a"))
	again := meta("created-again")
	again.UID = "5678"
	s.put("configmaps/shop/created-again", settings(again, "a"))
	s.put("services/specs/shop/web", &corev1.Service{
		ObjectMeta: meta("web"),
		Spec:       corev1.ServiceSpec{ClusterIP: "10.96.0.7", SessionAffinity: "ClientIP"},
	})
	noted := deployment(meta("scaled"))
	noted.Generation, noted.Status.Replicas, noted.Annotations = 8, 1, map[string]string{"deployment.kubernetes.io/revision": "2"}
	s.put("deployments/shop/scaled", noted)

	for name, test := range map[string]struct {
		missing, changed bool
		want             []string
	}{
		"missing": {true, false, []string{"name: deleted"}},
		"changed": {false, true, []string{"data: a|name: changed|uid: \"1234\"", "clusterIP: 10.96.0.7|sessionAffinity: None"}},
		"both":    {true, true, []string{"name: deleted", "data: a|name: changed", "name: web"}},
	} {
		manifests, result := s.extract("", "shop", kubernetes.ExtractOptions{
			Revision: good,
			Present:  s.db(),
			Missing:  test.missing,
			Changed:  test.changed,
		})
		expect.Equal(t, name+": Ending", result.Ending, 1)
		expect.Equal(t, name+": Same", result.Same, 6-len(test.want))
		if len(manifests) != len(test.want) {
			t.Errorf("%s: got %d manifests, want %d: %q", name, len(manifests), len(test.want), manifests)
			continue
		}
		for i, want := range test.want {
			if slices.ContainsFunc(strings.Split(want, "|"), func(part string) bool { return !strings.Contains(manifests[i], part) }) ||
				strings.Contains(manifests[i], "creationTimestamp") {
				t.Errorf("%s: manifest %d lacks %q:\n%s", name, i, want, manifests[i])
			}
		}
	}
}

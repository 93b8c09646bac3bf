package kubernetes_test

import (
	"errors"
	"fmt"
	"math"
	"strings"
	"testing"
	"time"

	coordinationv1 "k8s.io/api/coordination/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot/kubernetes"
	"github.com/etcdha/etcdha/snapshot/objects"
)

// renew has a node renew its lease.
func (s *store) renew(at time.Time) {
	s.t.Helper()
	renewed := metav1.NewMicroTime(at)
	s.put("leases/kube-node-lease/a", &coordinationv1.Lease{
		ObjectMeta: metav1.ObjectMeta{Name: "a"},
		Spec:       coordinationv1.LeaseSpec{RenewTime: &renewed},
	})
}

// log returns a line for each change: between which seconds, what, and by whom.
func (s *store) log(o kubernetes.LogOptions) string {
	s.t.Helper()
	o.Prefix, o.Decrypter = objects.DefaultPrefix, new(kubernetes.Decrypter)
	lines := ""
	log := kubernetes.NewLog(o, func(changes []kubernetes.Change) error {
		for _, c := range changes {
			lines += fmt.Sprintf("%s-%s %s %s/%s %d %s\n",
				c.From.UTC().Format("05"), c.To.UTC().Format("05"), c.Kind, c.Type, c.Name, c.Objects, c.By)
		}
		return nil
	})
	_, err := log.AddDB(s.t.Context(), s.db(), math.MaxInt64)
	expect.NoError(s.t, errors.Join(err, log.Flush()))
	return lines
}

// A Deployment is changed by hand and by a controller, and then its namespace is deleted. The leases of a node tell when.
func TestLog(t *testing.T) {
	s := newStore(t)
	start := time.Date(2026, 11, 20, 2, 40, 0, 0, time.UTC)
	renew := func(second int) { s.renew(start.Add(time.Duration(second) * time.Second)) }
	written := func(manager, subresource string, second int, generation int64) metav1.ObjectMeta {
		at := metav1.NewTime(start.Add(time.Duration(second) * time.Second))
		m := metav1.ObjectMeta{
			Name:              "web",
			Namespace:         "shop",
			CreationTimestamp: metav1.NewTime(start.Add(2 * time.Second)),
			Generation:        generation,
		}
		m.ManagedFields = []metav1.ManagedFieldsEntry{
			{Manager: "helm", Time: &m.CreationTimestamp},
			{Manager: manager, Subresource: subresource, Time: &at},
		}
		return m
	}
	renew(0)
	s.put("namespaces/shop", &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "shop"}})
	s.put("deployments/shop/web", deployment(written("helm", "", 2, 1)))
	s.put("deployments/shop/web", deployment(written("kube-controller-manager", "status", 3, 1)))
	renew(10)
	edited := s.put("deployments/shop/web", deployment(written("kubectl-edit", "", 15, 2)))
	renew(20)
	s.put("namespaces/shop", &corev1.Namespace{ObjectMeta: marked(metav1.ObjectMeta{Name: "shop"})})
	s.put("deployments/shop/web", deployment(written("kubectl-edit", "", 15, 2))) // a controller has removed a condition
	s.delete("deployments/shop/web")
	s.put("configmaps/shop/late", &corev1.ConfigMap{ObjectMeta: marked(meta("late"))})
	s.delete("configmaps/shop/late")
	s.delete("namespaces/shop")
	renew(30)

	want := "00-10 created namespaces/shop 0 \n02-02 created deployments.apps/web 0 helm\n" +
		"15-15 changed deployments.apps/web 0 kubectl-edit\n20-30 deleted namespaces/shop 2 \n"
	if got := s.log(kubernetes.LogOptions{}); got != want {
		t.Errorf("got\n%swant\n%s", got, want)
	}
	if got := s.log(kubernetes.LogOptions{Since: start.Add(12 * time.Second)}); got != want[strings.Index(want, "15-15"):] {
		t.Errorf("since the second lease:\n%s", got)
	}
	all := s.log(kubernetes.LogOptions{All: true})
	for _, line := range []string{"changed leases.coordination.k8s.io/a", "changed deployments.apps/web 0 kube-controller-manager",
		"deleted deployments.apps/web 0", "deleted configmaps/late 0", "deleted namespaces/shop 0"} {
		if !strings.Contains(all, line) {
			t.Errorf("no line %q in all changes:\n%s", line, all)
		}
	}
	if manifests, _ := s.extract("deploy/web", "shop", kubernetes.ExtractOptions{Revision: edited - 1}); len(manifests) != 1 {
		t.Errorf("before the edit: %q", manifests)
	}

	// The namespace came back. What is deleted in it now is not part of the old deletion.
	s.put("namespaces/shop", &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "shop"}})
	s.put("deployments/shop/web", deployment(written("helm", "", 35, 1)))
	s.delete("deployments/shop/web")
	renew(40)
	got := s.log(kubernetes.LogOptions{Since: start.Add(30 * time.Second)})
	if !strings.Contains(got, "deleted deployments.apps/web 0") || strings.Contains(got, "deleted namespaces") {
		t.Errorf("after the namespace came back:\n%s", got)
	}
}

// Who removes a label leaves nothing in the managed fields, and who scales a Deployment leaves no time. The newest time is then
// that of a controller, which has reported the state earlier.
func TestLogOfEditsWithoutTime(t *testing.T) {
	s := newStore(t)
	start := time.Date(2026, 11, 20, 2, 40, 0, 0, time.UTC)
	at := func(second int) time.Time { return start.Add(time.Duration(second) * time.Second) }
	reported := func(name string, second int, others ...metav1.ManagedFieldsEntry) int64 {
		m, helm, controller := meta(name), metav1.NewTime(at(-7200)), metav1.NewTime(at(second))
		m.ManagedFields = append(others, metav1.ManagedFieldsEntry{Manager: "helm", Time: &helm}, metav1.ManagedFieldsEntry{
			Manager:     "kube-controller-manager",
			Subresource: "status",
			Time:        &controller,
		})
		return s.put("deployments/shop/"+name, deployment(m))
	}
	reported("api", -3600)
	s.Compact(reported("web", -3600))

	s.renew(at(0))
	reported("web", -3600) // kubectl label deployment/web tier-
	reported("api", 5)
	s.renew(at(10))
	reported("web", 15)
	reported("web", 15) // twice in a second
	s.renew(at(20))
	reported("web", 15) // kubectl label deployment/web track-
	s.renew(at(30))
	reported("web", 15, metav1.ManagedFieldsEntry{Manager: "kubectl", Subresource: "scale"})
	s.renew(at(40))
	want := "00-10 changed deployments.apps/web 0 \n20-30 changed deployments.apps/web 0 \n30-40 changed deployments.apps/web 0 kubectl\n"
	if got := s.log(kubernetes.LogOptions{}); got != want {
		t.Errorf("got\n%swant the three edits\n%s", got, want)
	}
}

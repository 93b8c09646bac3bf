package kubernetes_test

import (
	"encoding/json"
	"strings"
	"testing"

	corev1 "k8s.io/api/core/v1"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot/kubernetes"
	"github.com/etcdha/etcdha/snapshot/objects"
)

// Two snapshots differ in one field, a created and a deleted object, and a password that is not shown.
func TestDiff(t *testing.T) {
	s := newStore(t)
	secret := func(password string) *corev1.Secret {
		o := &corev1.Secret{ObjectMeta: meta("password"), Data: map[string][]byte{"password": []byte(password)}}
		o.Annotations = map[string]string{"kubectl.kubernetes.io/last-applied-configuration": password}
		return o
	}
	s.put("deployments/shop/web", deployment(meta("web")))
	s.put("deployments/shop/same", deployment(meta("same")))
	s.put("configmaps/shop/old", &corev1.ConfigMap{ObjectMeta: meta("old")})
	s.put("secrets/shop/password", secret("hunter2"))
	s.put("secrets/shop/sealed", "k8s:enc:aescbc:v1:key1:one")
	before := s.db()

	changed := deployment(meta("web"))
	changed.Spec.Template.Spec.Containers[0].Image = "web:2"
	s.put("deployments/shop/web", changed)
	same := deployment(meta("same"))
	same.Status.Replicas, same.Generation = 0, 9
	s.put("deployments/shop/same", same)
	s.delete("configmaps/shop/old")
	s.put("configmaps/shop/new", &corev1.ConfigMap{ObjectMeta: meta("new")})
	s.put("secrets/shop/password", secret("hunter3"))
	s.put("secrets/shop/sealed", "k8s:enc:aescbc:v1:key1:two")

	got := ""
	options := kubernetes.DiffOptions{Prefix: objects.DefaultPrefix, Decrypter: new(kubernetes.Decrypter)}
	expect.NoError(t, kubernetes.Diff(t.Context(), before, s.db(), options, func(d kubernetes.Difference) error {
		line, err := json.Marshal(d)
		got += string(line) + "\n"
		return err
	}))
	want := `{"change":"created","type":"configmaps","namespace":"shop","name":"new"}
{"change":"changed","type":"deployments.apps","namespace":"shop","name":"web",` +
		`"fields":[{"field":"spec.template.spec.containers[0].image","before":"web:1","after":"web:2"}]}
{"change":"deleted","type":"configmaps","namespace":"shop","name":"old"}
{"change":"changed","type":"secrets","namespace":"shop","name":"password",` +
		`"fields":[{"field":"data.password"},{"field":"metadata.annotations.kubectl.kubernetes.io/last-applied-configuration"}]}
{"change":"changed","type":"secrets","namespace":"shop","name":"sealed","unread":"encrypted with key \"key1\" (provider aescbc)"}
`
	if got != want || strings.Contains(got, "hunter") {
		t.Errorf("got\n%swant\n%s", got, want)
	}
}

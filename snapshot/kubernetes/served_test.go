package kubernetes_test

import (
	"strings"
	"testing"

	admissionv1beta1 "k8s.io/api/admissionregistration/v1beta1"
	corev1 "k8s.io/api/core/v1"
	networkingv1 "k8s.io/api/networking/v1"
	networkingv1beta1 "k8s.io/api/networking/v1beta1"
	"k8s.io/apimachinery/pkg/util/intstr"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot/kubernetes"
	"github.com/etcdha/etcdha/snapshot/objects"
)

// An object that nobody has written since an upgrade is stored in a version that no server takes any more. It comes back in the
// one that is served, and what has no such version does not stop the others. That a kube-apiserver takes every type is tested in
// e2e/controlplane.
func TestServedVersions(t *testing.T) {
	s := newStore(t)
	resource := &corev1.TypedLocalObjectReference{Kind: "Bucket", Name: "pages"}
	s.put("ingress/shop/web", &networkingv1beta1.Ingress{
		ObjectMeta: meta("web"),
		Spec: networkingv1beta1.IngressSpec{
			Backend: &networkingv1beta1.IngressBackend{Resource: resource},
			Rules: []networkingv1beta1.IngressRule{{IngressRuleValue: networkingv1beta1.IngressRuleValue{
				HTTP: &networkingv1beta1.HTTPIngressRuleValue{
					Paths: []networkingv1beta1.HTTPIngressPath{
						{Path: "/", Backend: networkingv1beta1.IngressBackend{ServiceName: "web", ServicePort: intstr.FromString("http")}},
					},
				},
			}}},
		},
	})
	s.put("podsecuritypolicy/privileged", "k8s\x00\n#\n\x0epolicy/v1beta1\x12\x11PodSecurityPolicy")

	manifests, result := s.extract("", "", kubernetes.ExtractOptions{})

	const want = `apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: web
  namespace: shop
spec:
  defaultBackend:
    resource:
      apiGroup: null
      kind: Bucket
      name: pages
  rules:
  - http:
      paths:
      - backend:
          service:
            name: web
            port:
              name: http
        path: /
        pathType: ImplementationSpecific
`
	expect.Equal(t, "manifests", manifests, []string{want})
	expect.Equal(t, "Removed", result.Removed, 1)
	expect.Equal(t, "Unread", result.Unread, 0)
}

// The beta version of a new type is served until the stable one is. The APIServices tell how new the server is.
func TestVersionOfANewType(t *testing.T) {
	s := newStore(t)
	s.put("validatingadmissionpolicybindings/shop", &admissionv1beta1.ValidatingAdmissionPolicyBinding{ObjectMeta: meta("shop")})
	for _, server := range []struct{ serves, want string }{
		// Kubernetes 1.28
		{"v1.admissionregistration.k8s.io v1beta1.admissionregistration.k8s.io v1beta3.flowcontrol.apiserver.k8s.io", "v1beta1"},
		{"v1.resource.k8s.io", "v1"}, // 1.34, which still serves the beta version of other types of this group
	} {
		for name := range strings.FieldsSeq(server.serves) {
			s.put("apiregistration.k8s.io/apiservices/"+name, `{}`)
		}
		manifests, result := s.extract("validatingadmissionpolicybindings", "", kubernetes.ExtractOptions{})
		if len(manifests) != 1 || !strings.HasPrefix(manifests[0], "apiVersion: admissionregistration.k8s.io/"+server.want+"\n") {
			t.Errorf("a server of %s: %+v, %q", server.serves, result, manifests)
		}
	}
}

// The definition of a custom resource says which versions are served, and whether another one differs only in its name. The
// running cluster can have another definition than the snapshot.
func TestServedCustomResources(t *testing.T) {
	define := func(conversion, versions string) string {
		return `{"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition","metadata":{"name":"orders.example.com"},"spec":{
  "group":"example.com","scope":"Namespaced","names":{"kind":"Order","plural":"orders"},"conversion":{"strategy":"` +
			conversion + `"},"versions":[` + versions + `]}}`
	}
	const (
		both  = `{"name":"v1beta1","served":true},{"name":"v1","served":true,"storage":true}`
		later = `{"name":"v1beta1","served":false},{"name":"v1beta2","served":true},{"name":"v1","served":true,"storage":true}`
	)
	const key = "apiextensions.k8s.io/customresourcedefinitions/orders.example.com"
	for _, test := range []struct{ before, now, want string }{
		{define("None", both), "", "example.com/v1beta1"},
		{define("None", later), "", "example.com/v1"},
		{define("None", both), define("None", later), "example.com/v1"},
		{define("Webhook", both), "", "example.com/v1beta1"},
		{define("Webhook", later), "", ""},
	} {
		s := newStore(t)
		s.put(key, test.before)
		s.put("example.com/orders/shop/first",
			`{"apiVersion":"example.com/v1beta1","kind":"Order","metadata":{"name":"first","namespace":"shop"}}`)
		o := kubernetes.ExtractOptions{}
		if test.now != "" {
			now := newStore(t)
			now.put(key, test.now)
			o.Missing, o.Present = true, now.db()
		}
		manifests, result := s.extract("orders.example.com", "", o)
		if test.want == "" {
			expect.Equal(t, test.before+": manifests", manifests, nil)
			if result.Unread != 1 {
				t.Fatalf("%s: got %d unread objects, want 1: %+v", test.before, result.Unread, result)
			}
			expect.Contains(t, result.Errors[0], "only the CRD's conversion webhook can convert it to v1beta2 or v1")
			continue
		}
		if len(manifests) != 1 || !strings.HasPrefix(manifests[0], "apiVersion: "+test.want+"\n") {
			t.Errorf("%s, and now %s: %+v, %q", test.before, test.now, result, manifests)
		}
	}
}

// What the cluster still has need not be converted to find out what is missing.
func TestOnlyMissingObjectsAreConverted(t *testing.T) {
	s := newStore(t)
	s.put("apiextensions.k8s.io/customresourcedefinitions/orders.example.com",
		`{"apiVersion":"apiextensions.k8s.io/v1","kind":"CustomResourceDefinition",
  "metadata":{"name":"orders.example.com"},`+
			`"spec":{"conversion":{"strategy":"Webhook"},"versions":[{"name":"v1","served":true,"storage":true}]}}`)
	s.put("example.com/orders/shop/first",
		`{"apiVersion":"example.com/v1beta1","kind":"Order","metadata":{"name":"first","namespace":"shop"}}`)
	revision := s.KV.Rev()
	s.put("example.com/orders/shop/first", `{"apiVersion":"example.com/v1","kind":"Order","metadata":{"name":"first","namespace":"shop"}}`)
	o := kubernetes.ExtractOptions{Revision: revision, Present: s.db(), Missing: true}
	manifests, result := s.extract("orders.example.com", "", o)
	expect.Equal(t, "manifests", manifests, nil)
	expect.Equal(t, "Same", result.Same, 1)
	expect.Equal(t, "Unread", result.Unread, 0)
	o.Missing, o.Changed = false, true
	if manifests, result := s.extract("orders.example.com", "", o); len(manifests) > 0 || result.Unread != 1 {
		t.Errorf("to compare contents: %+v: %q", result, manifests)
	}
}

// An object that was written again after an upgrade is stored in another version. Nobody has changed it.
func TestDiffIgnoresAChangeOfAPIVersion(t *testing.T) {
	before, after := newStore(t), newStore(t)
	before.put("ingress/shop/web", &networkingv1beta1.Ingress{ObjectMeta: meta("web"), Spec: networkingv1beta1.IngressSpec{
		Backend: &networkingv1beta1.IngressBackend{ServiceName: "web", ServicePort: intstr.FromInt32(80)},
	}})
	after.put("ingress/shop/web", &networkingv1.Ingress{
		ObjectMeta: meta("web"),
		Spec: networkingv1.IngressSpec{
			DefaultBackend: &networkingv1.IngressBackend{
				Service: &networkingv1.IngressServiceBackend{Name: "web", Port: networkingv1.ServiceBackendPort{Number: 80}},
			},
		},
	})
	o := kubernetes.DiffOptions{Prefix: objects.DefaultPrefix, Decrypter: new(kubernetes.Decrypter)}
	expect.NoError(t, kubernetes.Diff(t.Context(), before.db(), after.db(), o, func(d kubernetes.Difference) error {
		t.Errorf("%+v", d)
		return nil
	}))
}

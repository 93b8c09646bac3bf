package objects_test

import (
	"os"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/snapshot/objects"
)

// The keys are those that kube-apiserver 1.37 wrote for an object of each type. Each line has the object behind its key.
func TestKeysOfKubernetes(t *testing.T) {
	content, err := os.ReadFile("testdata/keys.txt")
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(content)) {
		key, want, _ := strings.Cut(strings.TrimSpace(line), " ")
		id, ok := objects.ParseKey(objects.DefaultPrefix, []byte(key))
		got := "-"
		if ok {
			got = strings.TrimSpace(id.String() + " " + id.Namespace)
		}
		if got != strings.TrimSpace(want) {
			t.Errorf("%s is %q, want %q", key, got, want)
		}
	}
}

func TestOtherKeys(t *testing.T) {
	for _, key := range []string{
		"", "/", "/registry", "/registry/", "/registry/pods", "/registry/pods/", "/registry/pods/a/", "/registry/pods/a/b/c", "/registry//a",
		"/registry/example.com", "/registry/example.com/", "/registry/example.com/foos", "/registry/a.b/c.d", "/registry/a.b/c.d/e",
		"/registryx/pods/a/b", "registry/pods/a/b", "compact_rev_key", "/calico/pods/a/b",
		"\xff\x00", "/registry/services", "/registry/services/specs",
	} {
		if id, ok := objects.ParseKey("/registry", []byte(key)); ok {
			t.Errorf("%q is taken for %+v", key, id)
		}
	}
}

func TestPrefix(t *testing.T) {
	want := objects.ID{Type: objects.Type{Resource: "pods"}, Namespace: "shop", Name: "web"}
	for prefix, key := range map[string]string{
		"/registry": "/registry/pods/shop/web",
		"registry/": "/registry/pods/shop/web",
		"/":         "/pods/shop/web",
		"/k8s/prod": "/k8s/prod/pods/shop/web",
	} {
		if id, ok := objects.ParseKey(prefix, []byte(key)); !ok || id != want {
			t.Errorf("prefix %s: %s is %+v, %v", prefix, key, id, ok)
		}
	}
}

func TestSelector(t *testing.T) {
	ids := map[string]objects.ID{}
	for _, key := range []string{
		"namespaces/shop", "namespaces/other", "deployments/shop/web", "deployments/other/web", "services/specs/shop/web", "ingress/shop/web",
		"networkpolicies/shop/web", "minions/web", "serving.knative.dev/services/shop/web",
		"cert-manager.io/certificates/shop/web", "example.com/policies/shop/web",
	} {
		ids[key], _ = objects.ParseKey("/registry", []byte("/registry/"+key))
	}

	for _, c := range []struct{ argument, namespace, want string }{
		{"", "shop", "namespaces/shop deployments/shop/web services/specs/shop/web ingress/shop/web networkpolicies/shop/web " +
			"serving.knative.dev/services/shop/web cert-manager.io/certificates/shop/web example.com/policies/shop/web"},
		{"deploy", "", "deployments/shop/web deployments/other/web"},
		{"Deployment/web", "shop", "deployments/shop/web"},
		{"deployments.apps", "shop", "deployments/shop/web"},
		{"deployments.extensions", "", ""},
		{"ns/shop", "", "namespaces/shop"},
		{"svc", "", "services/specs/shop/web"},
		{"services.serving.knative.dev", "", "serving.knative.dev/services/shop/web"},
		{"ingress/web", "", "ingress/shop/web"},
		{"node/web", "", "minions/web"},
		{"certificate", "", "cert-manager.io/certificates/shop/web"},
		{"policy", "", "example.com/policies/shop/web"},
		{"netpol/api", "", ""},
	} {
		s, err := objects.NewSelector(c.argument, c.namespace)
		if err != nil {
			t.Fatal(err)
		}
		for key, id := range ids {
			if want := strings.Contains(" "+c.want+" ", " "+key+" "); s.Selects(id) != want {
				t.Errorf("%q -n %q selects %s: %v", c.argument, c.namespace, key, !want)
			}
		}
	}

	for _, wrong := range []string{"/", "/web", "deploy/", "deploy/web/x"} {
		if _, err := objects.NewSelector(wrong, ""); err == nil {
			t.Errorf("%q is accepted", wrong)
		}
	}

	var all objects.Selector
	for key, id := range ids {
		if !all.Selects(id) {
			t.Errorf("the zero value does not select %s", key)
		}
	}
}

package kubernetes_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot/kubernetes"
	"github.com/etcdha/etcdha/snapshot/objects"
)

// One large Secret, a ConfigMap that is written all the time, and the key of another program use the space of a db.
func TestInspect(t *testing.T) {
	s := newStore(t)
	const large, small = 100_000, 1000
	s.put("secrets/shop/certificate", "k8s:enc:kms:v2:vault:"+strings.Repeat("x", large))
	for range 50 {
		s.put("configmaps/shop/counter", strings.Repeat("x", small))
	}
	for i := range 20 {
		s.put(fmt.Sprintf("configmaps/other/%d", i), "x")
	}
	s.put("", "not Kubernetes")
	db := s.db()
	report, err := db.Inspect(t.Context())
	expect.NoError(t, err)
	usage, err := kubernetes.Inspect(t.Context(), db, report, objects.DefaultPrefix)
	expect.NoError(t, err)

	if first := usage.Types[0]; first.Type != "secrets" || first.Namespace != "shop" || first.Objects != 1 || first.Bytes < large || first.Bytes > large+100 {
		t.Errorf("the largest share is %+v", first)
	}
	if len(usage.Types) != 4 || usage.Types[2].Objects != 20 || usage.Types[3].Type != "" {
		t.Errorf("shares: %+v", usage.Types)
	}
	if len(usage.Largest) != 10 || usage.Largest[0].Key != "/registry/secrets/shop/certificate" || usage.Largest[1].Key != "/registry/configmaps/shop/counter" {
		t.Errorf("largest: %+v", usage.Largest)
	}
	if first := usage.Changing[0]; first.Key != "/registry/configmaps/shop/counter" || first.Changes != 50 {
		t.Errorf("most often changed: %+v", usage.Changing)
	}
	if usage.History < 49*small || usage.History > 49*(small+100) || usage.Live < large+small || usage.Size != report.TotalSize {
		t.Errorf("%+v", usage)
	}
}

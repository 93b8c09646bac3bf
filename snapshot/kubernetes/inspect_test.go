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

	if len(usage.Types) != 4 {
		t.Fatalf("got %d shares, want 4: %+v", len(usage.Types), usage.Types)
	}
	largest := usage.Types[0]
	expect.Equal(t, "type of the largest share", largest.Type, "secrets")
	expect.Equal(t, "namespace of the largest share", largest.Namespace, "shop")
	expect.Equal(t, "objects in the largest share", largest.Objects, 1)
	if largest.Bytes < large || largest.Bytes > large+100 {
		t.Errorf("the largest share has %d bytes, want %d to %d", largest.Bytes, large, large+100)
	}
	expect.Equal(t, "objects in the third share", usage.Types[2].Objects, 20)
	expect.Equal(t, "type of the last share", usage.Types[3].Type, "")
	if len(usage.Largest) != 10 {
		t.Fatalf("got %d largest objects, want 10: %+v", len(usage.Largest), usage.Largest)
	}
	expect.Equal(t, "largest object", usage.Largest[0].Key, "/registry/secrets/shop/certificate")
	expect.Equal(t, "second largest object", usage.Largest[1].Key, "/registry/configmaps/shop/counter")
	if first := usage.Changing[0]; first.Key != "/registry/configmaps/shop/counter" || first.Changes != 50 {
		t.Errorf("most often changed: %+v", usage.Changing)
	}
	if usage.History < 49*small || usage.History > 49*(small+100) {
		t.Errorf("got %d bytes of history, want %d to %d", usage.History, 49*small, 49*(small+100))
	}
	if usage.Live < large+small {
		t.Errorf("got %d live bytes, want at least %d", usage.Live, large+small)
	}
	expect.Equal(t, "size", usage.Size, report.TotalSize)
}

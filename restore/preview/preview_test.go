package preview_test

import (
	"bytes"
	"encoding/json"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	admissionv1 "k8s.io/api/admissionregistration/v1"
	corev1 "k8s.io/api/core/v1"
	discoveryv1 "k8s.io/api/discovery/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/types"

	"github.com/etcdha/etcdha/internal/testing/dbtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/restore/preview"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/snapshot/objects"
)

// stored is what kube-apiserver keeps in etcd, by key below its prefix.
type stored map[string][]byte

// db returns the db of a member of etcd with these objects.
func (s stored) db(t *testing.T) *dbfile.File {
	t.Helper()
	m := dbtest.New(t)
	for key, value := range s {
		m.Put("/registry/"+key, string(value))
	}
	snapshot := m.Snapshot()
	db, err := dbfile.Open(bytes.NewReader(snapshot), int64(len(snapshot)))
	if err != nil {
		t.Fatal(err)
	}
	return db
}

// inProtobuf encodes an object as kube-apiserver does.
func inProtobuf(t *testing.T, object interface{ Marshal() ([]byte, error) }) []byte {
	t.Helper()
	raw, err := object.Marshal()
	if err != nil {
		t.Fatal(err)
	}
	encoded, err := (&runtime.Unknown{Raw: raw}).Marshal()
	if err != nil {
		t.Fatal(err)
	}
	return append([]byte("k8s\x00"), encoded...)
}

func inJSON(t *testing.T, object string) []byte {
	t.Helper()
	if !json.Valid([]byte(object)) {
		t.Fatalf("not JSON: %s", object)
	}
	return []byte(object)
}

// webhook returns a configuration whose Service is in the namespace of the same name.
func webhook(t *testing.T, name string, policy admissionv1.FailurePolicyType) []byte {
	return inProtobuf(t, &admissionv1.ValidatingWebhookConfiguration{
		Webhooks: []admissionv1.ValidatingWebhook{{
			ClientConfig:  admissionv1.WebhookClientConfig{Service: &admissionv1.ServiceReference{Namespace: name, Name: "hook"}},
			FailurePolicy: &policy,
			Rules: []admissionv1.RuleWithOperations{
				{Rule: admissionv1.Rule{APIGroups: []string{"apps"}, Resources: []string{"deployments"}}},
			},
		}},
	})
}

// behind returns the EndpointSlice of the Service hook.
func behind(t *testing.T, pod string) []byte {
	return inProtobuf(t, &discoveryv1.EndpointSlice{
		ObjectMeta: metav1.ObjectMeta{Labels: map[string]string{discoveryv1.LabelServiceName: "hook"}},
		Endpoints:  []discoveryv1.Endpoint{{TargetRef: &corev1.ObjectReference{Kind: "Pod", Name: pod}}},
	})
}

func volume(t *testing.T, name, handle, claim string, mode corev1.PersistentVolumeAccessMode) []byte {
	return inProtobuf(t, &corev1.PersistentVolume{
		ObjectMeta: metav1.ObjectMeta{Name: name},
		Spec: corev1.PersistentVolumeSpec{
			AccessModes:            []corev1.PersistentVolumeAccessMode{mode},
			ClaimRef:               &corev1.ObjectReference{Namespace: "shop", Name: claim, UID: types.UID("of " + claim)},
			PersistentVolumeSource: corev1.PersistentVolumeSource{CSI: &corev1.CSIPersistentVolumeSource{Driver: "ebs", VolumeHandle: handle}},
		},
	})
}

// A cluster went on after its backup: a node was replaced, a namespace was added, and a volume has a new claim.
func TestPreview(t *testing.T) {
	encrypted := []byte("k8s:enc:aescbc:v1:key:secret")
	before := stored{
		"minions/w1": encrypted, "minions/w2": encrypted, "namespaces/shop": encrypted, "secrets/shop/token": encrypted,
		"pods/policy/hook-1": encrypted, "pods/certs/hook-1": encrypted, "ranges/serviceips": nil,
		"validatingwebhookconfigurations/policy":  webhook(t, "policy", admissionv1.Fail),
		"validatingwebhookconfigurations/certs":   webhook(t, "certs", admissionv1.Fail),
		"validatingwebhookconfigurations/lenient": webhook(t, "lenient", admissionv1.Ignore),
		"endpointslices/policy/hook-a":            behind(t, "hook-1"),
		"endpointslices/certs/hook-a":             behind(t, "hook-1"),
		"apiextensions.k8s.io/customresourcedefinitions/rings.example.com": inJSON(t,
			`{"apiVersion":"apiextensions.k8s.io/v1beta1","spec":{"conversion":{"strategy":"Webhook",`+
				`"webhookClientConfig":{"service":{"namespace":"rings","name":"convert"}}}}}`),
		"apiregistration.k8s.io/apiservices/v1beta1.metrics.k8s.io": inJSON(t,
			`{"spec":{"group":"metrics.k8s.io","version":"v1beta1","service":{"namespace":"kube-system","name":"metrics"}}}`),
		"apiregistration.k8s.io/apiservices/v1.apps": inJSON(t, `{"spec":{"group":"apps","version":"v1"}}`),
		"persistentvolumes/pv-1":                     volume(t, "pv-1", "vol-1", "data", corev1.ReadWriteOnce),
		"persistentvolumes/pv-2":                     volume(t, "pv-2", "vol-2", "same", corev1.ReadWriteOnce),
		"persistentvolumes/pv-3":                     volume(t, "pv-3", "vol-3", "shared", corev1.ReadWriteMany),
	}
	now := stored{
		"minions/w1": encrypted, "minions/w3": encrypted, "namespaces/shop": encrypted, "namespaces/blog": encrypted,
		"deployments/blog/web": encrypted, "deployments/blog/db": encrypted, "deployments/shop/new": encrypted,
		"pods/policy/hook-1":     encrypted,
		"persistentvolumes/pv-9": volume(t, "pv-9", "vol-1", "data-new", corev1.ReadWriteOnce),
		"persistentvolumes/pv-2": volume(t, "pv-2", "vol-2", "same", corev1.ReadWriteOnce),
		"persistentvolumes/pv-3": volume(t, "pv-3", "vol-3", "other", corev1.ReadWriteMany),
	}
	p, err := preview.New(t.Context(), objects.DefaultPrefix, before.db(t), now.db(t))
	if err != nil {
		t.Fatal(err)
	}
	core := func(resource, namespace string) objects.ID {
		return objects.ID{Type: objects.Type{Resource: resource}, Namespace: namespace}
	}
	deployments := objects.Type{Group: "apps", Resource: "deployments"}
	gone := map[objects.ID]int{
		core("nodes", ""):                      1,
		core("namespaces", ""):                 1,
		core("persistentvolumes", ""):          1,
		{Type: deployments, Namespace: "blog"}: 2,
		{Type: deployments, Namespace: "shop"}: 1,
	}
	if diff := cmp.Diff(gone, p.Gone); diff != "" {
		t.Errorf("gone (-want +got):\n%s", diff)
	}
	if diff := cmp.Diff(map[objects.ID]int{core("persistentvolumes", ""): 1}, p.Changed); diff != "" {
		t.Errorf("changed (-want +got):\n%s", diff)
	}
	if p.Missing[core("nodes", "")] != 1 || p.Missing[core("namespaces", "")] != 0 {
		t.Errorf("missing: %v", p.Missing)
	}
	expect.Equal(t, "nodes that come back", p.Back[core("nodes", "")], 2)
	expect.Equal(t, "secrets that come back", p.Back[core("secrets", "shop")], 1)
	expect.Equal(t, "volumes that come back", p.Back[core("persistentvolumes", "")], 3)
	if diff := cmp.Diff([]string{"w2"}, p.Nodes); diff != "" {
		t.Errorf("nodes (-want +got):\n%s", diff)
	}
	wantVolumes := []preview.Volume{{Name: "pv-1", Claim: "shop/data", Now: "shop/data-new"}}
	expect.Equal(t, "volumes", p.Volumes, wantVolumes, cmpopts.IgnoreUnexported(preview.Volume{}))
	wantBlockers(t, p, `
		apiservices.apiregistration.k8s.io/v1beta1.metrics.k8s.io kube-system/metrics `+
		`everything in the API metrics.k8s.io/v1beta1, and the deletion of namespaces
		customresourcedefinitions.apiextensions.k8s.io/rings.example.com rings/convert reading and changing rings.example.com
		validatingwebhookconfigurations.admissionregistration.k8s.io/certs certs/hook changes of deployments.apps`)

	// Without a present cluster, no Pod is known to run.
	if p, err = preview.New(t.Context(), objects.DefaultPrefix, before.db(t), nil); err != nil {
		t.Fatal(err)
	}
	if p.Gone != nil {
		t.Errorf("without a present cluster, %v are gone, want nil", p.Gone)
	}
	if p.Nodes != nil || p.Volumes != nil {
		t.Errorf("without a present cluster, got the nodes %v and the volumes %v, want nil", p.Nodes, p.Volumes)
	}
	expect.Equal(t, "blockers without a present cluster", len(p.Blockers), 4)

	// What is left out does not come back, blocks nothing, and will be gone.
	leftOut := [][]byte{[]byte("/registry/validatingwebhookconfigurations/certs"), []byte("/registry/namespaces/shop")}
	if p, err = preview.New(t.Context(), objects.DefaultPrefix, before.db(t), now.db(t), leftOut...); err != nil {
		t.Fatal(err)
	}
	expect.Equal(t, "namespaces that come back", p.Back[core("namespaces", "")], 0)
	expect.Equal(t, "namespaces that are gone", p.Gone[core("namespaces", "")], 2)
	expect.Equal(t, "blockers with objects left out", len(p.Blockers), 2)
}

func wantBlockers(t *testing.T, p *preview.Preview, want string) {
	t.Helper()
	var got []string
	for _, b := range p.Blockers {
		got = append(got, b.ID.String()+" "+b.Service+" "+b.Blocks)
	}
	var lines []string
	for line := range strings.Lines(strings.TrimSpace(want)) {
		lines = append(lines, strings.TrimSpace(line))
	}
	if diff := cmp.Diff(lines, got); diff != "" {
		t.Errorf("blockers (-want +got):\n%s", diff)
	}
}

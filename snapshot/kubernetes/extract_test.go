package kubernetes_test

import (
	"bytes"
	"crypto/aes"
	"crypto/cipher"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	"golang.org/x/crypto/nacl/secretbox"
	appsv1 "k8s.io/api/apps/v1"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/runtime"
	"k8s.io/apimachinery/pkg/runtime/serializer/protobuf"
	"k8s.io/client-go/kubernetes/scheme"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/dbtest"
	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/snapshot/dbfile"
	"github.com/etcdha/etcdha/snapshot/kubernetes"
	"github.com/etcdha/etcdha/snapshot/objects"
)

// store is the storage of a member, written as kube-apiserver does.
type store struct {
	*dbtest.DB
	t *testing.T
}

func newStore(t *testing.T) *store { return &store{dbtest.New(t), t} }

// put stores an object as protobuf, or a string as it is.
func (s *store) put(key string, object any) int64 {
	s.t.Helper()
	value, ok := object.(string)
	if !ok {
		var b bytes.Buffer
		o := object.(runtime.Object)
		kinds, _, err := scheme.Scheme.ObjectKinds(o)
		expect.NoError(s.t, err)
		o.GetObjectKind().SetGroupVersionKind(kinds[0])
		expect.NoError(s.t, protobuf.NewSerializer(scheme.Scheme, scheme.Scheme).Encode(o, &b))
		value = b.String()
	}
	return s.Put("/registry/"+key, value)
}

func (s *store) delete(key string) int64 { return s.Delete("/registry/" + key) }

// db returns a snapshot.
func (s *store) db() *dbfile.File {
	s.t.Helper()
	snapshot := s.Snapshot()
	db, err := dbfile.Open(bytes.NewReader(snapshot), int64(len(snapshot)))
	expect.NoError(s.t, err)
	return db
}

// extract returns the manifests, without the lines that begin them.
func (s *store) extract(argument, namespace string, o kubernetes.ExtractOptions) ([]string, *kubernetes.Extracted) {
	s.t.Helper()
	db := s.db()
	selector, err := objects.NewSelector(argument, namespace)
	expect.NoError(s.t, err)
	o.Prefix, o.Selector = objects.DefaultPrefix, selector
	if o.Revision == 0 {
		o.Revision = s.KV.Rev()
	}
	if o.Decrypter == nil {
		o.Decrypter = new(kubernetes.Decrypter)
	}

	var manifests []string
	result, err := kubernetes.Extract(s.t.Context(), db, o, func(m []byte) error {
		manifests = append(manifests, string(m))
		return nil
	})
	expect.NoError(s.t, err)
	return manifests, result
}

func meta(name string) metav1.ObjectMeta {
	return metav1.ObjectMeta{Name: name, Namespace: "shop", UID: "1234", CreationTimestamp: metav1.Now(), Generation: 7}
}

func marked(m metav1.ObjectMeta) metav1.ObjectMeta {
	now := metav1.Now()
	m.DeletionTimestamp = &now
	return m
}

func deployment(m metav1.ObjectMeta) *appsv1.Deployment {
	labels := map[string]string{"app": "web"}
	return &appsv1.Deployment{
		ObjectMeta: m,
		Status:     appsv1.DeploymentStatus{Replicas: 3},
		Spec: appsv1.DeploymentSpec{
			Selector: &metav1.LabelSelector{MatchLabels: labels},
			Template: corev1.PodTemplateSpec{
				ObjectMeta: metav1.ObjectMeta{Labels: labels},
				Spec:       corev1.PodSpec{Containers: []corev1.Container{{Name: "web", Image: "web:1"}}},
			},
		},
	}
}

const definition = `{"apiVersion":"apiextensions.k8s.io/v1beta1","kind":"CustomResourceDefinition",` +
	`"metadata":{"name":"orders.example.com"},"spec":{
  "group":"example.com","version":"v1","scope":"Namespaced","names":{"kind":"Order","plural":"orders"},"preserveUnknownFields":false,
  "validation":{"openAPIV3Schema":{"type":"object"}},"versions":[{"name":"v1","served":true,"storage":true}]}}`

// A namespace is deleted, and found again as it was before, in the order in which it can be applied.
func TestDeletedNamespace(t *testing.T) {
	s := newStore(t)
	s.put("example.com/orders/shop/first",
		`{"apiVersion":"example.com/v1","kind":"Order","metadata":{"name":"first",`+
			`"namespace":"shop","uid":"1"},"spec":{"total":9007199254740993}}`)
	s.put("deployments/shop/web", deployment(meta("web")))
	pod := &corev1.Pod{ObjectMeta: meta("web-1")}
	pod.OwnerReferences = []metav1.OwnerReference{
		*metav1.NewControllerRef(&appsv1.ReplicaSet{ObjectMeta: meta("web-1")}, appsv1.SchemeGroupVersion.WithKind("ReplicaSet")),
	}
	s.put("pods/shop/web-1", pod)
	s.put("serviceaccounts/shop/web", &corev1.ServiceAccount{ObjectMeta: meta("web")})
	s.put("apiextensions.k8s.io/customresourcedefinitions/orders.example.com", definition)
	s.put("namespaces/shop", &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "shop"}})
	s.put("configmaps/other/settings", &corev1.ConfigMap{ObjectMeta: metav1.ObjectMeta{Name: "settings", Namespace: "other"}})
	last := s.KV.Rev()

	began := s.put("namespaces/shop", &corev1.Namespace{ObjectMeta: marked(metav1.ObjectMeta{Name: "shop"})})
	s.put("deployments/shop/web", deployment(marked(meta("web"))))
	terminating, _ := s.extract("", "shop", kubernetes.ExtractOptions{})
	for _, key := range []string{
		"deployments/shop/web", "pods/shop/web-1", "serviceaccounts/shop/web", "example.com/orders/shop/first", "namespaces/shop",
	} {
		s.delete(key)
	}
	if manifests, result := s.extract("", "shop", kubernetes.ExtractOptions{}); len(manifests) > 0 || result.Deletion != began {
		t.Errorf("after the deletion, which began at %d: %+v, %q", began, result, manifests)
	}
	manifests, result := s.extract("", "shop", kubernetes.ExtractOptions{Revision: began - 1})
	want := []string{
		"apiVersion: v1\nkind: Namespace\nmetadata:\n  name: shop\n",
		"apiVersion: v1\nkind: ServiceAccount\nmetadata:\n  name: web\n  namespace: shop\n",
		"apiVersion: example.com/v1\nkind: Order\nmetadata:\n  name: first\n  namespace: shop\nspec:\n  total: 9007199254740993\n",
		"apiVersion: apps/v1\nkind: Deployment\nmetadata:\n  name: web\n  namespace: shop\n",
	}
	if len(manifests) != len(want) {
		t.Fatalf("got %d manifests, want %d: %q", len(manifests), len(want), manifests)
	}
	if result.Omitted != 1 {
		t.Fatalf("got %d omitted objects, want 1", result.Omitted)
	}
	if last != began-1 {
		t.Fatalf("the last revision before the deletion is %d, want %d", last, began-1)
	}
	for i := range want {
		if !strings.HasPrefix(manifests[i], want[i]) {
			t.Errorf("manifest %d is\n%s\nwant the prefix\n%s", i, manifests[i], want[i])
		}
		expect.Omits(t, manifests[i], "status", "null")
	}
	if diff := cmp.Diff(manifests, terminating, cmpopts.EquateEmpty()); diff != "" {
		t.Errorf("objects while the namespace ends (-want +got):\n%s", diff)
	}
	if manifests, _ := s.extract("pod/web-1", "shop", kubernetes.ExtractOptions{Revision: last, MadeAnew: true}); len(manifests) != 1 {
		t.Errorf("a named pod: %q", manifests)
	}
	if manifests, _ := s.extract("pod/web-1", "shop", kubernetes.ExtractOptions{Revision: last, Raw: true}); len(manifests) != 1 ||
		!strings.Contains(manifests[0], "uid: \"1234\"") {
		t.Errorf("a raw pod: %q", manifests)
	}
	definitions, result := s.extract("", "", kubernetes.ExtractOptions{Revision: last})
	expect.Equal(t, "Twice", result.Twice, true)
	expect.Contains(t, definitions[1], "apiVersion: apiextensions.k8s.io/v1\n", "      openAPIV3Schema:")
}

// A claim is applied before the StatefulSet that would make an empty one, whatever was changed last. An object of a namespace
// that is gone is missed.
func TestClaimsAreExtractedBeforeStatefulSets(t *testing.T) {
	s := newStore(t)
	s.put("namespaces/shop", &corev1.Namespace{ObjectMeta: metav1.ObjectMeta{Name: "shop"}})
	s.put("statefulsets/shop/db", &appsv1.StatefulSet{ObjectMeta: meta("db")})
	s.put("persistentvolumeclaims/shop/data-db-0", &corev1.PersistentVolumeClaim{ObjectMeta: meta("data-db-0")})
	manifests, result := s.extract("", "shop", kubernetes.ExtractOptions{})
	if len(manifests) != 3 {
		t.Fatalf("got %d manifests, want 3: %q", len(manifests), manifests)
	}
	expect.Contains(t, manifests[1], "kind: PersistentVolumeClaim\n")
	expect.Equal(t, "Cascade", result.Cascade, 0)
	began := s.put("namespaces/shop", &corev1.Namespace{ObjectMeta: marked(metav1.ObjectMeta{Name: "shop"})})
	s.delete("persistentvolumeclaims/shop/data-db-0")
	if manifests, result := s.extract("", "shop", kubernetes.ExtractOptions{}); len(manifests) != 2 || result.Cascade != began {
		t.Errorf("a deletion that hangs since %d: %+v, %q", began, result, manifests)
	}
}

// Addresses and ports that another Service may have by now are left to the server.
func TestAddresses(t *testing.T) {
	s := newStore(t)
	spec := corev1.ServiceSpec{
		ClusterIP:  "10.96.0.7",
		ClusterIPs: []string{"10.96.0.7"},
		Ports:      []corev1.ServicePort{{Port: 80, NodePort: 30080}},
	}
	s.put("services/specs/shop/web", &corev1.Service{ObjectMeta: meta("web"), Spec: spec})
	s.put("services/specs/shop/db", &corev1.Service{
		ObjectMeta: meta("db"),
		Spec:       corev1.ServiceSpec{ClusterIP: "None", ClusterIPs: []string{"None"}},
	})
	for _, keep := range []bool{false, true} {
		manifests, _ := s.extract("svc", "shop", kubernetes.ExtractOptions{KeepAddresses: keep})
		all := strings.Join(manifests, "")
		if keep {
			expect.Contains(t, all, "10.96.0.7", "30080")
		} else {
			expect.Omits(t, all, "10.96.0.7", "30080")
		}
		expect.Contains(t, all, "clusterIP: None")
	}
}

func TestChosenAddressesStay(t *testing.T) {
	s := newStore(t)
	service := &corev1.Service{ObjectMeta: meta("web"), Spec: corev1.ServiceSpec{
		ClusterIP: "10.96.0.10", ClusterIPs: []string{"10.96.0.10", "fd00::7"},
		Ports: []corev1.ServicePort{{Port: 53, Protocol: "UDP", NodePort: 30053}, {Port: 53, Protocol: "TCP", NodePort: 31999}},
	}}
	const chosen = `{"f:spec":{"f:clusterIP":{},"f:ports":{"k:{\"port\":53,\"protocol\":\"UDP\"}":{"f:nodePort":{}}}}}`
	fields := new(metav1.FieldsV1)
	if err := fields.UnmarshalJSON([]byte(chosen)); err != nil {
		t.Fatal(err)
	}
	service.ManagedFields = []metav1.ManagedFieldsEntry{{Manager: "helm", FieldsV1: fields}}
	s.put("services/specs/shop/web", service)
	manifests, _ := s.extract("svc", "shop", kubernetes.ExtractOptions{})
	for value, stays := range map[string]bool{"10.96.0.10": true, "30053": true, "fd00::7": false, "31999": false} {
		if strings.Contains(manifests[0], value) != stays {
			t.Errorf("%s:\n%s", value, manifests[0])
		}
	}

	good, again := s.KV.Rev(), service.DeepCopy()
	again.UID, again.ManagedFields, again.Spec.Ports[0].NodePort = "5678", nil, 31000
	s.put("services/specs/shop/web", again)
	manifests, _ = s.extract("svc", "shop", kubernetes.ExtractOptions{Revision: good, Present: s.db(), Changed: true})
	if all := strings.Join(manifests, ""); !strings.Contains(all, "30053") || strings.Contains(all, "clusterIP") {
		t.Errorf("to replace a Service that was created again:\n%s", all)
	}
}

// Managed fields are printed only by Raw, but they decide whether Endpoints are omitted.
func TestManagedFields(t *testing.T) {
	managedBy := func(manager string) metav1.ObjectMeta {
		m := meta(manager)
		m.ManagedFields = []metav1.ManagedFieldsEntry{{Manager: manager, FieldsV1: metav1.NewFieldsV1(`{"f:spec":{}}`)}}
		return m
	}
	s := newStore(t)
	s.put("deployments/shop/helm", deployment(managedBy("helm")))
	for _, manager := range []string{"helm", "kube-controller-manager"} {
		endpoints := &corev1.Endpoints{ObjectMeta: managedBy(manager)} //nolint:staticcheck // deprecated, but still stored
		s.put("services/endpoints/shop/"+manager, endpoints)
	}

	manifests, result := s.extract("", "", kubernetes.ExtractOptions{})
	expect.Equal(t, "omitted objects", result.Omitted, 1)
	expect.Omits(t, strings.Join(manifests, ""), "managedFields", "kube-controller-manager")

	manifests, _ = s.extract("deployments", "", kubernetes.ExtractOptions{Raw: true})
	expect.Contains(t, manifests[0], "managedFields", "f:spec: {}")
}

const encryption = `{kind: EncryptionConfiguration, resources: [{resources: [secrets], providers: [{identity: {}},
  {aescbc: {keys: [{name: old, secret: QUFBQUFBQUFBQUFBQUFBQQ==}, {name: key1, secret: MDEyMzQ1Njc4OWFiY2RlZg==}]}},
  {aesgcm: {keys: [{name: key1, secret: MDEyMzQ1Njc4OWFiY2RlZg==}]}}, {kms: {name: vault, endpoint: "unix:///x"}},
  {secretbox: {keys: [{name: key1, secret: MDEyMzQ1Njc4OWFiY2RlZjAxMjM0NTY3ODlhYmNkZWY=}]}}]}]}`

// seal encrypts a value as a provider of kube-apiserver does.
func seal(t *testing.T, provider, key, value string) string {
	secret := "0123456789abcdef"
	if provider == "secretbox" {
		secret += secret
	}
	return storageKey{provider, "key1", secret}.seal(t, key, value)
}

type storageKey struct{ provider, name, secret string }

func (k storageKey) seal(t *testing.T, key, value string) string {
	block, err := aes.NewCipher([]byte(k.secret))
	expect.NoError(t, err)
	nonce := bytes.Repeat([]byte{7}, 24)
	sealed := ""

	switch k.provider {
	case "aescbc":
		padding := aes.BlockSize - len(value)%aes.BlockSize
		padded := append([]byte(value), bytes.Repeat([]byte{byte(padding)}, padding)...)
		cipher.NewCBCEncrypter(block, nonce[:16]).CryptBlocks(padded, padded)
		sealed = string(nonce[:16]) + string(padded)
	case "aesgcm":
		gcm, err := cipher.NewGCM(block)
		expect.NoError(t, err)
		sealed = string(gcm.Seal(nonce[:12], nonce[:12], []byte(value), []byte("/registry/"+key)))
	case "secretbox":
		secret := [32]byte([]byte(k.secret))
		sealed = string(secretbox.Seal(nonce, []byte(value), (*[24]byte)(nonce), &secret))
	}

	return "k8s:enc:" + k.provider + ":v1:" + k.name + ":" + sealed
}

func TestEncryptedAtRest(t *testing.T) {
	file := filepath.Join(t.TempDir(), "encryption.yaml")
	expect.NoError(t, os.WriteFile(file, []byte(encryption), 0o600))
	decrypter, err := kubernetes.ReadEncryptionConfig(file)
	expect.NoError(t, err)

	s := newStore(t)
	plain := `{"apiVersion":"v1","kind":"Secret","metadata":{"name":"password"},"data":{"password":"c2VjcmV0"}}`
	for _, provider := range []string{"aescbc", "aesgcm", "secretbox"} {
		key := "secrets/shop/" + provider
		s.put(key, seal(t, provider, key, plain))
		if manifests, result := s.extract("secrets/"+provider, "", kubernetes.ExtractOptions{Decrypter: decrypter}); len(manifests) != 1 ||
			!strings.Contains(manifests[0], "c2VjcmV0") {
			t.Errorf("%s: %+v", provider, result)
		}

		_, result := s.extract("secrets/"+provider, "", kubernetes.ExtractOptions{})
		if result.Unread != 1 {
			t.Fatalf("%s without its key: got %d unread objects, want 1: %+v", provider, result.Unread, result)
		}
		expect.Contains(t, result.Errors[0], `encrypted with key "key1" (provider `+provider)
		expect.Contains(t, fail.Hint(result.Errors[0]), "--encryption-config")

		s.put(key, "k8s:enc:"+provider+":v1:key1:short")
		if _, result := s.extract("secrets/"+provider, "", kubernetes.ExtractOptions{Decrypter: decrypter}); result.Unread != 1 {
			t.Errorf("%s, damaged: %+v", provider, result)
		}
	}

	s.put("secrets/shop/kms", "k8s:enc:kms:v2:vault:xyz")
	_, result := s.extract("secret/kms", "", kubernetes.ExtractOptions{Decrypter: decrypter})
	if result.Unread != 1 || !strings.Contains(result.Errors[0].Error(), `KMS plugin "vault"`) {
		t.Errorf("KMS: %+v", result)
	}
}

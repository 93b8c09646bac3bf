package apiserver

import (
	"crypto/tls"
	"encoding/json"
	"fmt"
	"io"
	"log"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/http2test"
	"github.com/etcdha/etcdha/internal/testing/pkitest"
)

// kubernetes is a kube-apiserver with one ConfigMap. It identifies clients by certificate or token.
type kubernetes struct {
	ca  *pkitest.CA
	url string

	mu        sync.Mutex
	object    map[string]any // nil: it does not exist
	version   int
	meanwhile []func() // concurrent changes before the next writes
	asked     []string // method and user of each request
}

func startKubernetes(t *testing.T, clusterConfiguration string) *kubernetes {
	t.Helper()
	k := &kubernetes{ca: pkitest.New(t), version: 1}
	if clusterConfiguration != "" {
		k.object = map[string]any{
			"kind": "ConfigMap", "apiVersion": "v1",
			"metadata": map[string]any{"name": "kubeadm-config", "namespace": "kube-system", "generation": json.Number("9007199254740993")},
			"data":     map[string]any{"ClusterConfiguration": clusterConfiguration, "ClusterStatus": "of an older kubeadm"},
		}
	}
	server := httptest.NewUnstartedServer(k)
	server.TLS = &tls.Config{
		Certificates: []tls.Certificate{k.ca.Pair(t, "apiserver")},
		ClientAuth:   tls.VerifyClientCertIfGiven,
		ClientCAs:    k.ca.Pool,
	}
	server.Config.ErrorLog = log.New(io.Discard, "", 0) // expected errors of clients that do not trust it
	http2test.Start(server)
	t.Cleanup(server.Close)
	k.url = server.URL
	return k
}

func contents(t *testing.T, file string) []byte {
	t.Helper()
	data, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	return data
}

// who returns the name in the client certificate, or the token.
func who(r *http.Request) string {
	if len(r.TLS.PeerCertificates) > 0 {
		return r.TLS.PeerCertificates[0].Subject.CommonName
	}
	return strings.TrimPrefix(r.Header.Get("Authorization"), "Bearer ")
}

func (k *kubernetes) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.asked = append(k.asked, r.Method+" "+who(r))
	switch {
	case who(r) == "":
		no(w, http.StatusUnauthorized, "Unauthorized")
	case who(r) == "nobody":
		no(w, http.StatusForbidden, `configmaps "kubeadm-config" is forbidden`)
	case r.URL.Path != kubeadmConfigPath || k.object == nil:
		no(w, http.StatusNotFound, `configmaps "kubeadm-config" not found`)
	case r.Method == http.MethodPut:
		k.put(w, r)
	default:
		k.answer(w)
	}
}

func (k *kubernetes) answer(w http.ResponseWriter) {
	k.object["metadata"].(map[string]any)["resourceVersion"] = fmt.Sprint(k.version)
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(k.object)
}

func (k *kubernetes) put(w http.ResponseWriter, r *http.Request) {
	if len(k.meanwhile) > 0 {
		k.meanwhile[0]()
		k.meanwhile = k.meanwhile[1:]
	}

	data, _ := io.ReadAll(r.Body)
	var object map[string]any
	d := json.NewDecoder(strings.NewReader(string(data)))
	d.UseNumber()
	if err := d.Decode(&object); err != nil {
		no(w, http.StatusBadRequest, err.Error())
		return
	}
	if object["metadata"].(map[string]any)["resourceVersion"] != fmt.Sprint(k.version) {
		no(w, http.StatusConflict, "the object has been modified")
		return
	}

	k.version++
	k.object = object
	k.answer(w)
}

// no refuses a request as Kubernetes does.
func no(w http.ResponseWriter, code int, message string) {
	w.WriteHeader(code)
	_ = json.NewEncoder(w).Encode(map[string]any{"kind": "Status", "status": "Failure", "code": code, "message": message})
}

// config returns the stored ClusterConfiguration.
func (k *kubernetes) config() string {
	return k.object["data"].(map[string]any)["ClusterConfiguration"].(string)
}

// kubeconfig writes a kubeconfig with these lines for the user, and returns its path.
func (k *kubernetes) kubeconfig(t *testing.T, user string) string {
	t.Helper()
	return k.writeConfig(t, "certificate-authority: ca.crt", user)
}

func (k *kubernetes) writeConfig(t *testing.T, cluster, user string) string {
	t.Helper()
	file := filepath.Join(k.ca.Dir, "admin.conf")
	text := fmt.Sprintf(`apiVersion: v1
kind: Config
clusters:
- name: other
  cluster: {server: "https://127.0.0.1:1"}
- name: kubernetes
  cluster:
    server: %s
    %s
contexts:
- name: other@other
  context: {cluster: other, user: other}
- name: admin@kubernetes
  context: {cluster: kubernetes, user: admin}
current-context: admin@kubernetes
users:
- name: other
  user: {}
- name: admin
  user:
    %s
`, k.url, indent(cluster), indent(user))

	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return file
}

func indent(lines string) string { return strings.ReplaceAll(lines, "\n", "\n    ") }

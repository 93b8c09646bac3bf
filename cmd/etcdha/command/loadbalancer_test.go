package command

import (
	"bytes"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// printedFront runs loadbalancer, and returns its output.
func printedFront(t *testing.T, args ...string) (stdout, stderr string) {
	t.Helper()
	app := newApp("test")
	var out, errs bytes.Buffer
	app.Writer, app.ErrWriter = &out, &errs
	if err := runApp(t.Context(), app, append([]string{"etcdha", "loadbalancer", "--render=haproxy"}, args...)); err != nil {
		t.Fatal(err)
	}
	return out.String(), errs.String()
}

// Behind a bastion, nobody knows whether the health check needs a certificate. Without one it could end the whole API, so
// the file and stderr say what to do.
func TestLoadbalancerWithoutAnswers(t *testing.T) {
	bastion := httptest.NewTLSServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) { panic(http.ErrAbortHandler) }))
	defer bastion.Close()
	address := bastion.Listener.Addr().String()
	file, warning := printedFront(t, "--apiserver="+address)
	for _, want := range []string{"TO DO before haproxy starts", "https://" + address + "/readyz", "\n    # default-server crt "} {
		if !strings.Contains(file, want) {
			t.Errorf("the file lacks %q:\n%s", want, file)
		}
	}
	if !strings.Contains(warning, "no apiserver answered") || !strings.Contains(warning, "TO DO") {
		t.Errorf("stderr: %s", warning)
	}
}

// The command says which apiservers it found: one that is down and has no Node is missing. Text that a Pod has for an address
// gets into no file.
func TestLoadbalancerFindsServers(t *testing.T) {
	var api *httptest.Server
	api = httptest.NewTLSServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		host, port, _ := strings.Cut(api.Listener.Addr().String(), ":")
		answer, ok := map[string]string{
			"/readyz": "ok",
			"/api/v1/nodes": `{"items":[
				{"metadata":{"name":"cp-1","labels":{"node-role.kubernetes.io/control-plane":""}},"status":{"addresses":[{"address":"` + host + `"}]}},
				{"metadata":{"name":"cp-2","labels":{"node-role.kubernetes.io/control-plane":""}}}]}`,
			"/api/v1/pods": `{"items":[]}`,
			"/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes": `{"ports":[{"port":` +
				port + `}],"endpoints":[{"addresses":["` + host + `"]}]}`,
		}[r.URL.Path]
		if r.URL.Query().Get("fieldSelector") == "spec.nodeName=cp-2" {
			answer = `{"items":[{"metadata":{"namespace":"kube-system"},"spec":{"containers":[
				{"command":["kube-apiserver","--advertise-address=fe80::1%\n    server other 192.0.2.66:6443\n"]}]}}]}`
		}
		if !ok {
			w.WriteHeader(http.StatusNotFound)
		}
		_, _ = io.WriteString(w, answer) // the client reports a lost connection
	}))
	defer api.Close()

	kubeconfig := filepath.Join(t.TempDir(), "config")
	text := `{clusters: [{name: c, cluster: {server: "` + api.URL + `", insecure-skip-tls-verify: ` +
		`true}}], contexts: [{name: c, context: {cluster: c}}], current-context: c}`
	if err := os.WriteFile(kubeconfig, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}

	file, found := printedFront(t, "--kubeconfig="+kubeconfig)
	_, servers, _ := strings.Cut(file, "kubernetes-ca.crt\n\n")
	if want := "    server cp-1 " + api.Listener.Addr().String() + "\n"; servers != want {
		t.Errorf("the file has the apiservers\n%s\nexpected\n%s", servers, want)
	}
	for _, want := range []string{"1 apiserver found: cp-1.", "node=cp-2"} {
		if !strings.Contains(found, want) {
			t.Errorf("stderr lacks %q: %s", want, found)
		}
	}
}

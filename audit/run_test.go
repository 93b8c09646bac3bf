package audit

import (
	"context"
	"encoding/json"
	"encoding/pem"
	"fmt"
	"io"
	"log/slog"
	"net"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"
	"github.com/google/go-cmp/cmp/cmpopts"
	corev1 "k8s.io/api/core/v1"
	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/client-go/tools/clientcmd"
	clientcmdapi "k8s.io/client-go/tools/clientcmd/api"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/http2test"
	"github.com/etcdha/etcdha/snapshot"
)

// cluster is an API server of a cluster with one control-plane node.
type cluster struct {
	*httptest.Server
	host, port string
	asked      func()            // when somebody asks whether the apiserver is ready
	refuse     string            // path that nobody may read
	objects    map[string]string // by path
	clock      time.Time         // of its host; the zero time is that of this host

	mu    sync.Mutex
	paths []string // of objects and lists that were read
}

// requests returns the paths of everything that was read.
func (c *cluster) requests() []string {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.paths)
}

func newCluster(t *testing.T) *cluster {
	c := &cluster{asked: func() {}}
	c.Server = http2test.NewServer(t, c)
	c.host, c.port, _ = net.SplitHostPort(c.Listener.Addr().String())

	slice := fmt.Sprintf(`{"ports":[{"port":%s}],"endpoints":[{"addresses":["%s"]}]}`, c.port, c.host)
	kubeadm, _ := json.Marshal("controlPlaneEndpoint: " + c.Listener.Addr().String())
	c.objects = map[string]string{
		"/api/v1/nodes": `{"items":[{"metadata":{"name":"cp-1.example.com","labels":{"node-role.kubernetes.io/control-plane":""}}}]}`,
		"/api/v1/pods": `{"items":[
			{"metadata":{"namespace":"kube-system","name":"kube-apiserver-cp-1"},` +
			`"spec":{"containers":[{"image":"example.com:5000/kube-apiserver@sha256:0123",
				"command":["kube-apiserver","--advertise-address=` + c.host + `"]}]}},
			{"metadata":{"namespace":"operators","name":"network"},"spec":{"tolerations":[{"operator":"Exists"}]}}]}`,
		"/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes":    slice,
		"/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-scheduler": `{"spec":{"holderIdentity":"CP-1_0a1b"}}`,
		"/apis/admissionregistration.k8s.io/v1/validatingwebhookconfigurations": `{"items":[{"metadata":{"name":"guard"},"webhooks":[
			{"name":"guard.example.com","clientConfig":{"url":"https://192.0.2.80"},"rules":[{"apiGroups":["*"],"resources":["*/*"]}]},
			{"name":"pods.example.com","clientConfig":{"service":{"namespace":"ops","name":"pods"}},"rules":[{"resources":["pods","jobs"]}]},
			{"name":"certs.example.com","clientConfig":{"service":{"namespace":"ops","name":"pods"}},` +
			`"rules":[{"apiGroups":["cert-manager.io"],"resources":["*/*"]}]},
			{"name":"hint.example.com","failurePolicy":"Ignore"}]}]}`,
		"/apis/admissionregistration.k8s.io/v1/mutatingwebhookconfigurations": `{}`,
		"/apis/discovery.k8s.io/v1/namespaces/ops/endpointslices":             `{"items":[{"endpoints":[{"conditions":{"ready":false}}]}]}`,
		"/api/v1/namespaces/kube-system/configmaps/kubeadm-config":            `{"data":{"ClusterConfiguration":` + string(kubeadm) + `}}`,
	}
	return c
}

func (c *cluster) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if r.URL.Path == "/readyz" {
		c.asked()
		return
	}
	if r.Method == http.MethodPost { // a dry run
		w.WriteHeader(http.StatusInternalServerError)
		_, _ = io.WriteString(w,
			`{"message":"Internal error occurred: failed calling webhook \"guard.example.com\": failed to call webhook: context deadline exceeded"}`)
		return
	}

	c.mu.Lock()
	c.paths = append(c.paths, r.URL.Path)
	c.mu.Unlock()
	if !c.clock.IsZero() {
		w.Header().Set("Date", c.clock.Format(http.TimeFormat))
	}

	object, ok := c.objects[r.URL.Path]
	if !ok || r.URL.Path == c.refuse {
		w.WriteHeader(http.StatusForbidden)
		return
	}
	_, _ = io.WriteString(w, object) // the client reports a lost connection
}

// kubeconfig writes a file for the cluster, which also knows another one.
func (c *cluster) kubeconfig(t *testing.T) string {
	config := clientcmdapi.NewConfig()
	ca := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.Certificate().Raw})
	config.Clusters["this"] = &clientcmdapi.Cluster{Server: c.URL, CertificateAuthorityData: ca}
	config.Clusters["other"] = &clientcmdapi.Cluster{Server: "https://192.0.2.1:6443"}
	config.Contexts["this"] = &clientcmdapi.Context{Cluster: "this"}
	config.CurrentContext = "this"
	file := filepath.Join(t.TempDir(), "config")
	if err := clientcmd.WriteToFile(*config, file); err != nil {
		t.Fatal(err)
	}
	return file
}

// The apiservers are asked while a store hangs, and not after it. A directory hangs while the server of its mount does not
// answer, whatever its context says.
func TestStoreHangs(t *testing.T) {
	c := newCluster(t)
	ctx, cancel := context.WithCancel(t.Context())
	var asked atomic.Int32
	c.asked = func() {
		if asked.Add(1) == 1+3*samples { // the apiserver itself, and the common address
			cancel()
		}
	}
	dead := make(chan struct{})
	defer close(dead)

	seen := observe(ctx, Options{Kubeconfig: c.kubeconfig(t), Now: time.Now, Log: slog.New(slog.DiscardHandler), Stores: []Store{{
		URL: "file:///mnt/backups", Open: func(context.Context) (*snapshot.Catalog, error) { <-dead; return nil, nil },
	}}})

	if len(seen.servers) != 1 {
		t.Fatalf("got the apiservers %+v, want 1", seen.servers)
	}
	expect.ErrorIs(t, seen.servers[0].err, nil)
	expect.Equal(t, "node of the apiserver", seen.servers[0].node, "cp-1.example.com")

	if seen.endpoint == nil {
		t.Fatal("got no common address, want one")
	}
	expect.Equal(t, "apiservers behind the common address", seen.endpoint.servers, 1)
	expect.Equal(t, "unhealthy answers of the common address", seen.endpoint.unhealthy, 0)
	expect.Equal(t, "connections to the common address", seen.endpoint.dialed, 21)

	if l := seen.lease(schedulerName); l == nil || l.holder != "cp-1.example.com" {
		t.Errorf("lease: %+v", l)
	}
	if work := seen.nodes[0].workloads; len(work) > 0 {
		t.Errorf("Pods that tolerate the taint are workloads: %v", work)
	}

	if len(seen.stores) != 1 {
		t.Fatalf("got the stores %+v, want 1", seen.stores)
	}
	expect.Equal(t, "URL of the store", seen.stores[0].URL, "file:///mnt/backups")
	expect.Equal(t, "error of the store", seen.stores[0].Err, "no answer in time")
}

// Nodes without the rest would look like a small control plane.
func TestIncompleteAPI(t *testing.T) {
	c := newCluster(t)
	c.refuse = "/apis/discovery.k8s.io/v1/namespaces/default/endpointslices/kubernetes"
	seen := &observation{missing: make(map[part]string)}
	err := seen.observeKubernetes(t.Context(), Options{Kubeconfig: c.kubeconfig(t)})
	if err == nil {
		t.Fatal("no error")
	}
	seen.missing[kubernetes] = err.Error()
	for _, r := range run(seen, nodeChecks, nil) {
		if r.Verdict != NotChecked || !strings.Contains(r.Note.Text, "403") {
			t.Errorf("%s: %s %s %v", r.ID, r.Verdict, r.Note, r.Findings)
		}
	}
}

// An API that does not serve is a finding, and its kubeconfig is no address of a load balancer.
func TestSilentAPI(t *testing.T) {
	c := newCluster(t)
	options := Options{Kubeconfig: c.kubeconfig(t), Only: []string{"apiservers-ready", "api-endpoint"}, Now: time.Now}
	c.Close()
	report, err := Run(t.Context(), options)
	if err != nil {
		t.Fatal(err)
	}
	if ready, want := report.Results[0], c.URL+" does not serve requests: "; ready.Verdict != Failed ||
		!strings.HasPrefix(ready.Findings[0].Text, want) {
		t.Errorf("expected a failure that begins with %q: %+v", want, ready)
	}
	if endpoint := report.Results[1]; endpoint.Verdict != NotChecked || !strings.HasPrefix(endpoint.Note.Text, "the Kubernetes API: ") {
		t.Errorf("got %+v", endpoint)
	}
	if strings.Contains(report.Summary, "behind") {
		t.Error(report.Summary)
	}
}

// A webhook does not answer if its Service has no Pod, or if the apiserver says so.
func TestWebhooks(t *testing.T) {
	report, err := Run(t.Context(), Options{Kubeconfig: newCluster(t).kubeconfig(t), Only: []string{"webhooks"}, Now: time.Now})
	if err != nil {
		t.Fatal(err)
	}

	var got []string
	for _, f := range report.Results[0].Findings {
		got = append(got, f.Text)
	}
	want := []string{
		"changes to all objects are being rejected because webhook guard.example.com is not responding: failed to call webhook: " +
			"context deadline exceeded",
		"changes to jobs, pods are being rejected because webhook pods.example.com is not responding: Service ops/pods has no ready Pods",
		"changes to all objects of cert-manager.io are being rejected because webhook certs.example.com is not responding: Service " +
			"ops/pods has no ready Pods",
	}
	if diff := cmp.Diff(want, got, cmpopts.EquateEmpty()); diff != "" {
		t.Errorf("results (-want +got):\n%s", diff)
	}
}

// Without the right to read Pods, the checks of the nodes are made.
func TestForbiddenPods(t *testing.T) {
	c := newCluster(t)
	c.refuse = "/api/v1/pods"
	seen := &observation{missing: make(map[part]string)}
	if err := seen.observeKubernetes(t.Context(), Options{Kubeconfig: c.kubeconfig(t)}); err != nil {
		t.Fatal(err)
	}
	for id, want := range map[string]Verdict{"nodes-count": Failed, "nodes-workloads": NotChecked, "election-enabled": NotChecked} {
		checks, err := selectChecks([]string{id}, nil)
		if err != nil {
			t.Fatal(err)
		}
		if r := run(seen, checks, nil)[0]; r.Verdict != want {
			t.Errorf("%s: %s, expected %s", id, r.Verdict, want)
		}
	}
}

// The clock of this host may differ from those of the cluster.
func TestLeaseClock(t *testing.T) {
	c := newCluster(t)
	c.clock = now.Add(time.Hour)
	lease := `{"spec":{"holderIdentity":"cp-1_0a1b","renewTime":"` + c.clock.Add(-3*time.Second).Format(metav1.RFC3339Micro) + `"}}`
	c.objects["/apis/coordination.k8s.io/v1/namespaces/kube-system/leases/kube-scheduler"] = lease
	seen := &observation{at: now, missing: make(map[part]string)}
	if err := seen.observeKubernetes(t.Context(), Options{Kubeconfig: c.kubeconfig(t)}); err != nil {
		t.Fatal(err)
	}
	if age := now.Sub(seen.lease(schedulerName).renewed); age != 3*time.Second {
		t.Errorf("the lease was renewed %s ago", age)
	}
}

// A program uses the cluster of the current context only.
func TestClientsOf(t *testing.T) {
	config := clientcmdapi.NewConfig()
	config.Clusters["old"] = &clientcmdapi.Cluster{Server: "https://192.0.2.1:6443"}
	config.Clusters["new"] = &clientcmdapi.Cluster{Server: "https://[2001:db8::1]"}
	config.Contexts["a"] = &clientcmdapi.Context{Cluster: "new"}
	config.CurrentContext = "a"
	if got := clientsOf(config, "kubelet", "kubelet.conf", "w-1"); len(got) != 1 || got[0].server != "[2001:db8::1]:443" {
		t.Errorf("got %+v", got)
	}
	info := clientcmdapi.NewConfig() // as kubeadm publishes it
	info.Clusters[""] = &clientcmdapi.Cluster{Server: "https://api.example.com:6443"}
	if got := clientsOf(info, "kubeadm join", "cluster-info", ""); len(got) != 1 || got[0].server != "api.example.com:6443" {
		t.Errorf("cluster-info: got %+v", got)
	}
}

// Nodes have other names for themselves than members of etcd, and taints that come and go.
func TestNodes(t *testing.T) {
	o := sound(t)
	if got := o.summary(); got != "3 control-plane nodes, stacked etcd with 3 voters, behind api.example.com:6443" {
		t.Error(got)
	}

	m := o.etcd.Members[1]
	m.PeerURLs, m.ClientURLs = []string{"https://CP-2.example.com:2380"}, nil
	if got := o.nodeOf(&m); got != "cp-2" {
		t.Errorf("the member of cp-2 runs on %q", got)
	}

	o.nodes, o.servers, o.endpoint = nil, nil, nil
	if got := o.summary(); got != "etcd with 3 voters" {
		t.Errorf("without the API: %s", got)
	}

	for key, want := range map[string]bool{controlPlaneLabel: true, corev1.TaintNodeUnschedulable: false} {
		n := newNode(&corev1.Node{Spec: corev1.NodeSpec{Taints: []corev1.Taint{{Key: key, Effect: corev1.TaintEffectNoSchedule}}}})
		if n.tainted != want {
			t.Errorf("%s keeps Pods away for good: %t", key, n.tainted)
		}
	}
}

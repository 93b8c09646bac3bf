package apiserver_test

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"

	"github.com/etcdha/etcdha/internal/testing/expect"
	"github.com/etcdha/etcdha/internal/testing/pkitest"
	"github.com/etcdha/etcdha/membership/apiserver"
)

// serveRevisions stands in for a kube-apiserver, and returns its address. It fails while the revision is 0.
func serveRevisions(t *testing.T, ca *pkitest.CA, endpoint string, revision func() int64) string {
	s := httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		now := revision()
		if now == 0 {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		_, _ = fmt.Fprintf(w, `{"metadata": {"resourceVersion": "%d"}, "data": {"ClusterConfiguration": "controlPlaneEndpoint: %s"}}`,
			now, endpoint)
	}))
	pair := ca.Pair(t, "server", func(c *x509.Certificate) { c.DNSNames = []string{"kubernetes"} })
	s.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	s.StartTLS()
	t.Cleanup(s.Close)
	return s.Listener.Addr().String()
}

func TestEndpointLeadsToTheSameCluster(t *testing.T) {
	ca, kubeconfig := pkitest.New(t), filepath.Join(t.TempDir(), "admin.conf")
	text := `{current-context: c, contexts: [{name: c, context: {cluster: c, user: u}}], users: [{name: u, user: {token: t}}],
clusters: [{name: c, cluster: {certificate-authority: ` + ca.File + `}}]}`
	if err := os.WriteFile(kubeconfig, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}

	var writes, turn atomic.Int64
	restored, old, down := func() int64 { return 1e9 + writes.Add(1) }, func() int64 { return 500 }, func() int64 { return 0 }
	both := func() int64 { return []func() int64{old, restored}[turn.Add(1)%2]() }
	for name, c := range map[string]struct {
		own, public             func() int64
		isKnown, fails, isOther bool
	}{
		"the same":        {restored, restored, true, false, false},
		"the old site":    {restored, old, true, true, true},
		"the new site":    {old, restored, true, true, true},
		"both sites":      {restored, both, true, true, true},
		"no answer":       {restored, down, true, true, false},
		"no own answer":   {down, restored, false, true, false},
		"without address": {restored, nil, false, false, false},
	} {
		endpoint := ""
		if c.public != nil {
			endpoint = serveRevisions(t, ca, "", c.public)
		}

		address, err := apiserver.CheckEndpoint(t.Context(), kubeconfig, serveRevisions(t, ca, endpoint, c.own))
		what := fmt.Sprintf("%s (address %q, error %v)", name, address, err)
		expect.Equal(t, what+": address is known", address != "", c.isKnown)
		expect.Equal(t, what+": fails", err != nil, c.fails)
		expect.Equal(t, what+": is another cluster", errors.Is(err, apiserver.ErrOtherCluster), c.isOther)
	}

	own := serveRevisions(t, ca, "127.0.0.1", restored)
	if address, err := apiserver.CheckEndpoint(t.Context(), kubeconfig, own); address != own || err != nil {
		t.Errorf("without a port: %q, %v", address, err)
	}
}

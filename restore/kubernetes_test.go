package restore_test

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"log"
	"net"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/testing/http2test"
	"github.com/etcdha/etcdha/internal/testing/must"
	"github.com/etcdha/etcdha/restore"
)

func TestAnyResponseCountsAsARunningAPIServer(t *testing.T) {
	answer := func(code int) *httptest.Server {
		return http2test.NewServer(t, http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { w.WriteHeader(code) }))
	}
	hanging := httptest.NewUnstartedServer(http.HandlerFunc(func(_ http.ResponseWriter, r *http.Request) { <-r.Context().Done() }))
	http2test.Start(hanging)
	strict := httptest.NewUnstartedServer(http.NotFoundHandler())
	strict.TLS = &tls.Config{ClientAuth: tls.RequireAndVerifyClientCert, ClientCAs: x509.NewCertPool()}
	strict.Config.ErrorLog = log.New(io.Discard, "", 0)
	http2test.Start(strict)

	for name, server := range map[string]*httptest.Server{
		"ready":                      answer(http.StatusOK),
		"not ready, as without etcd": answer(http.StatusInternalServerError),
		"who are you":                answer(http.StatusUnauthorized),
		"wants a certificate":        strict,
		"waits for its etcd":         hanging,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			defer server.Close()
			ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second) // enough for a handshake
			defer cancel()

			err := restore.CheckNotAnswering(ctx, server.URL+"/")
			if !errors.Is(err, fail.ErrUnsafe) || err.Error() != "cannot restore while a kube-apiserver answers at "+server.URL+"/" {
				t.Errorf("error %v", err)
			}
			hint := fail.Hint(err).Text
			if !strings.HasPrefix(hint, "stop every kube-apiserver first") || !strings.Contains(hint, "--apiserver-stopped") {
				t.Errorf("hint %q", hint)
			}
		})
	}
}

func TestClosedConnectionCountsAsAStoppedAPIServer(t *testing.T) {
	refused := must.Get(net.Listen("tcp", "127.0.0.1:0"))
	refused.Close()
	if err := restore.CheckNotAnswering(t.Context(), "https://"+refused.Addr().String()); err != nil {
		t.Errorf("without a listener: %v", err)
	}

	// A load balancer without servers accepts connections and closes them.
	balancer := must.Get(net.Listen("tcp", "127.0.0.1:0"))
	defer balancer.Close()
	go func() {
		for {
			c, err := balancer.Accept()
			if err != nil {
				return
			}
			_ = c.Close()
		}
	}()

	if err := restore.CheckNotAnswering(t.Context(), "https://"+balancer.Addr().String()); err != nil {
		t.Errorf("a load balancer without servers: %v", err)
	}
}

// A server that accepts connections and does not answer counts as a running apiserver.
func TestSilentServerCountsAsRunning(t *testing.T) {
	silent := must.Get(net.Listen("tcp", "127.0.0.1:0")) // the kernel accepts connections
	defer silent.Close()
	ctx, cancel := context.WithTimeout(t.Context(), time.Second)
	defer cancel()
	if err := restore.CheckNotAnswering(ctx, "https://"+silent.Addr().String()); !errors.Is(err, fail.ErrUnsafe) {
		t.Errorf("error %v", err)
	}
}

func TestInvalidAPIServerURLIsRefused(t *testing.T) {
	for _, url := range []string{"https://a b", "127.0.0.1:6443", "localhost", "ftp://localhost"} {
		if err := restore.CheckNotAnswering(t.Context(), url); !errors.Is(err, fail.ErrUsage) || !strings.Contains(err.Error(), "--apiserver") {
			t.Errorf("%s: error %v", url, err)
		}
	}
}

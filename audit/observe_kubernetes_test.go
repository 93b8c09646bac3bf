package audit

import (
	"errors"
	"log/slog"
	"net/http"
	"net/url"
	"testing"
	"testing/synctest"

	corev1 "k8s.io/api/core/v1"

	"github.com/etcdha/etcdha/internal/timer"
)

// hangingLogin is the transport of a kubeconfig whose login program does not return: no context interrupts it.
type hangingLogin chan struct{}

func (h hangingLogin) RoundTrip(*http.Request) (*http.Response, error) {
	<-h
	return nil, errors.New("too late")
}

// A login program that hangs neither blocks the audit, nor means that the API does not serve.
func TestLoginHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		login := make(hangingLogin)
		defer close(login)
		api := &kube{
			server: &url.URL{Scheme: "https", Host: "192.0.2.1:6443"},
			file:   "admin.conf",
			http:   &http.Client{Transport: login},
			log:    slog.New(slog.DiscardHandler),
		}
		err := api.read(t.Context(), new(corev1.NodeList), "/api/v1/nodes", nil)
		if _, silent := errors.AsType[*unavailableError](err); silent || !errors.Is(err, timer.ErrAbandoned) {
			t.Errorf("got %v", err)
		}
	})
}

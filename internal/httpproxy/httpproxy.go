// Package httpproxy adds the address of the HTTP proxy to the errors of a Kubernetes client. Otherwise, a "Forbidden" from
// the proxy would look as if it came from kube-apiserver.
package httpproxy

import (
	"fmt"
	"net/http"
	"net/url"

	utilnet "k8s.io/apimachinery/pkg/util/net"
	"k8s.io/client-go/rest"
)

// NameInErrors changes a client configuration so that the error of a proxied request includes the proxy's address. This
// applies only to requests that get no response.
func NameInErrors(config *rest.Config) {
	proxyFor := config.Proxy
	if proxyFor == nil {
		proxyFor = utilnet.NewProxierWithNoProxyCIDR(http.ProxyFromEnvironment) // the default of client-go
	}
	config.Wrap(func(next http.RoundTripper) http.RoundTripper { return transport{next, proxyFor} })
}

type transport struct {
	next     http.RoundTripper
	proxyFor func(*http.Request) (*url.URL, error)
}

func (t transport) RoundTrip(request *http.Request) (*http.Response, error) {
	response, err := t.next.RoundTrip(request)
	if err == nil {
		return response, nil
	}
	if proxy, _ := t.proxyFor(request); proxy != nil {
		err = fmt.Errorf("%w (through the proxy %s; check HTTPS_PROXY and NO_PROXY)", err, proxy.Host)
	}
	return nil, err
}

// WrappedRoundTripper returns the underlying transport, so that client-go can close idle connections.
func (t transport) WrappedRoundTripper() http.RoundTripper { return t.next }

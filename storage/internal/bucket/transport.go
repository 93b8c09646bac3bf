package bucket

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/http"
	"net/netip"
	"net/url"
	"strings"
	"time"

	"golang.org/x/net/http/httpproxy"

	"github.com/etcdha/etcdha/internal/fail"
	"github.com/etcdha/etcdha/internal/textfile"
)

// MaxRetryWait limits the wait between two attempts. The wait doubles each time.
const MaxRetryWait = 20 * time.Second

// maxDial limits the time to connect, however long the timeout of a store is.
const maxDial = 30 * time.Second

// Configure makes a transport trust roots, use a proxy, and close connections after timeout without progress. If proxy
// is "", that of the environment applies. All its connections together send at most perSecond bytes a second, unless that is 0.
func Configure(t *http.Transport, roots *x509.CertPool, proxy string, timeout time.Duration, perSecond int64) {
	t.DialContext = watched(&net.Dialer{Timeout: min(maxDial, timeout)}, timeout, newLimit(perSecond))
	t.DisableCompression = true
	t.ResponseHeaderTimeout = max(timeout, maxDocumentTime) // ends headers that never end
	if t.TLSClientConfig = t.TLSClientConfig.Clone(); t.TLSClientConfig == nil {
		t.TLSClientConfig = &tls.Config{MinVersion: tls.VersionTLS12}
	}
	t.TLSClientConfig.RootCAs = roots
	t.Proxy = proxyFor(proxy)
	onlyHTTP1(t)
}

// onlyHTTP1 gives each request a connection of its own, because stalls are detected per connection. The handshake must not
// offer HTTP/2 either, which the clone of a transport with HTTP/2 still does.
func onlyHTTP1(t *http.Transport) {
	t.Protocols = new(http.Protocols)
	t.Protocols.SetHTTP1(true)
	t.TLSClientConfig.NextProtos = []string{"http/1.1"}
}

// Roots adds the CAs of a file to those of the system, which are needed to get credentials from a token service.
// Without a file it returns nil, which stands for those of the system.
func Roots(name string) (*x509.CertPool, error) {
	if name == "" {
		return nil, nil
	}
	pem, err := textfile.PEM(name, textfile.Certificate)
	if err != nil {
		return nil, err
	}
	roots, err := x509.SystemCertPool()
	if err != nil {
		roots = x509.NewCertPool()
	}
	if !roots.AppendCertsFromPEM(pem) {
		return nil, fail.Usagef("no certificate in %s", name)
	}
	return roots, nil
}

// proxyFor returns the proxy function for the setting, or for the environment if
// the setting is empty. No proxy is used for addresses in NO_PROXY, for this host,
// or for the services that hand out credentials: a proxy could read these
// credentials, or respond with its own.
func proxyFor(setting string) func(*http.Request) (*url.URL, error) {
	config := httpproxy.FromEnvironment()
	if setting != "" {
		config.HTTPProxy, config.HTTPSProxy = setting, setting
	}
	choose := config.ProxyFunc()
	return func(r *http.Request) (*url.URL, error) {
		if isNearby(r.URL.Hostname()) {
			return nil, nil
		}
		return choose(r.URL)
	}
}

// metadataIPv6 contains AWS's services for instance metadata (fd00:ec2::254) and
// for credentials of pods (fd00:ec2::23). Their IPv4 addresses are link-local.
var metadataIPv6 = netip.MustParsePrefix("fd00:ec2::/32")

// isNearby reports whether an address is reachable only from this host.
func isNearby(host string) bool {
	ip, err := netip.ParseAddr(host)
	if err != nil {
		return host == "localhost"
	}
	ip = ip.Unmap().WithZone("")
	return ip.IsLoopback() || ip.IsLinkLocalUnicast() || metadataIPv6.Contains(ip)
}

// Cause returns the text of a failed request, without its URL and without secrets.
func Cause(err *url.Error) string {
	text := err.Err.Error()
	if strings.HasPrefix(text, "invalid proxy address") { // the rest is the address, with its password
		return "the proxy URL in the environment is malformed"
	}
	return text
}

// Advice is what a user can do about a server that was not reached. It differs with the settings of a kind of store.
type Advice struct {
	Foreign   string // something else has responded
	Untrusted string // its certificate
	Unknown   string // its name, to DNS
}

// Hint returns the hint for an error of the network, or "".
func (a Advice) Hint(err error) string {
	if IsForeign(err) {
		return a.Foreign
	}
	if e, ok := errors.AsType[*tls.CertificateVerificationError](err); ok {
		if _, wrongName := errors.AsType[x509.HostnameError](e); wrongName {
			return "the server's certificate is for a different host name: check the endpoint"
		}
		return "the server's certificate is not trusted: " + a.Untrusted
	}
	if e, ok := errors.AsType[*net.DNSError](err); ok && e.IsNotFound {
		return "cannot resolve the server's name in DNS: " + a.Unknown
	}
	if errors.Is(err, http.ErrSchemeMismatch) {
		return "the server is not using TLS: check whether the endpoint should start with http://"
	}
	if _, ok := errors.AsType[*net.OpError](err); ok {
		return "check the endpoint and the network"
	}
	return ""
}

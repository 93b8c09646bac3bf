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
	"github.com/etcdha/etcdha/storage"
)

// MaxRetryWait limits the wait between two attempts. The wait doubles each time.
const MaxRetryWait = 20 * time.Second

// maxDial limits the time to connect, even if the store's timeout is longer.
const maxDial = 30 * time.Second

// Configure sets a transport's root CAs, proxy, stall timeout and rate limit. If proxy is empty, the proxy is taken
// from the environment. perSecond limits the bytes sent per second across all connections; 0 means no limit.
func Configure(t *http.Transport, roots *x509.CertPool, proxy string, timeout time.Duration, perSecond int64) {
	t.DialContext = impatient(watchedDialer(&net.Dialer{Timeout: min(maxDial, timeout)}, timeout, newLimit(perSecond)))
	t.MaxIdleConns = storage.ParallelReads
	t.MaxIdleConnsPerHost = storage.ParallelReads
	t.DisableCompression = true
	t.ResponseHeaderTimeout = max(timeout, maxDocumentTime) // guards against a server that sends headers forever

	t.TLSClientConfig = t.TLSClientConfig.Clone()
	if t.TLSClientConfig == nil {
		t.TLSClientConfig = &tls.Config{MinVersion: tls.VersionTLS12}
	}
	t.TLSClientConfig.RootCAs = roots

	t.Proxy = proxyFor(proxy)
	disableHTTP2(t)
}

// disableHTTP2 restricts a transport to HTTP/1. Stalls are detected per connection, so concurrent requests must not
// share a connection. It also resets the protocols offered in the TLS handshake, because a cloned transport may still
// offer HTTP/2.
func disableHTTP2(t *http.Transport) {
	t.Protocols = new(http.Protocols)
	t.Protocols.SetHTTP1(true)
	t.TLSClientConfig.NextProtos = []string{"http/1.1"}
}

// Roots returns a pool with the system CAs and the CAs in the named file. The system CAs are needed to get credentials
// from a token service. If name is empty, Roots returns nil, which selects the system CAs.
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

// proxyFor returns a function that selects the proxy for a request. If setting is empty, the proxy is taken from the environment.
//
// No proxy is used for addresses in NO_PROXY, for this host, or for metadata services that issue credentials. A proxy
// could read or forge these credentials.
func proxyFor(setting string) func(*http.Request) (*url.URL, error) {
	config := httpproxy.FromEnvironment()
	if setting != "" {
		config.HTTPProxy = setting
		config.HTTPSProxy = setting
	}

	choose := config.ProxyFunc()
	return func(r *http.Request) (*url.URL, error) {
		if isLocal(r.URL.Hostname()) {
			return nil, nil
		}
		return choose(r.URL)
	}
}

// metadataIPv6 is the IPv6 range of the AWS services for instance metadata (fd00:ec2::254) and pod credentials
// (fd00:ec2::23). Their IPv4 addresses are link-local.
var metadataIPv6 = netip.MustParsePrefix("fd00:ec2::/32")

// isLocal reports whether host is a loopback, link-local or instance metadata address.
func isLocal(host string) bool {
	ip, err := netip.ParseAddr(host)
	if err != nil {
		return host == "localhost"
	}

	ip = ip.Unmap().WithZone("")
	return ip.IsLoopback() || ip.IsLinkLocalUnicast() || metadataIPv6.Contains(ip)
}

// Cause returns the error message of a failed request, without the URL and without secrets.
func Cause(err *url.Error) string {
	text := err.Err.Error()
	if strings.HasPrefix(text, "invalid proxy address") { // this message includes the proxy's password
		return "the proxy URL in the environment is malformed"
	}
	return text
}

// Advice holds hints for a user whose server cannot be reached. Each kind of store supplies hints that name its own settings.
type Advice struct {
	Foreign   string // hint for a response from the wrong type of server
	Untrusted string // hint for an untrusted server certificate
	Unknown   string // hint for a host name that DNS cannot resolve
}

// Hint returns the hint for a network error, or "" if there is none.
func (a Advice) Hint(err error) string {
	if IsForeign(err) {
		return a.Foreign
	}
	if errors.Is(err, ErrGaveUp) {
		return silentHint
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

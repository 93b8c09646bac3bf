package server

import (
	"crypto/sha256"
	"crypto/subtle"
	"net"
	"net/http"
	"net/netip"
	"strings"

	"github.com/etcdha/etcdha/cronjobs/config"
)

// needsAuth reports whether clients that connect to the given address must authenticate.
func needsAuth(c config.Server, at net.Addr) bool {
	isConfigured := c.TokenFile != "" || c.ClientCAFile != ""
	isLocal := isLoopback(at) || isSocket(at)
	return isConfigured || !isLocal
}

func isSocket(at net.Addr) bool { return at.Network() == "unix" }

func isLoopback(at net.Addr) bool {
	tcp, ok := at.(*net.TCPAddr)
	return ok && tcp.IP.IsLoopback()
}

// guard allows only authorized requests to see the state of the clusters.
type guard struct {
	token        tokenFile
	authRequired bool // clients must present the token or a client certificate
	loopback     bool
}

func (g *guard) wrap(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch {
		case !g.authRequired && g.loopback && !isIPOrLocalhost(r.Host):
			// Prevent DNS rebinding. An attacker can point a domain name at loopback, so that the attacker's web page
			// can send requests here from a browser on this host.
			http.Error(w, "use localhost or an IP address as the host in the URL", http.StatusMisdirectedRequest)
		case g.authRequired && !hasClientCert(r) && !g.hasToken(r):
			w.Header().Add("WWW-Authenticate", `Bearer realm="etcdha"`)

			// Do not offer Basic authentication to scripts, such as the script that refreshes the page. The browser
			// would prompt for a password, and the script would wait until the user answers.
			if r.Header.Get("Sec-Fetch-Dest") != "empty" {
				w.Header().Add("WWW-Authenticate", `Basic realm="etcdha: the token is the password", charset="UTF-8"`)
			}
			http.Error(w, "a token or a client certificate is required", http.StatusUnauthorized)
		default:
			next.ServeHTTP(w, r)
		}
	})
}

// hasClientCert reports whether the client presented a certificate that the TLS handshake verified against the client CA.
func hasClientCert(r *http.Request) bool { return r.TLS != nil && len(r.TLS.VerifiedChains) > 0 }

// hasToken reports whether the request carries the correct token. A client sends it as a bearer token, or as the Basic
// authentication password with any user name.
func (g *guard) hasToken(r *http.Request) bool {
	token := g.token.read()
	if len(token) == 0 {
		return false
	}

	_, given, ok := r.BasicAuth()
	if !ok {
		scheme, rest, _ := strings.Cut(r.Header.Get("Authorization"), " ")
		if !strings.EqualFold(scheme, "Bearer") {
			return false
		}
		given = strings.TrimSpace(rest)
	}

	// Compare digests, which have equal lengths, so that the timing does not reveal the length of the token.
	want := sha256.Sum256(token)
	got := sha256.Sum256([]byte(given))
	return subtle.ConstantTimeCompare(want[:], got[:]) == 1
}

// isIPOrLocalhost reports whether a Host header is an IP address or a localhost name. A DNS rebinding attack can use neither.
func isIPOrLocalhost(host string) bool {
	if name, _, err := net.SplitHostPort(host); err == nil {
		host = name
	}
	host = strings.TrimSuffix(strings.ToLower(strings.Trim(host, "[]")), ".")
	_, err := netip.ParseAddr(host)
	return err == nil || host == "localhost" || strings.HasSuffix(host, ".localhost")
}

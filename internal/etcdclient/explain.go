package etcdclient

import (
	"strings"

	"google.golang.org/grpc/status"

	"github.com/etcdha/etcdha/internal/fail"
)

// A server may send the reason before it closes a connection, but the reset can
// arrive first; see [Config.Diagnose].
const (
	closed     = "the connection was closed"
	closedHint = "check that etcd is running. If it requires TLS, use https:// in the endpoint, and specify the CA, a client " +
		"certificate and its key"
)

// notAccepted is the reason if the server does not say why it refuses a client
// certificate; see [Config.Diagnose].
const (
	notAccepted     = "the server refuses this client certificate"
	notAcceptedHint = "it must be signed by the CA that etcd trusts for clients (--trusted-ca-file)"
)

const wrongPassword = "wrong user name or password"

const notForHost = "the server's certificate is not for this host"

// etcd uses gRPC, which needs HTTP/2. Some proxies support only HTTP/1.1.
const (
	noHTTP2     = "the server does not support HTTP/2, which etcd uses"
	noHTTP2Hint = "if it is a proxy, make it forward TCP connections, or give the client URL of a member"
)

// explanations turn a fragment of a transport error into a reason and a hint.
var explanations = []struct{ fragment, reason, hint string }{
	{"connection refused", "connection refused", "is etcd running and listening there? If it is down, start it; restore a backup only if its data is lost"},
	{"no such host", "no such host", "check the host name in the endpoint"},
	{"signed by unknown authority", "the server's certificate is signed by a CA that is not trusted here", "give the CA of etcd's server certificates; kubeadm keeps it in /etc/kubernetes/pki/etcd/ca.crt"},
	{"cannot validate certificate", notForHost, "use a host name or address that the certificate names"},
	{"certificate is valid for", notForHost, "use a host name or address that the certificate names"},
	{"certificate is not valid for any names", notForHost, "use a host name or address that the certificate names"},
	{"expired certificate", refusedAsExpired, renewHint},
	{"certificate required", "the server asks for a client certificate", "give a client certificate and its key, signed by etcd's CA"},
	{"bad certificate", notAccepted, notAcceptedHint},
	{"unknown certificate authority", notAccepted, notAcceptedHint},
	{"incompatible key usage", "the server's certificate is not valid for server authentication",
		"it needs the extended key usage serverAuth"},
	{"missing selected ALPN property", noHTTP2, noHTTP2Hint},
	{"no application protocol", noHTTP2, noHTTP2Hint},
	{"looked like an HTTP/1.1 header", noHTTP2, noHTTP2Hint + "; if it asks for TLS, use https:// in the endpoint"},
	{"too many colons in address", "the endpoint is not a valid URL", "write https://HOST:PORT, with brackets around an IPv6 address only"},
	{"missing port in address", "the endpoint has no port", "write https://HOST:PORT; members serve clients at port 2379 by default"},
	{"first record does not look like a TLS handshake", "the server does not speak TLS", "use http:// in the endpoint"},
	{"handshake failed: EOF", "the connection was closed during the TLS handshake",
		"does the server speak TLS? if not, use http:// in the endpoint"},
	{"handshake failed: read", "the connection was closed during the TLS handshake",
		"does the server speak TLS? if not, use http:// in the endpoint"},
	{"handshake failed: write", "the connection was closed during the TLS handshake",
		"does the server speak TLS? if not, use http:// in the endpoint"},
	{"error reading server preface", closed, closedHint},
	{"broken pipe", closed, closedHint},
	{"connection reset by peer", closed, closedHint},
	{ErrLoginNeedsQuorum.Error(), "the member has no leader, and without quorum nobody can log in with a password", "omit the user, " +
		"and use a client certificate whose common name is a user with the role root. Alternatively, stop etcd and copy its data " +
		"directory"},
	{ErrLearnerLogin.Error(), "the member is a learner, which does not accept password logins",
		"add the endpoint of a voter, or use a client certificate whose common name is an etcd user"},
	{"invalid user ID or password", wrongPassword, "check user name and password"},
	{"user name is empty", "authentication is on and no user was given", "give a user name and a password, or a client certificate whose common name is an etcd user"},
	{"permission denied", "the user may not do this", "snapshots and hashes need the role root"},
	{"invalid auth token", "the login is no longer valid", "try again"},
}

// Explain shortens the error of a request to endpoint, and adds a hint if the
// reason is known.
func Explain(endpoint string, err error) error {
	if err == nil {
		return nil
	}
	text := err.Error()
	if p, ok := parsePeriod(text); ok {
		return fail.WithHint(&endpointError{endpoint, "the server's certificate " + p.text, err}, "%s", p.hint)
	}
	for _, e := range explanations {
		if strings.Contains(text, e.fragment) {
			return fail.WithHint(&endpointError{endpoint, e.reason, err}, "%s", e.hint)
		}
	}
	if IsTimeout(err) {
		return fail.WithHint(&endpointError{endpoint, noAnswer, err},
			"check the endpoint, and whether a firewall drops packets; if the member is only slow, allow more time or reduce its load")
	}
	if s, ok := status.FromError(err); ok {
		text, _, _ = strings.Cut(s.Message(), "\n") // a proxy's error page follows
	}
	return &endpointError{endpoint, text, err}
}

// Down reports whether nothing runs at any endpoint, as far as the error of one or several requests says.
func Down(err error) bool {
	for line := range strings.Lines(err.Error()) {
		if !strings.Contains(line, "connection refused") && !strings.Contains(line, "no route to host") && !strings.Contains(line, noConnection) {
			return false
		}
	}
	return true
}

type endpointError struct {
	endpoint, reason string
	err              error
}

func (e *endpointError) Error() string { return e.endpoint + ": " + e.reason }

func (e *endpointError) Unwrap() error { return e.err }

package etcdclient

import (
	"errors"
	"regexp"
	"slices"
	"strings"

	"go.etcd.io/etcd/api/v3/v3rpc/rpctypes"
	"google.golang.org/grpc/status"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/fail"
)

// Reason and hint for a connection that the server closed. The server may have sent a TLS alert, but the TCP reset can
// arrive first; see [Config.Diagnose].
const (
	closed     = "the connection was closed"
	closedHint = "check that etcd is running. " +
		"If it requires TLS, use https:// in the endpoint, and specify the CA, a client certificate and its key"
)

// Reason and hint for a client certificate that the server rejected without saying why; see [Config.Diagnose].
const (
	notAccepted     = "the server rejected this client certificate"
	notAcceptedHint = "the certificate must be signed by the CA that etcd trusts for clients (--trusted-ca-file)"
)

const (
	wrongPassword    = "wrong user name or password"
	needsUser        = "etcd authentication is enabled, but no user was specified"
	needsCertificate = "the server requires a client certificate"
	notForClients    = "the client certificate is not valid for client authentication"
	unknownCA        = "the server's certificate is signed by a CA that is not trusted here"
)

// Reasons for a host name without an address.
const (
	noSuchHost  = "no such host"
	notResolved = "the host name cannot be resolved"
)

const notForHost = "the server's certificate does not match the endpoint's host"

// etcd uses gRPC, which needs HTTP/2. Some proxies support only HTTP/1.1.
const (
	noHTTP2     = "the server does not support HTTP/2, which etcd uses"
	noHTTP2Hint = "if the endpoint is a proxy, configure it for TCP passthrough, or use a member's client URL"
)

// Hints for a connection that could not be opened.
const (
	hostDownHint = "check the address, and whether its host is up; if the host is up, check its firewall"
	blockedHint  = "a firewall or a security policy of this host forbids the connection"
)

// dialFailure matches the error of a TCP dial, and captures its cause. A pattern is needed, because gRPC passes on only the
// text of a dialer's error.
var dialFailure = regexp.MustCompile(`dial tcp \S+: (?:\w+: )?([^";\n]+)`)

// refusedOnLoopback matches the error of a TCP dial that a loopback address has refused, and captures that address.
var refusedOnLoopback = regexp.MustCompile(`dial tcp (127\.[\d.]+):\d+: connect: connection refused`)

// LoopbackNameHint returns the advice for a member's name that resolves to a loopback address at which etcd does not listen.
// Debian's /etc/hosts gives a host's own name the address 127.0.1.1.
func LoopbackNameHint(name string) string {
	return "in /etc/hosts, give " + name + " the address at which etcd listens, instead of a loopback address"
}

// explanations map substrings of transport errors to a reason and a hint.
var explanations = []struct{ fragment, reason, hint string }{
	{"connection refused", "connection refused",
		"is etcd running and listening there? If it is down, start it; restore a backup only if its data is lost"},
	{"connect: no such file or directory", "the socket does not exist",
		"is etcd running and listening there? etcdha's service does not see a socket below /tmp, /var/tmp, /home or /root"},
	{noSuchHost, noSuchHost, "check the host name in the endpoint"},
	{"dial tcp: lookup ", notResolved, "check the host name in the endpoint, and whether the DNS server answers"},
	{"no route to host", "no route to host", hostDownHint},
	{"network is unreachable", "network is unreachable", "check the address, and the network interfaces and routes of this host"},
	{"connect: permission denied", "the connection is not permitted", blockedHint},
	{"connect: operation not permitted", "the connection is not permitted", blockedHint},
	{"signed by unknown authority", unknownCA,
		"specify the CA that signed etcd's server certificates; kubeadm keeps it in /etc/kubernetes/pki/etcd/ca.crt"},
	{"cannot validate certificate", notForHost, "use a host name or address that is listed in the certificate"},
	{"certificate is valid for", notForHost, "use a host name or address that is listed in the certificate"},
	{"certificate is not valid for any names", notForHost, "use a host name or address that is listed in the certificate"},
	{"certificate required", needsCertificate, "specify a client certificate and its key, signed by etcd's CA"},
	{"bad certificate", notAccepted, notAcceptedHint},
	{"unknown certificate authority", notAccepted, notAcceptedHint},
	{"incompatible key usage", "the server's certificate is not valid for server authentication",
		"the certificate needs the extended key usage serverAuth"},
	{"missing selected ALPN property", noHTTP2, noHTTP2Hint},
	{"no application protocol", noHTTP2, noHTTP2Hint},
	{"looked like an HTTP/1.1 header", noHTTP2, noHTTP2Hint + "; if the server requires TLS, use https:// in the endpoint"},
	{"too many colons in address", "the endpoint is not a valid URL", "write https://HOST:PORT; use brackets only around an IPv6 address"},
	{"missing port in address", "the endpoint has no port", "write https://HOST:PORT; members serve clients on port 2379 by default"},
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
	{ErrLoginNeedsQuorum.Error(), "the member has no leader, and password logins do not work without quorum", "omit the user, " +
		"and use a client certificate whose common name is a user with the root role. Alternatively, stop etcd and copy its data directory"},
	{ErrLearnerLogin.Error(), "the member is a learner, which does not accept password logins",
		"add the endpoint of a voter, or use a client certificate whose common name is an etcd user"},
	{"invalid user ID or password", wrongPassword, "check the user name and password"},
	{"user name is empty", needsUser,
		"specify a user name and a password, or a client certificate whose common name is an etcd user"},
	{"permission denied", "the etcd user does not have permission for this operation",
		"taking snapshots and computing hashes require the root role"},
	{"invalid auth token", "the login is no longer valid", "try again"},
}

// Explain shortens the error of a request to an endpoint. It adds a hint if it recognises the cause.
func Explain(endpoint string, err error) error {
	if err == nil {
		return nil
	}

	text := err.Error()
	if p, ok := parseValidityProblem(text); ok {
		if p.hasExpired {
			p.hint = hostCommands().ForMembersAt(endpoint).RenewExpired()
		}
		return fail.WithHint(&endpointError{endpoint, "the server's certificate " + p.text, err}, "%s", p.hint)
	}
	if strings.Contains(text, "expired certificate") {
		return withProxyFailure(&endpointError{endpoint, refusedAsExpired, err}, hostCommands().ForMembersAt(endpoint).RenewExpired())
	}

	if match := refusedOnLoopback.FindStringSubmatch(text); match != nil && len(Hosts(endpoint)) > 0 && !OnLoopback(endpoint) {
		return fail.WithHint(&endpointError{endpoint, "connection refused at " + match[1], err},
			"if etcd is down, start it. If it runs: %s", LoopbackNameHint(Hosts(endpoint)[0]))
	}

	if IsSocket(endpoint) && strings.Contains(text, "connect: permission denied") {
		return fail.WithHint(&endpointError{endpoint, "this user may not write to the socket", err},
			"set UMask=0007 in etcd's unit, restart etcd, and add this user to etcd's group")
	}

	for _, e := range explanations {
		if strings.Contains(text, e.fragment) {
			return withProxyFailure(&endpointError{endpoint, e.reason, err}, advice.Prose(e.hint))
		}
	}
	if strings.Contains(text, rpctypes.ErrorDesc(rpctypes.ErrGRPCNotSupportedForLearner)) {
		return fail.WithHint(&endpointError{endpoint, ErrLearner.Error(), errors.Join(ErrLearner, err)}, "%s", learnerHint)
	}
	if IsTimeout(err) {
		return fail.WithHint(&endpointError{endpoint, noAnswer, err},
			"check the endpoint, and whether a firewall is dropping packets; if the member is just slow, increase the timeout or reduce its load")
	}
	if match := dialFailure.FindStringSubmatch(text); match != nil {
		return withProxyFailure(&endpointError{endpoint, match[1], err}, advice.Prose(hostDownHint))
	}

	if s, ok := status.FromError(err); ok {
		text, _, _ = strings.Cut(s.Message(), "\n") // later lines may be the error page of a proxy
	}
	return &endpointError{endpoint, text, err}
}

// downReasons lists the parts of an error that show that the endpoint accepts no connection.
var downReasons = []string{"connection refused", "no route to host", noConnection}

// Down reports whether an error shows that no endpoint accepted a connection. The error may join the errors of several requests.
func Down(err error) bool { return eachHasOneOf(err, downReasons) }

// DownOrUnresolved is like [Down], but an endpoint whose name has no address also counts. A pod that does not run has no address.
func DownOrUnresolved(err error) bool {
	return eachHasOneOf(err, append([]string{noSuchHost, notResolved}, downReasons...))
}

func eachHasOneOf(err error, reasons []string) bool {
	for line := range strings.Lines(err.Error()) {
		if !slices.ContainsFunc(reasons, func(reason string) bool { return strings.Contains(line, reason) }) {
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

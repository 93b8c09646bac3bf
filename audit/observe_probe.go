package audit

import (
	"context"
	"encoding/json"
	"errors"
	"net"
	"net/http"

	"github.com/etcdha/etcdha/internal/anonymous"
	"github.com/etcdha/etcdha/internal/loadbalancer"
)

// probe records the readiness, certificate and version of an apiserver. An apiserver that hides its readiness from
// anonymous clients is considered ready.
//
// name is the TLS server name that clients use, because an apiserver may have a separate certificate for that name.
func (s *server) probe(ctx context.Context, name string) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()

	conn, cert, err := anonymous.Dial(ctx, s.address, name)
	s.issuers = issuers(conn)
	if err == nil {
		err = anonymous.Ready(ctx, conn)
	}
	s.cert = cert
	if !errors.Is(err, anonymous.ErrSilent) {
		s.err = err
	}

	if conn, _, err := anonymous.Dial(ctx, s.address, name); err == nil {
		s.version = versionOf(ctx, conn)
	}
}

// versionOf asks an apiserver for its version, which by default needs no credentials. It returns "" if the request fails.
func versionOf(ctx context.Context, conn net.Conn) string {
	var answer struct{ GitVersion string }
	status, body, err := anonymous.Get(ctx, conn, "/version")
	if err != nil || status != http.StatusOK || json.Unmarshal([]byte(body), &answer) != nil {
		return ""
	}
	return answer.GitVersion
}

// samples is the number of connections per apiserver that are made to the shared API address.
//
// If the load balancer picks at random, about 1 audit in 1,700 misses one of three apiservers. With five apiservers, it
// is 1 audit in 500.
const samples = 7

// probe finds out which apiservers respond at the shared API address.
func (e *endpoint) probe(ctx context.Context, connections int) {
	e.resolve(ctx)

	seen := loadbalancer.Look(ctx, e.address, connections)
	e.dialed = seen.Connections
	e.servers = len(seen.Backends)
	e.unhealthy = seen.Unanswered
	e.err = seen.Err
	for _, b := range seen.Backends {
		e.certs = append(e.certs, b.Cert)
		e.unhealthy += b.NotReady
	}
}

func (e *endpoint) resolve(ctx context.Context) {
	ctx, cancel := context.WithTimeout(ctx, answerTimeout)
	defer cancel()

	host, _, _ := net.SplitHostPort(e.address)
	e.resolved, _ = net.DefaultResolver.LookupHost(ctx, host) // a lookup error shows up again when connecting
}

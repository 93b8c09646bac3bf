package loadbalancer

import (
	"context"
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/etcdha/etcdha/internal/advice"
	"github.com/etcdha/etcdha/internal/anonymous"
	"github.com/etcdha/etcdha/internal/fail"
)

// View is the result of probing a load balancer address with several connections.
type View struct {
	Connections int       // number of connections attempted
	Backends    []Backend // apiservers that responded, sorted by name
	Unanswered  int       // number of connections that reached no apiserver
	Err         error     // error of the last connection that reached no apiserver
}

// Backend is an apiserver behind a load balancer. Backends are distinguished only by their certificates. Apiservers that
// share a certificate therefore appear as one backend. A load balancer that terminates TLS also appears as one backend.
type Backend struct {
	Names       []string // names in the certificate that distinguish this backend from the others
	Cert        *x509.Certificate
	Connections int   // number of connections that reached this backend
	NotReady    int   // number of connections on which the backend was not ready
	Err         error // why the backend was not ready, or [anonymous.ErrSilent]
}

// probeTimeout is the timeout for opening all connections, and then again for sending all requests. An apiserver that cannot
// reach etcd takes 4 s to report that it is not ready.
const probeTimeout = 10 * time.Second

// Look requests /readyz over several connections to an address. All connections are open at the same time, so that a load
// balancer that prefers the least busy server spreads them over all apiservers.
func Look(ctx context.Context, address string, connections int) *View {
	host, _, _ := net.SplitHostPort(address) // Dial reports the error
	answers := make([]answer, connections)

	each := func(do func(context.Context, *answer)) {
		ctx, cancel := context.WithTimeout(ctx, probeTimeout)
		defer cancel()
		var all fail.Group
		for i := range answers {
			all.Go(func() { do(ctx, &answers[i]) })
		}
		all.Wait()
	}

	each(func(ctx context.Context, a *answer) { a.conn, a.cert, a.err = anonymous.Dial(ctx, address, host) })
	each(func(ctx context.Context, a *answer) {
		if a.err == nil {
			a.err = anonymous.Ready(ctx, a.conn)
		}
	})
	return newView(host, answers)
}

// answer is the result of probing over one connection.
type answer struct {
	conn net.Conn
	cert *x509.Certificate // nil if no server responded
	err  error
}

func newView(host string, answers []answer) *View {
	v := &View{Connections: len(answers)}
	for _, a := range answers {
		if a.cert == nil {
			v.Unanswered++
			v.Err = a.err
			continue
		}

		i := slices.IndexFunc(v.Backends, func(b Backend) bool { return b.Cert.Equal(a.cert) })
		if i < 0 {
			i = len(v.Backends)
			v.Backends = append(v.Backends, Backend{Cert: a.cert})
		}
		v.Backends[i].add(a.err)
	}

	for i := range v.Backends {
		v.Backends[i].Names = v.names(i, host)
	}
	slices.SortFunc(v.Backends, func(a, b Backend) int { return slices.Compare(a.Names, b.Names) })
	return v
}

func (b *Backend) add(err error) {
	b.Connections++
	if err != nil && !errors.Is(err, anonymous.ErrSilent) {
		b.NotReady++
		b.Err = err
	} else if b.NotReady == 0 {
		b.Err = err
	}
}

// names returns the DNS names that appear only in the certificate of backend i. If there are none, it returns the IP
// addresses that are unique to that certificate, or else a fingerprint. The load balancer's own host name is never
// returned.
func (v *View) names(i int, host string) []string {
	common := []string{host, "localhost", "kubernetes"}
	for j, other := range v.Backends {
		if j != i {
			common = slices.Concat(common, other.Cert.DNSNames, addressesIn(other.Cert))
		}
	}

	cert := v.Backends[i].Cert
	for _, names := range [][]string{cert.DNSNames, addressesIn(cert)} {
		unique := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
			return slices.Contains(common, name) || strings.HasPrefix(name, "kubernetes.")
		})
		if len(unique) > 0 {
			return unique
		}
	}

	sum := sha256.Sum256(cert.Raw)
	return []string{fmt.Sprintf("certificate %x", sum[:6])}
}

// addressesIn returns the IP addresses for which a certificate is valid.
func addressesIn(cert *x509.Certificate) []string {
	var addresses []string
	for _, ip := range cert.IPAddresses {
		addresses = append(addresses, ip.String())
	}
	return addresses
}

// HealthRemedy is what to do if clients reach an apiserver that is not ready.
var HealthRemedy = advice.Hintf("configure the load balancer to check GET /readyz of each apiserver over TLS, as in the output of: %s",
	advice.Command("etcdha loadbalancer --render haproxy"))

// CertificateRemedy returns what to do if the certificate of an apiserver is not valid for the host of the load balancer.
func CertificateRemedy(host string) advice.Hint {
	return advice.Hintf("add %s to apiServer.certSANs in kubeadm's configuration; then remove apiserver.crt and apiserver.key, and run: %s",
		host, advice.Command("kubeadm init phase certs apiserver --config FILE"))
}

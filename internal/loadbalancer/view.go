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

	"github.com/etcdha/etcdha/internal/anonymous"
	"github.com/etcdha/etcdha/internal/fail"
)

// View is what clients find behind an address.
type View struct {
	Connections int       // that were tried
	Backends    []Backend // that answered, in the order of their names
	Unanswered  int       // connections that reached none
	Err         error     // why the last one of them did not
}

// Backend is an apiserver behind an address. Only its certificate tells it from others: apiservers that share one look
// like one backend, and so does a load balancer that ends TLS.
type Backend struct {
	Names       []string // from its certificate; they tell it from the others
	Cert        *x509.Certificate
	Connections int   // that it answered
	NotReady    int   // of them, while it was not ready
	Err         error // why it was not ready, or [anonymous.ErrSilent]
}

// limit is the time for all connections, and then again for all requests. An apiserver without etcd needs 4 s to say so.
const limit = 10 * time.Second

// Look asks for /readyz on several connections to an address. All are open at the same time, so that a load balancer
// that prefers the least busy server shows the others too.
func Look(ctx context.Context, address string, connections int) *View {
	host, _, _ := net.SplitHostPort(address) // Dial reports the error
	answers := make([]answer, connections)
	each := func(do func(context.Context, *answer)) {
		ctx, cancel := context.WithTimeout(ctx, limit)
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

// answer is what one connection reached.
type answer struct {
	conn net.Conn
	cert *x509.Certificate // nil if nobody answered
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

// names returns the host names of a backend that no other one has, or else such addresses. host is that of the load
// balancer.
func (v *View) names(i int, host string) []string {
	common := []string{host, "localhost", "kubernetes"}
	for j, other := range v.Backends {
		if j != i {
			common = slices.Concat(common, other.Cert.DNSNames, addressesIn(other.Cert))
		}
	}
	cert := v.Backends[i].Cert
	for _, names := range [][]string{cert.DNSNames, addressesIn(cert)} {
		own := slices.DeleteFunc(slices.Clone(names), func(name string) bool {
			return slices.Contains(common, name) || strings.HasPrefix(name, "kubernetes.")
		})
		if len(own) > 0 {
			return own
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
const HealthRemedy = "configure the load balancer to check GET /readyz of each apiserver over TLS, as in the output of: etcdha " +
	"loadbalancer --render haproxy"

// CertificateRemedy returns what to do if the certificate of an apiserver is not valid for the host of the load balancer.
func CertificateRemedy(host string) string {
	return "add " + host + " to apiServer.certSANs in kubeadm's configuration; then remove apiserver.crt and apiserver.key, and run: " +
		"kubeadm init phase certs apiserver --config FILE"
}

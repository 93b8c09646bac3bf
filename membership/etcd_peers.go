package membership

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"net"
	"net/url"
	"os"
	"syscall"

	"github.com/etcdha/etcdha/internal/anonymous"
)

// Listens reports whether a peer URL accepts connections. A positive result is cached, because etcd logs each
// connection that sends no request.
func (c *EtcdClient) Listens(ctx context.Context, peerURL string) bool {
	c.mu.Lock()
	found := c.peers[peerURL]
	c.mu.Unlock()

	u, err := url.Parse(peerURL)
	if found || err != nil {
		return found
	}

	conn, err := (&net.Dialer{Timeout: probeTimeout}).DialContext(ctx, "tcp", u.Host)
	if err != nil {
		return false
	}
	_ = conn.Close()

	c.mu.Lock()
	defer c.mu.Unlock()
	c.peers[peerURL] = true
	return true
}

// Silence finds out why an endpoint gave no answer in time; see [etcdclient.Config.Silence].
func (c *EtcdClient) Silence(ctx context.Context, endpoint string, err error) error {
	return c.config.Silence(ctx, endpoint, err)
}

// probePeer tests a peer URL with a new connection. etcd logs connections that it rejects or that send no request. To
// avoid such log entries, probePeer presents the client certificate and sends a request. etcd accepts that certificate if
// clients and peers share a CA.
func (c *EtcdClient) probePeer(ctx context.Context, peerURL string) (p peerPort) {
	u, err := url.Parse(peerURL)
	if err != nil {
		return p
	}

	conn, err := (&net.Dialer{Timeout: probeTimeout}).DialContext(ctx, "tcp", u.Host)
	if err != nil {
		return peerPort{isClosed: errors.Is(err, syscall.ECONNREFUSED), isSlow: os.IsTimeout(err)}
	}

	var presented *x509.Certificate
	if u.Scheme == "https" {
		// Ignore an invalid TLS configuration here. The request for the member's status reports that error.
		own, _ := c.config.TLS()
		security := cmp.Or(own, new(tls.Config))
		security.ServerName = u.Hostname()
		security.InsecureSkipVerify = true // the request holds no secret, and the probe must see invalid certificates too
		security.VerifyConnection = func(s tls.ConnectionState) error {
			presented = s.PeerCertificates[0]
			return nil
		}
		conn = tls.Client(conn, security)
	}

	_, _, err = anonymous.Get(ctx, conn, "/version")
	if _, isPlain := errors.AsType[tls.RecordHeaderError](err); isPlain {
		return peerPort{isClosed: true, lacksTLS: true}
	}

	// Record the certificate unless it is self-signed, as with --peer-auto-tls.
	if presented != nil && presented.CheckSignature(presented.SignatureAlgorithm, presented.RawTBSCertificate, presented.Signature) != nil {
		p.certificate = presented
	}

	p.isOpen = true
	p.isSlow = os.IsTimeout(err)
	p.cannotLoadCertificate = presented == nil && anonymous.Refused(err)
	return p
}

// clearCaches drops the cached HTTP information and the cached results of Listens. Call it after a member has restarted.
func (c *EtcdClient) clearCaches() {
	c.mu.Lock()
	defer c.mu.Unlock()
	clear(c.httpInfos)
	clear(c.peers)
}
